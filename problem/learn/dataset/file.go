package dataset

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/klauspost/compress/gzip" // a third faster than the standard library's

	"weir/internal/bom"
)

// maxDeflateRatio is the largest compression ratio of deflate (zlib's technical notes). It bounds
// the size that a header may claim, before memory is allocated.
const maxDeflateRatio = 1032

// fileReader reads a data file, decompressing it if necessary.
type fileReader struct {
	*bufio.Reader
	path     string
	maxBytes int64 // upper bound on the uncompressed bytes
	file     *os.File
}

// openFile opens the file at path or, if that does not exist, the compressed file path.gz.
func openFile(path string) (*fileReader, error) {
	f, err := os.Open(path)
	compressed := false
	if errors.Is(err, fs.ErrNotExist) {
		if zipped, failed := os.Open(path + ".gz"); failed == nil {
			f, err, path, compressed = zipped, nil, path+".gz", true
		} else {
			return nil, fmt.Errorf("neither %s nor %s.gz exists%w", path, path, messagelessError{fs.ErrNotExist})
		}
	}
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	s := &fileReader{path: path, maxBytes: info.Size(), file: f}
	var r io.Reader = f
	if compressed {
		s.maxBytes = min(s.maxBytes, 1<<40) * maxDeflateRatio
		if r, err = gzip.NewReader(bufio.NewReaderSize(f, 1<<16)); err != nil {
			return nil, errors.Join(s.errorf("%w", err), f.Close())
		}
	}
	s.Reader = bufio.NewReaderSize(r, 1<<16)
	return s, nil
}

func (s *fileReader) close() { s.file.Close() } //nolint:errcheck // nothing was written

func (s *fileReader) errorf(format string, args ...any) error {
	return fmt.Errorf("%s: %w", s.path, fmt.Errorf(format, args...))
}

// readFile opens the file at path and calls decode with an upper bound on its uncompressed size.
func readFile(path string, decode func(r io.Reader, limit int64) error) error {
	s, err := openFile(path)
	if err != nil {
		return err
	}
	defer s.close()
	if err := decode(s, s.maxBytes); err != nil {
		return s.errorf("%w", err)
	}
	return nil
}

// windowsEncodingNote tells the user that a file's encoding was guessed.
const windowsEncodingNote = "read as Windows-1252"

// readText decodes the text file at path to UTF-8. guessedEncoding reports whether the file is not
// UTF-8 and has no byte order mark.
func readText(path string, decode func(io.Reader) error) (guessedEncoding bool, err error) {
	err = readFile(path, func(r io.Reader, _ int64) error {
		text := bom.NewText(r)
		defer func() { guessedEncoding = text.UsedWindows1252() }()
		return decode(text)
	})
	return guessedEncoding, err
}

// messagelessError wraps an error for errors.Is without adding to the message.
type messagelessError struct{ error }

func (messagelessError) Error() string   { return "" }
func (s messagelessError) Unwrap() error { return s.error }
