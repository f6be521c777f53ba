package worker

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"
)

// ReadTrainerState returns what a client's trainer had kept after its last round in the worker's folder dir.
// It needs no config, so it also serves a worker that has missed the end of its run.
func ReadTrainerState(dir string, client uint32) ([]byte, error) {
	path := statePath(dir, client)
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	header, body := append([]byte(stateMagic), stateFormatVersion), len(b)-4
	if body < len(header) || !bytes.HasPrefix(b, header) || binary.LittleEndian.Uint32(b[body:]) != crc32.Checksum(b[:body], castagnoli) {
		return nil, fmt.Errorf("%s: %w, or has another format than %d", path, errCorrupt, stateFormatVersion)
	}
	r := stateReader{rest: b[len(header):body]}
	r.readBytes(int(r.uint32())) // the config
	r.readBytes(4 + 8 + 8)       // the client, and two versions
	r.readBytes(int(r.byte()))   // the proof
	for range r.byte() {         // the pending updates
		r.readBytes(8 + 8)
		r.readBytes(int(r.uint32()))
		r.readBytes(int(r.framesLength()))
	}
	return r.readBytes(int(r.uint64())), nil
}
