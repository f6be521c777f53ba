// Package jsonfile reads the JSON files that describe problems. Unknown fields are errors.
package jsonfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"weir/internal/bom"
	"weir/internal/json"
)

// maxFileBytes is the maximum size of a problem file. It bounds the memory used for reading.
const maxFileBytes = 768 << 20

// openFile opens the file at path, and rejects it if it exceeds maxFileBytes. Errors omit the file
// name, which the caller adds.
func openFile(path string) (*os.File, error) {
	f, err := os.Open(path)
	if err != nil {
		if p, ok := errors.AsType[*os.PathError](err); ok {
			err = p.Err
		}
		return nil, err
	}
	if info, err := f.Stat(); err != nil || info.Size() > maxFileBytes {
		f.Close()
		return nil, errors.Join(err, fmt.Errorf("is longer than %d MiB", maxFileBytes>>20))
	}
	return f, nil
}

// Read returns the bytes of the file at path.
func Read(path string) ([]byte, error) {
	f, err := openFile(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(bom.Reader(f), maxFileBytes+1))
	if err != nil {
		return nil, err
	}
	if len(text) > maxFileBytes { // the file has grown, or is not a regular file
		return nil, fmt.Errorf("is longer than %d MiB", maxFileBytes>>20)
	}
	return text, nil
}

// Load decodes the file at path, a single JSON document, into v. It stops reading at the first
// error. example is a valid document to show in error messages.
func Load(path string, v any, example string) error {
	f, err := openFile(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return decode(&utf8File{file: f, Reader: bom.Reader(f)}, v, example)
}

// utf8File is a seekable reader that yields a file as UTF-8 without a byte order mark.
type utf8File struct {
	io.Reader
	file *os.File
}

func (t *utf8File) Seek(offset int64, whence int) (int64, error) {
	at, err := t.file.Seek(offset, whence)
	t.Reader = bom.Reader(t.file)
	return at, err
}

// Decode decodes text, a single JSON document, into v, as Load does.
func Decode(text []byte, v any, example string) error {
	return decode(bytes.NewReader(text), v, example)
}

func decode(in io.ReadSeeker, v any, example string) error {
	if err := json.UnmarshalStrict(in, v); err != nil {
		return fmt.Errorf("%w: must be JSON such as %s", err, example)
	}
	return nil
}
