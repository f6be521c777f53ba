package simulate

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"os"
)

// With semantics.CheckpointChecksum, a checkpoint ends with the CRC-32C of all bytes before it.

var checksumTable = crc32.MakeTable(crc32.Castagnoli)

var errDamagedCheckpoint = errors.New("it is damaged, or ends too soon: restore it from a copy, or start a new run from the folder's config.yaml")

// writeWithChecksum writes what encode writes, and its checksum.
func writeWithChecksum(out io.Writer, encode func(io.Writer) error) error {
	sum := crc32.New(checksumTable)
	if err := encode(io.MultiWriter(out, sum)); err != nil {
		return err
	}
	_, err := out.Write(sum.Sum(nil))
	return err
}

// verifyChecksum checks a whole file before any of it is decoded, and returns the bytes between its
// header and its checksum. A file with only the header has no checksum.
func verifyChecksum(file *os.File, headerBytes int64) (io.Reader, error) {
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size() == headerBytes {
		return io.NewSectionReader(file, headerBytes, 0), nil
	}
	end := info.Size() - crc32.Size
	if end <= headerBytes {
		return nil, errDamagedCheckpoint
	}
	sum := crc32.New(checksumTable)
	var stored [crc32.Size]byte
	if _, err := io.Copy(sum, io.NewSectionReader(file, 0, end)); err != nil {
		return nil, err
	}
	if _, err := file.ReadAt(stored[:], end); err != nil {
		return nil, err
	}
	if sum.Sum32() != binary.BigEndian.Uint32(stored[:]) {
		return nil, errDamagedCheckpoint
	}
	return io.NewSectionReader(file, headerBytes, end-headerBytes), nil
}
