package raftlog

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
)

// wasRecordSynced reports whether any valid record or sync marker from the byte offset at onwards
// states that the record with the index next had been synced.
func wasRecordSynced(f io.ReaderAt, seed uint32, at, size int64, next uint64) (bool, error) {
	const window = 1 << 20
	buffer := make([]byte, window+recordHeaderBytes-1)
	sums := &rangeChecksummer{file: f, startOffset: at, fileSize: size}
	for from := at; from+recordHeaderBytes <= size; from += window {
		n, err := f.ReadAt(buffer[:min(int64(len(buffer)), size-from)], from)
		if err != nil && !errors.Is(err, io.EOF) {
			return false, err
		}
		for i := 0; i+recordHeaderBytes <= n; i++ {
			h := buffer[i : i+recordHeaderBytes]
			syncedIndex := binary.LittleEndian.Uint64(h[16:])
			if syncedIndex < next {
				continue
			}
			index, offset := binary.LittleEndian.Uint64(h[8:]), from+int64(i)
			if index < syncedIndex || index-next > uint64(offset-at)/recordHeaderBytes {
				continue // not a header: the index is too low, or the records before it cannot fit
			}
			valid, err := sums.isValidRecord(seed, h, offset+recordHeaderBytes)
			if err != nil || valid {
				return valid, err
			}
		}
	}
	return false, nil
}

// rangeChecksummer computes the checksum of any byte range of a file after a single pass over it.
// The end of a recycled file is full of old records, in which thousands of offsets look like a
// header with megabytes of payload; checksumming each candidate separately would be too slow.
type rangeChecksummer struct {
	file                  io.ReaderAt
	startOffset, fileSize int64
	blockCRCs             []uint32 // CRC register at the start of each block; 0 for the first block
}

const checksumBlockBytes = 4096

// isValidRecord reports whether the header h and the payload at the byte offset at form a record.
func (s *rangeChecksummer) isValidRecord(seed uint32, h []byte, at int64) (bool, error) {
	n, want := int64(binary.LittleEndian.Uint32(h)), binary.LittleEndian.Uint32(h[4:])
	if n > s.fileSize-at {
		return false, nil
	}
	sum := checksum(seed, h)
	if n == 0 {
		return sum == want, nil
	}
	begin, err := s.crcAt(at)
	if err != nil {
		return false, err
	}
	end, err := s.crcAt(at + n)
	// A CRC is linear: the register's value before the payload contributes as if the payload were
	// all zeros.
	return ^(end ^ advanceCRC(begin^^sum, n)) == want, err
}

// crcAt returns the CRC register at the byte offset at, starting from 0 at startOffset.
func (s *rangeChecksummer) crcAt(at int64) (uint32, error) {
	block := make([]byte, checksumBlockBytes)
	if s.blockCRCs == nil {
		for from, sum := s.startOffset, uint32(0); from <= s.fileSize; from += checksumBlockBytes {
			s.blockCRCs = append(s.blockCRCs, sum)
			n, err := s.file.ReadAt(block[:min(checksumBlockBytes, s.fileSize-from)], from)
			if err != nil && !errors.Is(err, io.EOF) {
				return 0, err
			}
			sum = ^crc32.Update(^sum, castagnoli, block[:n])
		}
	}
	i := (at - s.startOffset) / checksumBlockBytes
	n, err := s.file.ReadAt(block[:(at-s.startOffset)%checksumBlockBytes], s.startOffset+i*checksumBlockBytes)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return ^crc32.Update(^s.blockCRCs[i], castagnoli, block[:n]), err
}

// advanceCRC returns the CRC register sum after n zero bytes: sum times x^8n, modulo the Castagnoli
// polynomial.
func advanceCRC(sum uint32, n int64) uint32 {
	power := uint32(1) << (31 - 8) // x^8: the highest bit is the coefficient of x^0
	for ; n > 0; n >>= 1 {
		if n&1 == 1 {
			sum = multiplyPolynomials(sum, power)
		}
		power = multiplyPolynomials(power, power)
	}
	return sum
}

// multiplyPolynomials multiplies two polynomials over GF(2), modulo the Castagnoli polynomial.
func multiplyPolynomials(a, b uint32) (product uint32) {
	for ; a != 0; a <<= 1 {
		if a>>31 == 1 {
			product ^= b
		}
		b = b>>1 ^ crc32.Castagnoli&-(b&1)
	}
	return product
}
