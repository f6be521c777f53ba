package records

import (
	"bufio"
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"strconv"

	"weir/problem/learn/dataset/table"
)

const (
	maxTokenBytes = 1 << 24 // as a row of a CSV file
	maxNameBytes  = 1 << 10 // of a flattened column name, which also limits the nesting
)

// ErrNoRecords is returned for a JSON file that is a single object, and not a sequence of records.
var ErrNoRecords = errors.New("has no JSON records")

// OpenJSON opens JSON Lines, or a JSON array of records. The columns are the fields of all records,
// in order of first occurrence. size is the size of the file.
func OpenJSON(source table.Source, size int64) (*File, error) {
	f, columns := &File{}, map[string]int{}
	rows, nameBytes := 0, newCellBudget(size)
	register := func(name []byte, _ string) error {
		if _, known := columns[string(name)]; known {
			return nil
		}
		if len(f.Names) == maxColumns {
			return errTooManyColumns
		}
		f.Names = append(f.Names, string(name))
		columns[f.Names[len(f.Names)-1]] = len(f.Names) - 1
		return nameBytes.deductCells(int64(len(name)))
	}
	if err := source(func(r io.Reader) error { return scanRecords(r, register, func(int) error { rows++; return nil }) }); err != nil {
		return nil, err
	}
	if rows < 2 || len(f.Names) == 0 {
		return nil, ErrNoRecords
	}
	f.Rows = func(visit func(int, []string) error) error {
		cells, remaining := make([]string, len(f.Names)), newCellBudget(size)
		set := func(name []byte, value string) error {
			i, known := columns[string(name)]
			switch {
			case !known:
				return errors.New("changed while it was read")
			case cells[i] != "":
				return fmt.Errorf("has two values for the column %s: field names must be unique", name)
			}
			cells[i] = value
			return nil
		}
		return source(func(r io.Reader) error {
			return scanRecords(r, set, func(line int) error {
				defer clear(cells)
				if err := remaining.deductRowCells(cells, len(cells)); err != nil {
					return err
				}
				return visit(line, cells)
			})
		})
	}
	return f, nil
}

// scanRecords calls field with each value of a record, and then endRecord with the record's line.
func scanRecords(r io.Reader, field func(name []byte, value string) error, endRecord func(line int) error) error {
	d := newJSONDecoder(r)
	isArray, name := d.PeekKind() == '[', make([]byte, 0, maxNameBytes)
	if isArray {
		if err := d.expectToken('[', "a list"); err != nil {
			return err
		}
	}
	for !isArray || d.PeekKind() != ']' {
		if kind := d.PeekKind(); kind != '{' {
			if _, err := d.ReadToken(); errors.Is(err, io.EOF) {
				return nil
			} else if err != nil {
				return d.addErrorContext(err)
			}
			return fmt.Errorf(`line %d: must be a record, such as {"age": 54, "label": "yes"}`, d.in.line)
		}
		line := d.in.line
		if err := d.flatten(name, field); err != nil {
			return err
		}
		if err := endRecord(line); err != nil {
			return err
		}
	}
	return d.expectClosingBracket(']')
}

// jsonDecoder reads tokens, and reports errors with their line.
type jsonDecoder struct {
	*jsontext.Decoder
	in *lineTrackingReader
}

func newJSONDecoder(r io.Reader) *jsonDecoder {
	in := &lineTrackingReader{in: bufio.NewReaderSize(r, 1<<16), atLineStart: true}
	return &jsonDecoder{jsontext.NewDecoder(in), in}
}

func (d *jsonDecoder) addErrorContext(err error) error {
	if syntax := new(jsontext.SyntacticError); errors.As(err, &syntax) {
		return fmt.Errorf("line %d: is not valid JSON: %w", d.in.line, syntax.Err)
	}
	return fmt.Errorf("line %d: %w", d.in.line, err)
}

// expectToken reads a token of the given kind. what describes the value that the token begins.
func (d *jsonDecoder) expectToken(kind jsontext.Kind, what string) error {
	token, err := d.ReadToken()
	if err != nil {
		return d.addErrorContext(err)
	}
	if token.Kind() != kind {
		return fmt.Errorf("line %d: %.60s must be %s", d.in.line, d.StackPointer(), what)
	}
	return nil
}

