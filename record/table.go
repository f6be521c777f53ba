package record

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"weir/internal/atomicfile"
)

// maxLineBytes limits the length of a CSV line.
const maxLineBytes = 1 << 20

// csvTable is a CSV file that is open for appending rows.
type csvTable struct {
	path            string
	file            *os.File
	out             *bufio.Writer
	columns         []string
	numFixedColumns int    // number of leading columns that are row fields; the rest are metrics
	lineBuf         []byte // reused buffer for the row being written
}

// openTable opens path for appending, or creates it with a header. It removes an incomplete last
// line. A file that an earlier build created keeps its columns and does not gain newer ones.
func openTable(path string, columns []string) (*csvTable, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o666)
	if err != nil {
		return nil, err
	}
	t := &csvTable{path: path, file: f, out: bufio.NewWriterSize(f, 1<<16)}
	if err := t.prepareAppend(columns); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return t, nil
}

// prepareAppend writes the header of an empty file. In an existing file it validates the header and
// positions the file after the last complete line.
func (t *csvTable) prepareAppend(columns []string) error {
	end, err := offsetAfterLastNewline(t.file)
	if err != nil {
		return err
	}
	if end == 0 {
		t.columns, t.numFixedColumns = columns, len(columns)
		if err := t.truncate(0); err != nil {
			return err
		}
		return t.writeLine([]byte(strings.Join(columns, ",") + "\n"))
	}
	header, err := readFirstLine(t.file)
	if err != nil {
		return fmt.Errorf("%s: %w", t.path, err)
	}
	t.columns = strings.Split(header, ",")
	for t.numFixedColumns < min(len(columns), len(t.columns)) && t.columns[t.numFixedColumns] == columns[t.numFixedColumns] {
		t.numFixedColumns++
	}
	for _, other := range t.columns[t.numFixedColumns:] {
		if t.numFixedColumns == 0 || slices.Contains(columns, other) {
			return fmt.Errorf("%s line 1: unexpected column %q: restore the file from a backup", t.path, other)
		}
	}
	return t.truncate(end)
}

func readFirstLine(f *os.File) (string, error) {
	line, err := bufio.NewReaderSize(io.NewSectionReader(f, 0, maxLineBytes), maxLineBytes).ReadString('\n')
	if err != nil {
		return "", errors.New("line 1 is too long to be a CSV header")
	}
	return strings.TrimSuffix(line, "\n"), nil
}

// offsetAfterLastNewline returns the size of f in bytes up to the end of its last complete line.
func offsetAfterLastNewline(f *os.File) (int64, error) {
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return 0, err
	}
	buf := make([]byte, min(size, maxLineBytes))
	if _, err := f.ReadAt(buf, size-int64(len(buf))); err != nil {
		return 0, err
	}
	n := bytes.LastIndexByte(buf, '\n') + 1
	if n == 0 && size > int64(len(buf)) {
		return 0, fmt.Errorf("%s: the last line is longer than %d bytes", f.Name(), maxLineBytes)
	}
	return size - int64(len(buf)-n), nil
}

// writeLine appends a line that ends in a newline, and retains its buffer for the next line.
func (t *csvTable) writeLine(line []byte) error {
	t.lineBuf = line
	_, err := t.out.Write(line)
	return err
}

func (t *csvTable) flush() error { return t.out.Flush() }

func (t *csvTable) sync() error {
	if err := t.flush(); err != nil {
		return err
	}
	return t.file.Sync()
}

func (t *csvTable) truncate(size int64) error {
	if err := t.file.Truncate(size); err != nil {
		return err
	}
	_, err := t.file.Seek(size, io.SeekStart)
	return err
}

// truncateToRows truncates the file after the given number of rows.
func (t *csvTable) truncateToRows(rows int) error {
	if err := t.flush(); err != nil {
		return err
	}
	if _, err := t.file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	in := bufio.NewReaderSize(t.file, 1<<16)
	size := int64(0)
	for have := -1; have < rows; have++ {
		n, err := skipLine(in)
		if errors.Is(err, io.EOF) {
			return fmt.Errorf("%s holds %d rows, %d are needed: the last rows were lost, so the run cannot be resumed",
				t.path, max(have, 0), rows)
		} else if err != nil {
			return err
		}
		size += n
	}
	return t.truncate(size)
}

// skipLine reads a line and returns its length.
func skipLine(in *bufio.Reader) (n int64, err error) {
	for {
		part, err := in.ReadSlice('\n')
		n += int64(len(part))
		if !errors.Is(err, bufio.ErrBufferFull) {
			return n, err
		}
	}
}

// addColumns appends columns, which are empty in existing rows. It rewrites the whole file, but is
// only called when a metric first appears.
func (t *csvTable) addColumns(columns []string) error {
	if err := t.flush(); err != nil {
		return err
	}
	if _, err := t.file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	header := "," + strings.Join(columns, ",") + "\n"
	cells := strings.Repeat(",", len(columns)) + "\n"
	err := atomicfile.Write(t.path, func(w io.Writer) error {
		out := bufio.NewWriterSize(w, 1<<16)
		in := bufio.NewScanner(t.file)
		in.Buffer(nil, maxLineBytes)
		for end := header; in.Scan(); end = cells {
			out.Write(in.Bytes()) // out.Flush reports any error
			out.WriteString(end)
		}
		return errors.Join(in.Err(), out.Flush(), t.file.Close()) // Windows cannot replace an open file
	})
	if err != nil {
		return err
	}
	return t.reopenAfterRewrite(columns)
}

// reopenAfterRewrite reopens the file that addColumns has rewritten, and seeks to its end.
func (t *csvTable) reopenAfterRewrite(added []string) error {
	f, err := os.OpenFile(t.path, os.O_RDWR, 0o666)
	if err != nil {
		return err
	}
	if _, err := f.Seek(0, io.SeekEnd); err != nil {
		return errors.Join(err, f.Close())
	}
	t.file = f
	t.out.Reset(f)
	t.columns = append(t.columns[:len(t.columns):len(t.columns)], added...)
	return nil
}

func (t *csvTable) close() error {
	if t.file == nil {
		return nil
	}
	err := errors.Join(t.flush(), t.file.Sync(), t.file.Close())
	t.file = nil
	return err
}
