package dataset

import (
	"fmt"
	"hash/maphash"
	"slices"
	"strconv"

	"weir/vec"
)

// This file has the semantic checks of a parsed table, such as for label leakage. Each detects data
// that would give a misleadingly good or bad accuracy.

// minRowsForOneHot is the number of rows below which columns may be one-hot by chance.
const minRowsForOneHot = 20

// findLabelLeakingColumns detects label leakage: it returns the columns that one-hot encode the
// label, or form a one-hot group with it. A model would predict the label from these columns alone.
func (f *dataFrame) findLabelLeakingColumns() []int {
	if totalRows(f.train) < minRowsForOneHot {
		return nil
	}
	var binary []int // the current run of adjacent binary columns
	for column := range len(f.firstLayout.Names) + 1 {
		if column < len(f.firstLayout.Names) && f.isBinary(column) {
			binary = append(binary, column)
			continue
		}
		if group := f.findOneHotColumns(binary); group != nil {
			return slices.DeleteFunc(group, func(c int) bool { return c == f.labelColumn })
		}
		binary = nil
	}
	return nil
}

// numericValue returns a cell as a number, even in the label column, which is stored as text.
func (p *tableFile) numericValue(row []float64, column int) float64 {
	v := row[p.columnIndex[column]]
	if c := p.column(column); c.Text && v == v {
		number, err := strconv.ParseFloat(c.Words[int(v)], 64)
		if err != nil {
			return -1
		}
		return number
	}
	return v
}

// holdsInAllRows reports whether a condition holds in all training rows.
func (f *dataFrame) holdsInAllRows(holds func(p *tableFile, row []float64) bool) bool {
	for _, p := range f.train {
		for i := range p.Rows {
			if !holds(p, p.Row(i)) {
				return false
			}
		}
	}
	return true
}

// isBinary reports whether a column has both 0 and 1, and nothing else.
func (f *dataFrame) isBinary(column int) bool {
	var seen [2]bool
	return column != f.clientColumn && f.holdsInAllRows(func(p *tableFile, row []float64) bool {
		if p.columnIndex[column] < 0 {
			return false
		}
		v := p.numericValue(row, column)
		if v == 0 || v == 1 {
			seen[int(v)] = true
		}
		return v == 0 || v == 1
	}) && seen[0] && seen[1]
}

// findOneHotColumns returns neighbouring binary columns of which exactly one is 1 in every row, and
// that either include the label or have one column for each class.
func (f *dataFrame) findOneHotColumns(binary []int) []int {
	for from := range binary {
		for to := from + 2; to <= len(binary); to++ {
			group, lacking := binary[from:to], false
			exclusive := f.holdsInAllRows(func(p *tableFile, row []float64) bool {
				ones := 0.0
				for _, column := range group {
					ones += p.numericValue(row, column)
				}
				lacking = lacking || ones == 0
				return ones <= 1
			})
			if !exclusive {
				break
			}
			if !lacking && (slices.Contains(group, f.labelColumn) || f.isOneHotOfLabel(group)) {
				return slices.Clone(group)
			}
		}
	}
	return nil
}

// isOneHotOfLabel reports whether one-hot columns and the classes correspond one to one.
func (f *dataFrame) isOneHotOfLabel(group []int) bool {
	classOf, columnOf := map[int]string{}, map[string]int{}
	return f.holdsInAllRows(func(p *tableFile, row []float64) bool {
		code := row[p.columnIndex[f.labelColumn]]
		if code != code { // the row has no label
			return true
		}
		class := p.column(f.labelColumn).Words[int(code)]
		hot := group[slices.IndexFunc(group, func(column int) bool { return p.numericValue(row, column) == 1 })]
		if _, known := classOf[hot]; !known {
			classOf[hot] = class
		}
		if _, known := columnOf[class]; !known {
			columnOf[class] = hot
		}
		return classOf[hot] == class && columnOf[class] == hot
	})
}

// findSpellingVariants returns two words that differ only in spelling, such as Bern and bern, if
// any.
func findSpellingVariants(words []string) (a, b string) {
	first := map[string]string{}
	for _, word := range words {
		if other, found := first[normaliseLabel(word)]; found {
			return other, word
		}
		first[normaliseLabel(word)] = word
	}
	return "", ""
}

// trainTestOverlapWarning returns a warning if test rows leak into the training set, else "". It
// allows for the rate of duplicates among the training rows, which is high if there are only a few
// categories.
func trainTestOverlapWarning(train, test *denseSamples) string {
	seed, seen := maphash.MakeSeed(), make(map[uint64]bool, train.Len())
	var encoded []byte
	hash := func(r *denseSamples, i int) uint64 {
		encoded = vec.Append(encoded[:0], r.values[i*r.numFeatures:(i+1)*r.numFeatures])
		return maphash.Bytes(seed, encoded)
	}
	repeated, shared := 0, 0
	for i := range train.Len() {
		h := hash(train, i)
		if seen[h] {
			repeated++
		}
		seen[h] = true
	}
	for i := range test.Len() {
		if seen[hash(test, i)] {
			shared++
		}
	}
	// A new row is about twice as likely to match one of all rows as a row is to match an earlier
	// one.
	if shared*train.Len() <= 3*repeated*test.Len() {
		return ""
	}
	return fmt.Sprintf("%d of %d test rows are also training rows, so the test metrics are too good", shared, test.Len())
}
