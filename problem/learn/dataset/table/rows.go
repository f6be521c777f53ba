package table

import (
	"fmt"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"
)

// RowSource calls visit with each row of a file whose cells are already separated, from the
// beginning. line is the row's number in error messages. The source may reuse cells.
type RowSource func(visit func(line int, cells []string) error) error

// ReadRecords reads a table whose format declares the column names, such as Parquet. Every row is
// data, so no title, header or total is looked for.
func ReadRecords(names []string, source RowSource, textColumns func(*Layout) ([]int, error)) (*Table, error) {
	return rereadUntilTypesSettle(textColumns, func(r *reader) error {
		begin := func(head []line) error {
			l := &Layout{Named: true, separator: ',', numColumns: len(names)}
			for _, name := range names {
				l.Names = append(l.Names, norm.NFC.String(Trim(name)))
			}
			rows := []layoutSampleRow{{cells: names}}
			for _, row := range head {
				rows, l.First = append(rows, layoutSampleRow{cells: row.cells}), append(l.First, row.cells)
			}
			l.findNumericColumns(rows)
			return r.initColumns(l)
		}
		var err error
		r.emptyRows, err = forEachRow(source, begin, func(l line) error { return r.addRow(l, l.cells) })
		return err
	})
}

const maxHeadingLines = 20 // limit on the rows above the header of a sheet

// ReadSheet reads the rows of a spreadsheet, which may omit their trailing empty cells. Titles,
// header and totals are detected as in a text file.
func ReadSheet(source RowSource, textColumns func(*Layout) ([]int, error)) (*Table, error) {
	return rereadUntilTypesSettle(textColumns, func(r *reader) error {
		margin, width, linesAbove := maxColumns, 0, 0 // margin counts the empty columns left of the table
		align := func(l line) line {
			cells := make([]string, max(width, len(l.cells))-margin)
			copy(cells, l.cells[margin:])
			return line{text: strings.Join(cells, ","), number: l.number, cells: cells, emptyRowsBefore: l.emptyRowsBefore}
		}
		begin := func(head []line) error {
			for _, l := range head {
				margin, width = min(margin, countLeadingEmpty(l.cells)), max(width, len(l.cells))
			}
			aligned := make([]line, len(head))
			for i, l := range head {
				aligned[i] = align(l)
			}
			layout, err := detectLayout(aligned, ',')
			if err != nil {
				return err
			}
			linesAbove = layout.firstDataLine
			return r.initColumns(layout)
		}
		_, err := forEachRow(source, begin, func(l line) error { // a sheet has no last row
			if linesAbove > 0 {
				linesAbove--
				return nil
			}
			if at := countLeadingEmpty(l.cells); at < margin {
				return fmt.Errorf("line %d: %.20q is left of the table: remove it", l.number, l.cells[at])
			}
			return r.processLine(align(l))
		})
		if err != nil {
			return err
		}
		return r.dropFooter()
	})
}

// countSheetHeadings returns the number of short rows, such as a title and a date, above a header
// that names every column.
func (l *Layout) countSheetHeadings(rows []layoutSampleRow) int {
	for i, r := range rows[:min(len(rows), maxHeadingLines)] {
		filled, words := 0, 0
		for _, s := range r.cells {
			if Trim(s) != "" {
				filled++
			}
			if classifyCell(s) == wordCell {
				words++
			}
		}
		if words == l.numColumns && slices.Contains(l.isNumeric, true) {
			return i
		} else if filled > 2 || filled == l.numColumns {
			break
		}
	}
	return 0
}

func countLeadingEmpty(cells []string) int {
	return slices.IndexFunc(cells, func(s string) bool { return Trim(s) != "" })
}

// forEachRow calls begin with the first non-empty rows, and then add with every non-empty row.
// It returns the number of empty rows after the last.
func forEachRow(source RowSource, begin func(head []line) error, add func(line) error) (emptyRows int, err error) {
	var head []line
	size, hasBegun := 0, false
	flush := func() error {
		hasBegun = true
		err := begin(head)
		for i := 0; i < len(head) && err == nil; i++ {
			err = add(head[i])
		}
		return err
	}
	err = source(func(number int, cells []string) error {
		if isEmpty(cells) {
			emptyRows++
			return nil
		}
		l := line{number: number, cells: cells, emptyRowsBefore: emptyRows}
		if emptyRows = 0; hasBegun {
			return add(l)
		}
		l.cells = slices.Clone(cells)
		head = append(head, l)
		for _, s := range cells {
			size += len(s) + 1
		}
		if hasEnoughLinesForLayout(len(head), size) {
			return flush()
		}
		return nil
	})
	if err == nil && !hasBegun {
		err = flush()
	}
	return emptyRows, err
}
