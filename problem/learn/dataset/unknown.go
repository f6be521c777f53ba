package dataset

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"weir/internal/words"
	"weir/problem"
)

// A category that the model does not know is encoded as none of its categories. That is silent, and
// costs accuracy, so every reader reports it.

// describeUnknownCategories returns the note for a column, given the rows of each unknown category.
func describeUnknownCategories(column string, rowsByCategory map[string]int) string {
	rows := 0
	for _, n := range rowsByCategory {
		rows += n
	}
	return fmt.Sprintf("column %s has categories that the model does not know: %s (%s)",
		column, joinTruncated(slices.Sorted(maps.Keys(rowsByCategory))), words.Count(rows, "row"))
}

// forEachUnknownCategory visits the test rows whose category in a column is not among the known ones.
func (f *dataFrame) forEachUnknownCategory(column int, known []string, visit func(p *tableFile, row []float64, category string)) {
	if known == nil { // the column has numbers
		return
	}
	for _, p := range f.test {
		categories := p.column(column).Words
		isUnknown := make([]bool, len(categories))
		for code, category := range categories {
			isUnknown[code] = !slices.Contains(known, category)
		}
		p.forEachRow(func(row []float64) {
			if code := row[p.columnIndex[column]]; !math.IsNaN(code) && int(code) < len(categories) && isUnknown[int(code)] {
				visit(p, row, categories[int(code)])
			}
		})
	}
}

// listUnknownTestCategories returns a note for each column whose test rows have categories that no training row has.
func (f *dataFrame) listUnknownTestCategories() (notes []string) {
	for _, c := range f.features {
		rows := map[string]int{}
		f.forEachUnknownCategory(c.column, c.categories, func(_ *tableFile, _ []float64, category string) { rows[category]++ })
		if len(rows) > 0 {
			notes = append(notes, "in the test data, "+describeUnknownCategories(f.firstLayout.Names[c.column], rows))
		}
	}
	return notes
}

// listUnknownTestCategories is that of dataFrame for a site's table. Its notes leave the site, so they
// name no category, and rest on enough rows.
func (t *OwnTable) listUnknownTestCategories(schema *problem.Schema) (notes []string) {
	known := map[string][]string{}
	for _, in := range schema.Inputs {
		if in.Category != "" {
			known[in.Column] = append(known[in.Column], in.Category)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(known)) {
		var count headcount
		t.frame.forEachUnknownCategory(t.columns[strings.ToLower(name)], known[name], func(p *tableFile, row []float64, _ string) {
			t.rule.addRow(&count, p, row)
		})
		if t.rule.permitsDisclosure(&count) {
			notes = append(notes, fmt.Sprintf("in the test data, column %s has categories that the model does not know (%s)",
				name, t.rule.formatRows(count.rows)))
		}
	}
	return notes
}
