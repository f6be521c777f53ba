package records

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/bits"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
	"github.com/pierrec/lz4/v4"
)

// parquet-go allocates whatever a length in the file asks for, and a damaged LZ4 page makes it
// double a buffer forever. Running out of memory cannot be recovered from, so this file verifies
// those lengths before the library sees them.

const (
	maxThriftDepth           = 16
	maxSchemaGroups          = 1 << 12
	maxFixedLengthValueBytes = 1 << 10 // of a fixed-length value
	bytesPerValue            = 8       // decompressed bytes count against the budget at this rate
)

var errLengthMismatch = errors.New("a length does not match the data")

// maxFooterBytes is far more than the metadata of a table within the other limits takes.
const maxFooterBytes = 1 << 28

// CountParquetCells returns the rows and the leaf columns that the footer of a Parquet file declares.
func CountParquetCells(file io.ReaderAt, size int64) (rows int64, columns int, err error) {
	defer recoverCorruptFilePanic("Parquet", &err)
	meta, err := readParquetFooter(file, size)
	if err != nil || len(meta.RowGroups) == 0 {
		return 0, 0, err
	}
	return meta.NumRows, len(meta.RowGroups[0].Columns), nil
}

// readParquetFooter returns the file's metadata, whose lengths it has verified.
func readParquetFooter(file io.ReaderAt, fileSize int64) (*format.FileMetaData, error) {
	var tail [8]byte
	end := fileSize - int64(len(tail))
	if _, err := file.ReadAt(tail[:], end); err != nil || end < 4 || string(tail[4:]) != "PAR1" {
		return nil, corruptFileError("Parquet", "it is incomplete or encrypted")
	}
	size := int64(binary.LittleEndian.Uint32(tail[:]))
	if size > min(end, maxFooterBytes) {
		return nil, corruptFileError("Parquet", errLengthMismatch)
	}
	footer, meta := make([]byte, size), new(format.FileMetaData)
	_, err := file.ReadAt(footer, end-size)
	if err == nil {
		_, err = decodeThrift(footer, meta)
	}
	if missing := (*thrift.MissingField)(nil); errors.As(err, &missing) { // the library requires fields that the format does not
		return nil, unsupportedError{"metadata without a value"}
	}
	if err == nil {
		err = checkParquetSchema(meta)
	}
	if err != nil {
		return nil, corruptFileError("Parquet", err)
	}
	return meta, nil
}

func checkParquetSchema(meta *format.FileMetaData) error {
	groups, children := 0, 0
	for _, e := range meta.Schema {
		if e.NumChildren.V != 0 {
			groups, children = groups+1, children+int(e.NumChildren.V)
		}
		if groups > maxSchemaGroups || e.NumChildren.V < 0 || children >= len(meta.Schema) || e.TypeLength.V > maxFixedLengthValueBytes ||
			len(e.Name) > maxNameBytes {
			return errors.New("its schema is invalid or too large")
		}
	}
	for _, group := range meta.RowGroups {
		if len(group.Columns) != len(meta.Schema)-groups {
			return errors.New("a row group does not match the schema")
		}
	}
	return nil
}

// decodeThrift decodes the struct at the start of data, after verifying that its lists and strings
// are as long as they claim. It returns the remaining data.
func decodeThrift(data []byte, into any) (rest []byte, err error) {
	protocol := new(thrift.CompactProtocol)
	r := protocol.NewReaderFromBytes(data)
	if err := skipThrift(r, thrift.STRUCT, 0); err != nil {
		return nil, err
	}
	return data[r.BytesRead():], thrift.Unmarshal(protocol, data[:r.BytesRead()], into)
}

func skipThrift(r thrift.Reader, t thrift.Type, depth int) (err error) {
	if depth > maxThriftDepth {
		return errors.New("its metadata is nested too deeply")
	}
	switch t {
	case thrift.TRUE, thrift.FALSE: // the value is in the field's header
	case thrift.I8:
		_, err = r.ReadInt8()
	case thrift.I16, thrift.I32, thrift.I64:
		_, err = r.ReadInt64()
	case thrift.DOUBLE:
		_, err = r.ReadFloat64()
	case thrift.BINARY:
		_, err = r.ReadBytes()
	case thrift.LIST:
		var list thrift.List
		if list, err = r.ReadList(); list.Size > 0 && (list.Type == thrift.TRUE || list.Type == thrift.FALSE) {
			return errors.New("its metadata has an unknown list")
		}
		for i := int32(0); i < list.Size && err == nil; i++ {
			err = skipThrift(r, list.Type, depth+1)
		}
	case thrift.STRUCT:
		for err == nil {
			var field thrift.Field
			if field, err = r.ReadField(); err != nil || field.Type == thrift.STOP {
				break
			}
			err = skipThrift(r, field.Type, depth+1)
		}
	default:
		err = errors.New("its metadata has an unknown type")
	}
	return err
}