// expectClosingBracket reads the closing bracket of the file's only value.
func (d *jsonDecoder) expectClosingBracket(bracket jsontext.Kind) error {
	if err := d.expectToken(bracket, "complete"); err != nil {
		return err
	}
	if _, err := d.ReadToken(); !errors.Is(err, io.EOF) {
		return fmt.Errorf("line %d: has text after the end of the JSON value", d.in.line)
	}
	return nil
}

// forEachField reads an object. visit must read the value of the named field.
func (d *jsonDecoder) forEachField(visit func(name string) error) error {
	if err := d.expectToken('{', "an object"); err != nil {
		return err
	}
	for d.PeekKind() != '}' {
		name, err := d.ReadToken()
		if err != nil {
			return d.addErrorContext(err)
		}
		if err := visit(name.String()); err != nil {
			return err
		}
	}
	return d.expectToken('}', "complete")
}

// forEachElement reads a list. visit must read the element.
func (d *jsonDecoder) forEachElement(visit func(i int) error) error {
	if err := d.expectToken('[', "a list"); err != nil {
		return err
	}
	for i := 0; d.PeekKind() != ']'; i++ {
		if err := visit(i); err != nil {
			return err
		}
	}
	return d.expectToken(']', "complete")
}

// flatten reads a value, and calls field with each scalar in it. null is an empty cell.
func (d *jsonDecoder) flatten(name []byte, field func(name []byte, value string) error) error {
	if len(name)+d.StackDepth() > maxNameBytes {
		return fmt.Errorf("line %d: the name of the column %.20s... is longer than %d bytes", d.in.line, name, maxNameBytes)
	}
	switch d.PeekKind() {
	case '{':
		if len(name) > 0 {
			name = append(name, '.')
		}
		return d.forEachField(func(key string) error { return d.flatten(append(name, key...), field) })
	case '[':
		return d.forEachElement(func(i int) error { return d.flatten(strconv.AppendInt(append(name, '_'), int64(i), 10), field) })
	}
	token, err := d.ReadToken()
	if err != nil {
		return d.addErrorContext(err)
	}
	switch token.Kind() {
	case 'n':
		return field(name, "")
	case 't', 'f':
		return field(name, formatBool(token.Bool()))
	}
	return field(name, token.String())
}

// lineTrackingReader passes JSON on at most a line at a time, so that line is the decoder's line
// too. It limits the length of tokens, and replaces Python's NaN by an empty string.
type lineTrackingReader struct {
	in          *bufio.Reader
	line        int
	atLineStart bool

	inString, isEscaped   bool
	tokenBytes            int    // since the current string began, or since the last comma
	pendingNaNReplacement []byte // the rest of the text that replaces a NaN
}

func (t *lineTrackingReader) Read(p []byte) (int, error) {
	for n := range p {
		c, err := t.in.ReadByte()
		if err != nil && n > 0 && errors.Is(err, io.EOF) {
			return n, nil
		} else if err != nil {
			return n, err
		}
		if t.atLineStart {
			t.line, t.atLineStart = t.line+1, false
		}
		switch {
		case len(t.pendingNaNReplacement) > 0:
			c, t.pendingNaNReplacement = t.pendingNaNReplacement[0], t.pendingNaNReplacement[1:]
		case t.inString:
			t.inString, t.isEscaped = c != '"' || t.isEscaped, c == '\\' && !t.isEscaped
		case c == '"' || c == ',':
			t.inString, t.tokenBytes = c == '"', 0
		case c == 'N':
			if next, _ := t.in.Peek(2); bytes.Equal(next, []byte("aN")) { //nolint:errcheck // the next ReadByte reports the error
				c, t.pendingNaNReplacement = '"', []byte(`" `)
			}
		}
		if t.tokenBytes++; t.tokenBytes > maxTokenBytes {
			return n, fmt.Errorf("has a value of more than %d MB", maxTokenBytes>>20)
		}
		if p[n] = c; c == '\n' {
			t.atLineStart = true
			return n + 1, nil
		}
	}
	return len(p), nil
}
