package table

import (
	"errors"
	"fmt"
	"io"
	"strings"
)

const (
	valuesPerBlock = 1 << 16 // values are stored in blocks of whole rows, so that growing the table copies nothing
	maxFooterLines = 20      // limit on the totals and remarks below the table
)

// MaxCells limits the cells of a table.
const MaxCells = 1 << 30

// Source calls read with the text of a file, from its beginning.
type Source func(read func(io.Reader) error) error

// Table is the content of a file.
type Table struct {
	Layout
	Columns []Column
	Rows    int
	Notes   []string // notes for the user on skipped lines

	Cells     [][]string  // the cells of the columns Verbatim as the file has them, by column and row
	EmptyRows map[int]int // how many rows without any value the file has before a row, or after the last

	valueBlocks   [][]float64
	rowsPerBlock  int
	notationHints notationHints // of all numeric columns
}

// Row returns the values of a row, by column: numbers, indices of Words, or NaN for a missing
// value.
func (t *Table) Row(i int) []float64 {
	from := i % t.rowsPerBlock * len(t.Columns)
	return t.valueBlocks[i/t.rowsPerBlock][from : from+len(t.Columns)]
}

// Read reads a table. textColumns selects the columns to read as text even if their cells look like
// numbers.
func Read(source Source, textColumns func(*Layout) ([]int, error)) (*Table, error) {
	return rereadUntilTypesSettle(textColumns, func(r *reader) error { return source(r.read) })
}

// rereadUntilTypesSettle repeats a pass over a file until the types and notations of the columns
// are settled.
func rereadUntilTypesSettle(textColumns func(*Layout) ([]int, error), pass func(*reader) error) (*Table, error) {
	var t *Table
	var nextColumns []Column
	for range 3 {
		r := reader{textColumns: textColumns, columns: nextColumns, table: new(Table)}
		if err := pass(&r); err != nil {
			return nil, err
		}
		if t, nextColumns = r.table, nil; len(r.possibleFooterRows) == 0 {
			t.addEmptyRows(r.emptyRows)
		}
		for i := range t.Columns {
			t.notationHints |= t.Columns[i].notationHints
		}
		changed := false
		for i := range t.Columns {
			c, err := t.Columns[i].inferType(t.notationHints, t.separator)
			if err != nil {
				return nil, err
			}
			if changed = changed || c != nil; c == nil {
				c = t.Columns[i].emptyCopy()
			}
			nextColumns = append(nextColumns, *c)
		}
		if !changed {
			break
		}
	}
	return t, nil
}

// reader makes one pass over a file.
type reader struct {
	textColumns func(*Layout) ([]int, error)
	columns     []Column // column types inferred by the previous pass; nil in the first pass

	table              *Table
	splitter           *cellSplitter
	emptyRows          int    // rows without any value since the last other row
	possibleFooterRows []line // rows held back: they are a footer unless a data row follows
}

func (r *reader) read(in io.Reader) error {
	all, err := newLineReader(in)
	if err != nil {
		return err
	}
	var head []line
	size := 0
	for !hasEnoughLinesForLayout(len(head), size) {
		l, err := all.next()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return err
		}
		head = append(head, l)
		size += len(l.text)
	}
	layout, err := detectLayout(head, 0)
	if err != nil {
		return err
	}
	if layout.numColumns > maxColumns {
		return fmt.Errorf("line %d: has %d columns: must be at most %d", head[0].number, layout.numColumns, maxColumns)
	}
	if err := r.initColumns(layout); err != nil {
		return err
	}
	for _, l := range head[r.table.firstDataLine:] {
		if err := r.processLine(l); err != nil {
			return err
		}
	}
	for {
		l, err := all.next()
		if errors.Is(err, io.EOF) {
			return r.dropFooter()
		} else if err != nil {
			return err
		}
		if err := r.processLine(l); err != nil {
			return err
		}
	}
}

// initColumns initialises the columns of a table with the given layout.
func (r *reader) initColumns(layout *Layout) error {
	t := r.table
	t.Layout, t.Notes = *layout, layout.notes
	t.rowsPerBlock = max(1, valuesPerBlock/t.numColumns)
	r.splitter = newCellSplitter(t.separator)
	texts, err := r.textColumns(&t.Layout)
	if err != nil {
		return err
	}
	t.Cells = make([][]string, len(t.Verbatim))
	if t.Columns = r.columns; t.Columns == nil {
		t.Columns = t.inferColumnTypes()
	}
	for _, i := range texts {
		t.Columns[i].Text, t.Columns[i].keepAllWords = true, true
	}
	return nil
}

// inferColumnTypes infers the column types from the first rows.
func (t *Table) inferColumnTypes() []Column {
	columns := make([]Column, t.numColumns)
	for j := range columns {
		columns[j] = Column{Name: t.Names[j], decimalSeparator: '.'}
		for i, row := range t.First {
			columns[j].addCell(row[j], i+1)
		}
	}
	all := notationHints(0)
	for j := range columns {
		all |= columns[j].notationHints
	}
	for j := range columns {
		settled, err := columns[j].inferType(all, t.separator)
		if settled == nil || err != nil { // inconclusive: decide after reading all rows
			settled = columns[j].emptyCopy()
		}
		columns[j] = *settled
	}
	return columns
}

