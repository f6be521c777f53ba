package table

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/unicode/norm"
)

// layoutSampleLines is the number of rows from which the layout is detected.
const layoutSampleLines = 200

// Layout describes the structure of a table file, as detected from its first rows.
type Layout struct {
	Names []string   // column names, or numbers from 1 if the file has no header
	Named bool       // the file has a header row
	First [][]string // the first data rows

	// Verbatim lists the columns whose cells go into Table.Cells. The caller of a reader may set it.
	Verbatim []int

	separator     byte
	numColumns    int
	firstDataLine int      // index of the first data row among the inspected lines
	isNumeric     []bool   // per column: true if most of the first rows have a number there
	notes         []string // notes for the user on skipped lines
}

// Numeric reports whether a column has numbers in most of the first rows.
func (l *Layout) Numeric(column int) bool { return l.isNumeric[column] }

// Select returns the names and first rows of the given columns only.
func (l *Layout) Select(columns []int) *Layout {
	if len(columns) == len(l.Names) {
		return l
	}
	part := &Layout{Named: l.Named, First: make([][]string, len(l.First))}
	for _, j := range columns {
		part.Names, part.isNumeric = append(part.Names, l.Names[j]), append(part.isNumeric, l.isNumeric[j])
		for i, row := range l.First {
			part.First[i] = append(part.First[i], row[j])
		}
	}
	return part
}

// candidateSeparators lists the candidates by priority. A table with semicolons may have decimal
// commas.
const candidateSeparators = "\t;|, "

// hasEnoughLinesForLayout reports whether the first lines, of size bytes, suffice to detect the
// layout.
func hasEnoughLinesForLayout(lines, size int) bool {
	return lines >= layoutSampleLines || size >= 1<<20 && lines >= 3
}

// detectLayout detects the layout of a table that begins with the given lines. forced is the
// separator if it is known, and otherwise 0.
func detectLayout(head []line, forced byte) (*Layout, error) {
	l := new(Layout)
	if len(head) > 0 && forced == 0 {
		if _, sign, is := strings.Cut(strings.ToLower(strings.Trim(Trim(head[0].text), `"`)), "sep="); is && len(sign) <= 1 &&
			len(head[0].text) <= 8 {
			l.firstDataLine, forced = 1, '\t' // a tab at the end of a line is often lost
			if sign != "" {
				forced = sign[0]
			}
		}
	}
	rows, err := l.detectSeparator(head, forced)
	if err != nil {
		return nil, err
	}
	at := 0 // the first row that belongs to the table
	l.findNumericColumns(rows)
	if len(head) > 0 && head[0].cells != nil {
		at = l.countSheetHeadings(rows)
	}
	for at < len(rows)-1 && l.isTitleRow(rows[at].cells, rows[at+1].cells) {
		at++
	}
	if at > 0 {
		l.notes = append(l.notes, fmt.Sprintf("left out %s above the table", pluralise(at, "line")))
	}
	if rows = rows[at:]; len(rows) == 0 {
		l.firstDataLine, l.Names, l.isNumeric = len(head), []string{"1"}, []bool{false}
		return l, nil
	}
	l.firstDataLine = rows[0].lineIndex
	if len(rows[0].cells) == l.numColumns-1 && len(rows) > 1 && l.numColumns > 2 { // R writes no header cell for the row numbers
		rows[0].cells = slices.Insert(rows[0].cells, 0, "")
	}
	if l.Named = l.isHeader(rows); l.Named {
		l.Names, l.firstDataLine = rows[0].cells[:min(l.numColumns, len(rows[0].cells))], rows[0].lineIndex+1
		if rows = rows[1:]; len(rows) > 1 && l.isUnitsRow(rows[0].cells) {
			l.notes = append(l.notes, "left out the units below the names")
			l.firstDataLine, rows = rows[0].lineIndex+1, rows[1:]
		}
	}
	for len(l.Names) < l.numColumns {
		l.Names = append(l.Names, map[bool]string{false: strconv.Itoa(len(l.Names) + 1)}[l.Named])
	}
	for i, name := range l.Names {
		l.Names[i] = norm.NFC.String(Trim(name))
	}
	for _, r := range rows {
		if len(r.cells) >= l.numColumns {
			l.First = append(l.First, r.cells[:l.numColumns])
		}
	}
	return l, nil
}