// unsupportedError names a feature of a valid Parquet file that cannot be read within the budget.
type unsupportedError struct{ feature any }

func (e unsupportedError) Error() string {
	return fmt.Sprintf("uses Parquet's %v, which is not supported: rewrite it in Python: pandas.read_parquet(FILE).to_parquet(NEW)", e.feature)
}

// pageChecker verifies the pages of a file.
type pageChecker struct {
	valueBudget, byteBudget cellBudget
	buffer                  []byte
	zstd                    *zstd.Decoder
}

func newPageChecker(fileSize int64) (*pageChecker, error) {
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecodeAllCapLimit(true))
	return &pageChecker{valueBudget: newCellBudget(fileSize), byteBudget: newCellBudget(fileSize), zstd: decoder}, err
}

// checkParquetPages verifies that every page holds what its header says, and that all pages
// together are within the file's budget.
func checkParquetPages(content []byte, meta *format.FileMetaData, columns []*parquet.Column) error {
	c, err := newPageChecker(int64(len(content)))
	if err != nil {
		return err
	}
	defer c.zstd.Close()
	unread := int64(len(content)) // chunks must not overlap
	for _, group := range meta.RowGroups {
		for i := 0; i < len(group.Columns) && group.NumRows != 0; i++ {
			chunk := &group.Columns[i].MetaData
			start, size := chunk.DataPageOffset, chunk.TotalCompressedSize
			if chunk.DictionaryPageOffset != 0 {
				start = chunk.DictionaryPageOffset
			}
			if unread -= size; start < 0 || size < 0 || unread < 0 || start > int64(len(content))-size {
				return corruptFileError("Parquet", errLengthMismatch)
			}
			err := c.checkChunk(content[start:start+size], columns[i], group.NumRows)
			if errors.Is(err, errExcessiveExpansion) || errors.As(err, new(unsupportedError)) {
				return err
			} else if err != nil {
				return corruptFileError("Parquet", err)
			}
		}
	}
	return nil
}

func (c *pageChecker) checkChunk(chunk []byte, column *parquet.Column, rows int64) error {
	values := int64(0)
	for len(chunk) > 0 {
		var h format.PageHeader
		rest, err := decodeThrift(chunk, &h)
		if err != nil {
			return err
		}
		if h.CompressedPageSize < 0 || int(h.CompressedPageSize) > len(rest) || h.UncompressedPageSize < 0 {
			return errLengthMismatch
		}
		count, err := c.checkPage(&h, rest[:h.CompressedPageSize], column)
		if err != nil {
			return err
		}
		values, chunk = values+int64(count), rest[h.CompressedPageSize:]
	}
	if values < rows || values > rows && column.MaxRepetitionLevel() == 0 {
		return errLengthMismatch
	}
	return nil
}

// checkPage verifies a page, and returns the number of values that it adds to its column.
func (c *pageChecker) checkPage(h *format.PageHeader, page []byte, column *parquet.Column) (count int32, err error) {
	maxLevels := []int{column.MaxRepetitionLevel(), column.MaxDefinitionLevel()}
	codec, size := column.Compression().CompressionCodec(), int(h.UncompressedPageSize)
	v1, v2 := h.DataPageHeader.V, h.DataPageHeaderV2.V
	var encoding format.Encoding
	switch h.Type {
	case format.DictionaryPage:
		count, encoding = h.DictionaryPageHeader.V.NumValues, h.DictionaryPageHeader.V.Encoding
	case format.DataPage:
		count, encoding = v1.NumValues, v1.Encoding
	case format.DataPageV2:
		count, encoding = v2.NumValues, v2.Encoding
		if v2.NumNulls < 0 || v2.NumNulls > count {
			return 0, errLengthMismatch
		}
		for i, length := range []int32{v2.RepetitionLevelsByteLength, v2.DefinitionLevelsByteLength} { // levels are not compressed
			if length < 0 || int(length) > min(size, len(page)) ||
				maxLevels[i] > 0 && !isRLECountWithinLimit(page[:length], bitWidth(maxLevels[i]), count) {
				return 0, errLengthMismatch
			}
			page, size = page[length:], size-int(length)
		}
		if v2.IsCompressed.Valid && !v2.IsCompressed.V {
			codec = format.Uncompressed
		}
	default:
		return 0, unsupportedError{h.Type}
	}
	cellsPerValue := int64(1)
	if column.Type().Kind() == parquet.FixedLenByteArray {
		cellsPerValue += int64(column.Type().Length() / bytesPerCell)
	}
	if c.valueBudget.deductCells(int64(count)*cellsPerValue) != nil ||
		c.byteBudget.deductCells(int64(h.UncompressedPageSize)/bytesPerValue) != nil {
		return 0, errExcessiveExpansion
	}
	if page, err = c.decompress(codec, page, size); err != nil {
		return 0, err
	}
	if h.Type == format.DictionaryPage {
		if encoding != format.Plain && encoding != format.PlainDictionary { //nolint:staticcheck // older files use it
			return 0, unsupportedError{encoding}
		}
		return 0, nil
	}
	for i, levelEncoding := range []format.Encoding{v1.RepetitionLevelEncoding, v1.DefinitionLevelEncoding} {
		if h.Type != format.DataPage || maxLevels[i] == 0 {
			continue
		}
		if levelEncoding != format.RLE {
			return 0, unsupportedError{levelEncoding}
		}
		if page, err = skipLengthPrefixedRLE(page, bitWidth(maxLevels[i]), count); err != nil {
			return 0, err
		}
	}
	return count, checkValueCount(page, encoding, column.Type().Kind(), count)
}

