package table

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"strings"
)

const (
	maxRowBytes = 1 << 24
	maxColumns  = 1 << 20
)

// line is the raw text of a row. It spans several lines if a quoted cell contains line breaks.
type line struct {
	text   string
	number int // number of the row's first line in the file, from 1

	cells []string // the cells, if the file's format separates them; otherwise nil

	emptyRowsBefore int // rows without any value between the previous row and this one
}

// lineReader splits text into rows.
type lineReader struct {
	in            *bufio.Reader
	terminator    byte // \n, or \r in files from classic Mac OS
	lineNumber    int
	longRowBuffer []byte // buffers a row that exceeds the reader's buffer, or spans several lines
}

func newLineReader(r io.Reader) (*lineReader, error) {
	l := &lineReader{in: bufio.NewReaderSize(r, 1<<16), terminator: '\n'}
	start, err := l.in.Peek(1 << 16)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if bytes.IndexByte(start, '\n') < 0 && bytes.IndexByte(start, '\r') >= 0 {
		l.terminator = '\r'
	}
	return l, nil
}

// next returns the next row without its line end. After the last it returns io.EOF.
func (l *lineReader) next() (line, error) {
	l.longRowBuffer = l.longRowBuffer[:0]
	first, quotes := l.lineNumber+1, 0
	for {
		part, err := l.in.ReadSlice(l.terminator)
		cut, atEnd := errors.Is(err, bufio.ErrBufferFull), errors.Is(err, io.EOF)
		switch {
		case err != nil && !cut && !atEnd:
			return line{}, fmt.Errorf("line %d: %w", l.lineNumber+1, err)
		case atEnd && len(part)+len(l.longRowBuffer) == 0:
			return line{}, io.EOF
		case len(l.longRowBuffer)+len(part) > maxRowBytes:
			return line{}, fmt.Errorf("line %d: the row is longer than %d MB: check for an unclosed quote, and that the file is a table", first, maxRowBytes>>20)
		case !cut:
			l.lineNumber++
		}
		if bytes.IndexByte(part, '"') >= 0 {
			quotes += bytes.Count(part, []byte{'"'})
		}
		open := quotes%2 != 0 && !atEnd
		if len(l.longRowBuffer) > 0 || cut || open {
			l.longRowBuffer = append(l.longRowBuffer, part...)
			part = l.longRowBuffer
		}
		if !cut && (!open || part[0] == '#') { // quotes in a comment are ignored
			return line{text: string(l.trimLineEnding(part)), number: first}, nil
		}
	}
}

// trimLineEnding removes the line terminator, and a carriage return before it.
func (l *lineReader) trimLineEnding(text []byte) []byte {
	if n := len(text); n > 0 && text[n-1] == l.terminator {
		text = text[:n-1]
	}
	return bytes.TrimSuffix(text, []byte("\r"))
}

// cellSplitter divides rows into cells.
type cellSplitter struct {
	separator byte // a space stands for any white space
	cells     []string
	quotedRow strings.Reader
	csv       *csv.Reader
}

func newCellSplitter(separator byte) *cellSplitter {
	s := &cellSplitter{separator: separator}
	s.csv = csv.NewReader(&s.quotedRow)
	s.csv.Comma, s.csv.ReuseRecord, s.csv.FieldsPerRecord = rune(separator), true, -1
	s.csv.TrimLeadingSpace = separator != ' ' && separator != '\t' // the csv package would trim these separators as white space
	return s
}

// split returns the cells of a row, which are valid until the next call.
func (s *cellSplitter) split(l line) ([]string, error) {
	if l.cells != nil {
		return l.cells, nil
	}
	text := l.text
	if s.separator == ' ' {
		text = strings.Join(strings.Fields(text), " ")
	}
	if strings.IndexByte(text, '"') >= 0 {
		s.quotedRow.Reset(text + "\n")
		cells, err := s.csv.Read()
		if parseErr := new(csv.ParseError); errors.As(err, &parseErr) {
			return nil, fmt.Errorf("line %d: %w: to use a quote in a cell, double it and enclose the cell in quotes", l.number, parseErr.Err)
		}
		return cells, err
	}
	s.cells = s.cells[:0]
	for {
		i := strings.IndexByte(text, s.separator)
		if i < 0 {
			break
		}
		s.cells = append(s.cells, text[:i])
		text = text[i+1:]
	}
	s.cells = append(s.cells, text)
	return s.cells, nil
}