// layoutSampleRow is a non-empty row and its index among the first lines.
type layoutSampleRow struct {
	cells     []string
	lineIndex int
}

// detectSeparator sets the separator and the column count. It returns the rows, without comments.
func (l *Layout) detectSeparator(head []line, forced byte) (rows []layoutSampleRow, err error) {
	best := 0
	for _, c := range []byte(candidateSeparators) {
		if forced != 0 && c != forced || c == ' ' && best > 0 {
			continue
		}
		found, width, agree, failed := splitRows(head[l.firstDataLine:], c)
		if failed != nil {
			err = failed
			continue
		}
		if agree > best {
			best, rows, l.separator, l.numColumns = agree, found, c, width
		}
	}
	if best == 0 {
		if err != nil {
			return nil, err
		}
		l.separator, l.numColumns = ',', 1
		rows, _, _, err = splitRows(head[l.firstDataLine:], ',')
		if err != nil {
			return nil, err
		}
	}
	rows = slices.DeleteFunc(rows, func(r layoutSampleRow) bool {
		return r.cells[0] != "" && r.cells[0][0] == '#' && len(r.cells) != l.numColumns
	})
	for i := range rows {
		rows[i].lineIndex += l.firstDataLine
	}
	if len(rows) > 0 { // numpy.savetxt writes the names as a comment
		rows[0].cells[0] = strings.TrimPrefix(rows[0].cells[0], "# ")
	}
	for l.numColumns > 1 && !slices.ContainsFunc(rows,
		func(r layoutSampleRow) bool {
			return len(r.cells) >= l.numColumns && Trim(r.cells[l.numColumns-1]) != ""
		}) {
		l.numColumns-- // each row ends with a separator
	}
	return rows, nil
}

// splitRows splits lines at a separator. It returns the non-empty rows, the most frequent column
// count above 1, and how many rows have that count.
func splitRows(head []line, separator byte) (rows []layoutSampleRow, width, matchingRows int, err error) {
	s := newCellSplitter(separator)
	widths := map[int]int{}
	for i, text := range head {
		if isHorizontalRule(text.text) {
			continue
		}
		cells, err := s.split(text)
		if err != nil && text.text[0] == '#' {
			continue // a comment
		} else if err != nil {
			return nil, 0, 0, err
		}
		if isEmpty(cells) {
			continue
		}
		rows = append(rows, layoutSampleRow{slices.Clone(cells), i})
		n := len(cells)
		if widths[n]++; n > 1 && (widths[n] > matchingRows || widths[n] == matchingRows && n > width) {
			width, matchingRows = n, widths[n]
		}
	}
	return rows, width, matchingRows, nil
}

// isEmpty reports whether a row has no values.
func isEmpty(cells []string) bool {
	return !slices.ContainsFunc(cells, func(s string) bool { return Trim(s) != "" })
}

// isHorizontalRule reports whether a line is a rule below the header, as in SQL output or Markdown.
func isHorizontalRule(text string) bool {
	return strings.HasPrefix(strings.TrimLeft(text, "+|: "), "---") && strings.Trim(text, "-+|=: ") == ""
}

// classifyCell returns the kind of a cell among the first rows. A single letter counts as a word.
func classifyCell(s string) cellKind {
	p := parseCell(s, '.')
	if p.isBoolLetter {
		return wordCell
	}
	return p.kind
}

// findNumericColumns marks the mostly numeric columns. It skips the first row, a possible header.
func (l *Layout) findNumericColumns(rows []layoutSampleRow) {
	l.isNumeric = make([]bool, l.numColumns)
	for j := range l.isNumeric {
		numbers, words := 0, 0
		for i, r := range rows {
			if j >= len(r.cells) || i == 0 && len(rows) > 1 {
				continue
			}
			switch classifyCell(r.cells[j]) {
			case numberCell:
				numbers++
			case wordCell:
				words++
			}
		}
		l.isNumeric[j] = numbers > 0 && numbers >= words
	}
}