// decompress returns the content of a page, which must not exceed size. The result is valid until
// the next call.
func (c *pageChecker) decompress(codec format.CompressionCodec, page []byte, size int) (content []byte, err error) {
	if codec == format.Uncompressed {
		return page, nil
	}
	if codec == format.Snappy && len(page) == 0 && size == 0 { // valid for a page of nulls, but not to the library
		return nil, unsupportedError{"compressed page without values"}
	}
	if cap(c.buffer) < size {
		c.buffer = make([]byte, size)
	}
	buffer := c.buffer[:size:size]
	var stream io.Reader
	switch codec {
	case format.Snappy:
		if n, err := snappy.DecodedLen(page); err != nil || n > size {
			return nil, errLengthMismatch
		}
		return snappy.Decode(buffer, page)
	case format.Zstd:
		return c.zstd.DecodeAll(page, buffer[:0])
	case format.Lz4Raw:
		n, err := lz4.UncompressBlock(page, buffer)
		return buffer[:max(0, n)], err
	case format.Gzip:
		if stream, err = gzip.NewReader(bytes.NewReader(page)); err != nil {
			return nil, err
		}
	case format.Brotli:
		stream = brotli.NewReader(bytes.NewReader(page))
	default:
		return nil, unsupportedError{codec}
	}
	out := bytes.NewBuffer(buffer[:0])
	if _, err = out.ReadFrom(io.LimitReader(stream, int64(size)+1)); err == nil && out.Len() > size {
		err = errLengthMismatch
	}
	return out.Bytes(), err
}

// checkValueCount verifies that the encoded values of a page are not more than count.
func checkValueCount(data []byte, encoding format.Encoding, kind parquet.Kind, count int32) (err error) {
	switch {
	case encoding == format.Plain || encoding == format.ByteStreamSplit: // these do not expand
	case encoding == format.PlainDictionary || encoding == format.RLEDictionary: //nolint:staticcheck // older files use the first
		if len(data) > 0 && !isRLECountWithinLimit(data[1:], uint64(data[0]), count) {
			return errLengthMismatch
		}
	case encoding == format.RLE && kind == parquet.Boolean:
		if len(data) > 0 {
			_, err = skipLengthPrefixedRLE(data, 1, count)
		}
	case encoding == format.DeltaBinaryPacked || encoding == format.DeltaLengthByteArray:
		r, total := bytes.NewReader(data), uint64(0)
		for i := 0; i < 3 && err == nil; i++ { // block size, number of miniblocks, number of values
			total, err = binary.ReadUvarint(r)
		}
		if total > uint64(count) {
			return errLengthMismatch
		}
	default: // DELTA_BYTE_ARRAY can grow quadratically, which only decoding would show
		return unsupportedError{encoding}
	}
	return err
}

func bitWidth(maxLevel int) uint64 { return uint64(bits.Len(uint(maxLevel))) }

// skipLengthPrefixedRLE verifies runs that are preceded by their length, and returns the data after
// them.
func skipLengthPrefixedRLE(data []byte, width uint64, count int32) ([]byte, error) {
	if len(data) < 4 {
		return nil, errLengthMismatch
	}
	length, data := uint64(binary.LittleEndian.Uint32(data)), data[4:]
	if length > uint64(len(data)) || !isRLECountWithinLimit(data[:length], width, count) {
		return nil, errLengthMismatch
	}
	return data[length:], nil
}

// isRLECountWithinLimit reports whether data in the RLE/bit-packing hybrid encoding has at most
// count values of width bits, apart from padding.
func isRLECountWithinLimit(data []byte, width uint64, count int32) bool {
	const maxPadding = 512 // DuckDB fills its last run up to 256 values
	remaining := uint64(count) + maxPadding
	for len(data) > 0 {
		header, n := binary.Uvarint(data)
		if n <= 0 || header > 1<<32 {
			return false
		}
		values, size := header>>1, (width+7)/8
		if header&1 != 0 {
			values, size = 8*values, values*width
		}
		// Decoders disagree on whether an empty run has a value, so none may follow one.
		if values > remaining || values == 0 && len(bytes.Trim(data[n:], "\x00")) > 0 || size > uint64(len(data)-n) && values > 0 {
			return false
		}
		if values == 0 {
			break
		}
		remaining, data = remaining-values, data[uint64(n)+size:]
	}
	return true
}
