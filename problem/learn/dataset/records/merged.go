package records

import (
	"cmp"
	"encoding/xml"
	"path"
	"slices"
	"strings"

	"github.com/xuri/excelize/v2"
)

// excelize's own list of merged cells allocates a matrix as large as the ranges, which a tiny file can
// make the whole sheet. The ranges are therefore collected while the parts are checked.

// mergedRange is a range of merged cells that spans several rows. Its value is in its first cell.
type mergedRange struct{ column, firstRow, lastRow int }

// parseMergedRange returns the range of a mergeCell element, and whether it spans several rows. A range
// within one row is a title or a group of headers, and no data.
func parseMergedRange(element xml.StartElement) (r mergedRange, spansRows bool) {
	for _, attribute := range element.Attr {
		if first, last, _ := strings.Cut(attribute.Value, ":"); attribute.Name.Local == "ref" {
			column, firstRow, firstErr := excelize.CellNameToCoordinates(first)
			_, lastRow, lastErr := excelize.CellNameToCoordinates(last)
			return mergedRange{column - 1, firstRow, lastRow}, firstErr == nil && lastErr == nil && lastRow > firstRow
		}
	}
	return r, false
}

// findSheetPart returns the lower-case name of the part that holds a sheet, or "".
func (w workbook) findSheetPart(sheet string) string {
	var relationships struct {
		All []struct {
			ID     string `xml:"Id,attr"`
			Target string `xml:"Target,attr"`
		} `xml:"Relationship"`
	}
	stored, _ := w.Pkg.Load("xl/_rels/workbook.xml.rels")
	if text, _ := stored.([]byte); xml.Unmarshal(text, &relationships) != nil || w.WorkBook == nil {
		return ""
	}
	for _, s := range w.WorkBook.Sheets.Sheet {
		for _, r := range relationships.All {
			if s.Name == sheet && r.ID == s.ID {
				target := strings.ToLower(r.Target)
				if absolute, isAbsolute := strings.CutPrefix(target, "/"); isAbsolute {
					return absolute
				}
				return path.Join("xl", target)
			}
		}
	}
	return ""
}

// newMergedCellFiller returns a function that copies the value of each range into its later rows. Call it
// with the rows in order.
func newMergedCellFiller(ranges []mergedRange) func(row int, cells []string) []string {
	type openRange struct {
		value   string
		lastRow int
	}
	pending := slices.SortedFunc(slices.Values(ranges), func(a, b mergedRange) int { return cmp.Compare(a.firstRow, b.firstRow) })
	open := map[int]openRange{} // by column
	return func(row int, cells []string) []string {
		for column, r := range open {
			if row > r.lastRow {
				delete(open, column)
				continue
			}
			cells = append(cells, make([]string, max(0, column+1-len(cells)))...)
			cells[column] = r.value
		}
		for ; len(pending) > 0 && pending[0].firstRow <= row; pending = pending[1:] {
			if r := pending[0]; r.firstRow == row && r.column < len(cells) && cells[r.column] != "" {
				open[r.column] = openRange{cells[r.column], r.lastRow}
			}
		}
		return cells
	}
}
