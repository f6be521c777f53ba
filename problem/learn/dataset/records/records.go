// Package records reads the rows of Parquet files, JSON and spreadsheets as text cells, spelt as in
// a CSV file. Package table then interprets the cells, so a table is the same data set in every
// format.
//
// Nested values are flattened: the field b of a record a becomes the column a.b, and the elements
// of a list x become x_0, x_1 and so on.
//
// These formats can describe far more data than they occupy. Every reader therefore has a budget in
// proportion to the size of its file.
package records

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"

	"weir/problem/learn/dataset/table"
)

// File is an opened table file.
type File struct {
	Names []string // column names; nil for a spreadsheet, whose header is among its rows
	Rows  table.RowSource
	// Categorical names the columns that are text whatever their cells look like; see UseDeclaredTypes.
	Categorical []string

	useDeclaredTypes func(findsCategories bool) error
}

// Read interprets the file's cells: see table.Read.
func (f *File) Read(textColumns func(*table.Layout) ([]int, error)) (*table.Table, error) {
	if f.Names == nil {
		return table.ReadSheet(f.Rows, textColumns)
	}
	return table.ReadRecords(f.Names, f.Rows, func(l *table.Layout) ([]int, error) {
		texts, err := textColumns(l)
		for i, name := range f.Names {
			if slices.Contains(f.Categorical, name) {
				texts = append(texts, i)
			}
		}
		return texts, err
	})
}

const (
	maxColumns = 1 << 20 // as in a CSV file

	// A file may expand to this many cells for each of its bytes: about as many as a CSV file
	// compressed with gzip can. Any file may expand to minCellBudget cells, and none to more than
	// maxCellBudget.
	maxCellsPerFileByte = 512
	minCellBudget       = 1 << 22
	maxCellBudget       = 1 << 31

	bytesPerCell = 32 // long texts count as several cells
)

var (
	errExcessiveExpansion = errors.New("expands to far more data than a table of its size holds: if the file is sound, save it as CSV")
	errTooManyColumns     = fmt.Errorf("has more than %d columns", maxColumns)
)

// cellBudget is the number of cells that a file may still expand to.
type cellBudget int64

func newCellBudget(fileSize int64) cellBudget {
	return cellBudget(min(maxCellBudget, max(minCellBudget, min(fileSize, maxCellBudget)*maxCellsPerFileByte)))
}

func (b *cellBudget) deductCells(cells int64) error {
	if cells < 0 || cells > int64(*b) {
		return errExcessiveExpansion
	}
	*b -= cellBudget(cells)
	return nil
}

// deductRowCells charges a row of a table with the given width.
func (b *cellBudget) deductRowCells(cells []string, width int) error {
	size := 0
	for _, s := range cells {
		size += len(s)
	}
	return b.deductCells(int64(max(1, width) + size/bytesPerCell))
}

// recoverCorruptFilePanic turns a library's panic on a damaged file into an error. Defer it
// directly.
func recoverCorruptFilePanic(format string, err *error) {
	if cause := recover(); cause != nil {
		*err = corruptFileError(format, cause)
	}
}

func corruptFileError(format string, cause any) error {
	return fmt.Errorf("is not a valid %s file (%.120v): copy or export it again", format, cause)
}

// formatFloat returns the shortest text that identifies a float of the given size, as pandas writes
// it to a CSV file.
func formatFloat(v float64, bits int) string {
	if size := math.Abs(v); v != 0 && (size < 1e-5 || size >= 1e16) {
		return strconv.FormatFloat(v, 'e', -1, bits)
	}
	return strconv.FormatFloat(v, 'f', -1, bits)
}

func formatBool(b bool) string {
	if b {
		return "True"
	}
	return "False"
}
