package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// A raft entry is stored as a record whose payload is
//
//	committed   uint64  the commit index that was known when the entry was stored
//	term        uint64
//	appended    int64   nanoseconds since 1970, on the leader's clock
//	type        uint8
//	extensions  uint32  length in bytes
//	extensions and data

const entryHeaderBytes = 8 + 8 + 8 + 1 + 4

var errMalformedEntry = errors.New("raftlog: malformed raft entry")

// appendEntryHeader appends the encoded fields that precede an entry's extensions and data.
func appendEntryHeader(b []byte, e *raft.Log, committed uint64) []byte {
	b = binary.LittleEndian.AppendUint64(b, committed)
	b = binary.LittleEndian.AppendUint64(b, e.Term)
	b = binary.LittleEndian.AppendUint64(b, uint64(e.AppendedAt.UnixNano()))
	b = append(b, byte(e.Type))
	return binary.LittleEndian.AppendUint32(b, uint32(len(e.Extensions)))
}

// decodeEntry decodes an entry, whose data shares the memory of b, and returns the commit index
// that was stored with it.
func decodeEntry(b []byte, into *raft.Log) (committed uint64, err error) {
	if len(b) < entryHeaderBytes || uint64(len(b)-entryHeaderBytes) < uint64(binary.LittleEndian.Uint32(b[25:])) {
		return 0, fmt.Errorf("%w: truncated to %d bytes", errMalformedEntry, len(b))
	}
	if into.Type = raft.LogType(b[24]); into.Type > raft.LogConfiguration { // raft would panic on an unknown type
		return 0, fmt.Errorf("%w: unknown type %d", errMalformedEntry, into.Type)
	}
	data := entryHeaderBytes + int(binary.LittleEndian.Uint32(b[25:]))
	into.Term = binary.LittleEndian.Uint64(b[8:])
	into.AppendedAt = time.Unix(0, int64(binary.LittleEndian.Uint64(b[16:])))
	into.Extensions, into.Data = nil, b[data:len(b):len(b)]
	if data > entryHeaderBytes {
		into.Extensions = b[entryHeaderBytes:data:data]
	}
	return binary.LittleEndian.Uint64(b), nil
}
