// Package raftlog implements write-ahead logs on disk. It stores raft's log, term and vote, and the
// log that a node records for replay.
//
// # Files
//
// A log consists of segment files called FIRST.log, where FIRST is the index of the file's first
// record in ten digits. A file is a header followed by records. All numbers are little-endian:
//
//	header  "weir log"   8 bytes
//	        format       uint32   format of files and records: Format
//	        content      uint32   format of the payloads, defined by the caller
//	        first        uint64   index of the first record
//	        seed         uint32   random initial value of the records' checksums
//	        check        uint32   CRC-32C of the preceding header bytes
//
//	record  length       uint32   of the payload, at least 1
//	        check        uint32   CRC-32C, starting from seed, of length, index, synced and payload
//	        index        uint64   the previous record's index plus one
//	        synced       uint64   the newest record that was on disk when this record was written
//	        payload
//
// The seed prevents a file from accepting another file's records, or bytes that a client crafted to
// look like a record.
//
// # Torn writes and corruption
//
// After a machine crash, any part of the unsynced records may be missing. So an invalid record is
// usually a torn write, and the file is truncated there. But if a later valid record states that
// the invalid record had been synced, the file is corrupt, and the caller must decide what to do.
// To protect the newest records too, each sync is followed by a sync marker: a record without
// payload, which the next record overwrites. The marker itself is not synced, so corruption of the
// newest records goes unnoticed only if the machine lost power before the marker reached the disk.
//
// Files are recycled, so old records may follow a file's own. A valid sync marker ends the file,
// and nothing after it is read. If a killed process left no marker, the rest is scanned once.
package raftlog