// emptyCopy returns a column with the same name, type and notation, but no cells.
func (c *Column) emptyCopy() *Column {
	return &Column{Name: c.Name, Text: c.Text, decimalSeparator: c.decimalSeparator}
}

// processLine adds a row. It skips blank lines, rules and comments, and holds back a possible
// footer.
func (r *reader) processLine(l line) error {
	if l.text == "" || l.text[0] == '-' && isHorizontalRule(l.text) || l.text[0] == '|' && isHorizontalRule(l.text) ||
		l.text[0] == '+' && isHorizontalRule(l.text) {
		return nil
	}
	cells, err := r.splitter.split(l)
	if err != nil && l.text[0] == '#' {
		return nil // a comment
	} else if err != nil {
		return err
	}
	first := Trim(cells[0])
	if first == "" && isEmpty(cells) || len(cells) != r.table.numColumns && strings.HasPrefix(first, "#") {
		if len(cells) == r.table.numColumns {
			r.emptyRows++
		}
		return nil
	}
	if l.emptyRowsBefore, r.emptyRows = l.emptyRowsBefore+r.emptyRows, 0; r.mayBeFooter(cells, first) {
		if r.possibleFooterRows = append(r.possibleFooterRows, l); len(r.possibleFooterRows) <= maxFooterLines {
			return nil
		}
		l, r.possibleFooterRows = r.possibleFooterRows[0], r.possibleFooterRows[1:]
		return r.addLine(l)
	}
	if len(r.possibleFooterRows) > 0 {
		for _, before := range r.possibleFooterRows {
			if err := r.addLine(before); err != nil {
				return err
			}
		}
		r.possibleFooterRows = r.possibleFooterRows[:0]
		return r.addLine(l)
	}
	return r.addRow(l, cells)
}

// totalRowWords lists the words that begin the total row of a spreadsheet.
var totalRowWords = []string{
	"total", "totals", "grand total", "sum", "average", "mean", "summe", "gesamt", "insgesamt", "mittelwert", "somme", "moyenne", "suma",
	"totale", "totaal",
}

// mayBeFooter reports whether a row may be a footer: a total, or a remark in one cell.
func (r *reader) mayBeFooter(cells []string, first string) bool {
	if first == "" || first[0] <= '9' && first[0] != '(' {
		return false
	}
	if len(first) < 12 {
		for _, word := range totalRowWords {
			if strings.EqualFold(strings.TrimSuffix(first, ":"), word) {
				return true
			}
		}
	}
	return r.table.numColumns > 1 && (len(cells) == 1 || cells[1] == "" && isEmpty(cells[1:]))
}

// addLine splits a line into cells and adds them as a row.
func (r *reader) addLine(l line) error {
	cells, err := r.splitter.split(l)
	if err != nil {
		return err
	}
	return r.addRow(l, cells)
}

// addRow parses the cells of a row and appends their values.
func (r *reader) addRow(l line, cells []string) error {
	t := r.table
	if len(cells) != t.numColumns && (len(cells) < t.numColumns || !isEmpty(cells[t.numColumns:])) {
		return fmt.Errorf("line %d: has %d columns: must be %d, as in most lines", l.number, len(cells), t.numColumns)
	}
	if (t.Rows+1)*t.numColumns > MaxCells {
		return fmt.Errorf("the table is too large: it has more than %d values", MaxCells)
	}
	if t.Rows%t.rowsPerBlock == 0 {
		t.valueBlocks = append(t.valueBlocks, make([]float64, t.rowsPerBlock*t.numColumns))
	}
	row := t.Row(t.Rows)
	for i := range row {
		row[i] = t.Columns[i].addCell(cells[i], l.number)
	}
	for k, i := range t.Verbatim {
		t.Cells[k] = append(t.Cells[k], strings.Clone(cells[i]))
	}
	t.addEmptyRows(l.emptyRowsBefore)
	t.Rows++
	return nil
}

// addEmptyRows notes rows without any value before the next row.
func (t *Table) addEmptyRows(n int) {
	if n == 0 {
		return
	}
	if t.EmptyRows == nil {
		t.EmptyRows = map[int]int{}
	}
	t.EmptyRows[t.Rows] += n
}

// dropFooter discards the rows that are still held back, and adds a note for the user.
func (r *reader) dropFooter() error {
	if n := len(r.possibleFooterRows); n > 0 {
		first, _, _ := strings.Cut(r.possibleFooterRows[0].text, string(rune(r.table.separator)))
		r.table.Notes = append(r.table.Notes, fmt.Sprintf("left out %s below the table (%.20s)",
			pluralise(n, "line"), strings.Trim(Trim(first), `"`)))
	}
	return nil
}