// isTitleRow reports whether a row stands above the table: a title, a date, or names of groups of
// columns.
func (l *Layout) isTitleRow(cells, next []string) bool {
	filled, below := 0, 0
	for j, s := range cells {
		if s = Trim(s); s == "" {
			continue
		}
		if filled++; filled == 1 && classifyCell(s) != wordCell || j < l.numColumns && l.isNumeric[j] && classifyCell(s) == numberCell {
			return false
		}
	}
	names := false // the next row has words where the table has numbers
	for j, s := range next {
		if Trim(s) != "" {
			below++
			names = names || j < l.numColumns && l.isNumeric[j] && classifyCell(s) == wordCell
		}
	}
	return l.numColumns > 1 && (filled*2 <= l.numColumns && below > filled || names && filled < below && filled < l.numColumns-1)
}

// reservedColumnNames lists the column names that have a special meaning for weir.
var reservedColumnNames = []string{"label", "class", "target", "client"}

// isHeader reports whether the first row has the names of the columns.
func (l *Layout) isHeader(rows []layoutSampleRow) bool {
	first, rest := rows[0].cells, rows[1:]
	var numbers []string // numeric header cells, such as years
	words, named, damaged := 0, false, false
	for j, s := range first[:min(l.numColumns, len(first))] {
		s = Trim(s)
		kind := classifyCell(s)
		switch {
		case slices.ContainsFunc(reservedColumnNames, func(name string) bool { return strings.EqualFold(s, name) }):
			return true
		case j == 0 && s == "" && len(rest) > 0 && Trim(rest[0].cells[0]) != "": // the unnamed column of row numbers
			named = true
		case kind == numberCell:
			numbers = append(numbers, s)
		case kind == wordCell:
			words++
			if l.isNumeric[j] {
				named = true
				damaged = damaged || strings.ContainsAny(s, "0123456789") || strings.EqualFold(s, "inf")
			}
		}
	}
	last := len(first) - 1
	switch {
	case named: // a data row with one malformed number is not a header: its other cells are numbers
		return len(numbers) == 0 || !damaged && isIncreasing(numbers, 0)
	case len(numbers) == 0 && words > 0: // in an all-text table, header cells do not recur in their columns
		return len(rest) == 0 || !slices.ContainsFunc(first, func(s string) bool { return occursInColumn(s, slices.Index(first, s), rest) })
	case words > 1 || words == 1 && classifyCell(first[last]) != wordCell:
		return false
	case words == 1: // a header such as 2019,2020,outcome
		return isIncreasing(first[:last], 0) && !occursInColumn(first[last], last, rest)
	}
	return isIncreasing(first, 1) && (len(first) > 4 || !occursInColumn(first[last], last, rest) || l.hasFractions(rest))
}

// isIncreasing reports whether cells are strictly increasing integers. If step is above 0, they
// must start at 0 or 1 and increase by step, like the default column names of pandas and NumPy.
func isIncreasing(cells []string, step int) bool {
	before := -1
	for i, s := range cells {
		n, err := strconv.Atoi(Trim(s))
		if err != nil || n <= before || step > 0 && (i == 0 && n > 1 || i > 0 && n != before+step) {
			return false
		}
		before = n
	}
	return len(cells) > 0
}

// occursInColumn reports whether any of the rows has the value s in the given column.
func occursInColumn(s string, column int, rows []layoutSampleRow) bool {
	return slices.ContainsFunc(rows, func(r layoutSampleRow) bool { return column < len(r.cells) && Trim(r.cells[column]) == Trim(s) })
}

// hasFractions reports whether any of the rows has a fraction outside its last column.
func (l *Layout) hasFractions(rows []layoutSampleRow) bool {
	return slices.ContainsFunc(rows, func(r layoutSampleRow) bool {
		return slices.ContainsFunc(r.cells[:len(r.cells)-1], func(s string) bool { return strings.ContainsAny(s, ".,") })
	})
}

// isUnitsRow reports whether the row below the header lists units: it has words in the numeric
// columns, and no label.
func (l *Layout) isUnitsRow(cells []string) bool {
	columns, units, others := 0, 0, 0
	for j, s := range cells[:min(l.numColumns, len(cells))] {
		s = Trim(s)
		switch {
		case strings.ContainsAny(s, "0123456789?") || len(s) > 12:
			return false
		case !l.isNumeric[j]:
			others += len(s)
		default:
			columns++
			if classifyCell(s) == wordCell {
				units++
			}
		}
	}
	return columns > 1 && units > 0 && others == 0
}

// pluralise formats a count with its noun: 1 line, 2 lines.
func pluralise(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}
