package dataset

import (
	"fmt"
	"hash/maphash"
	"slices"
	"strconv"

	"weir/vec"
)

// Checks of what a table means, after its syntax has been read. Each finds a run that would report
// a good or a bad accuracy for a reason that its author did not intend.

// minRowsForOneHot is the number of rows below which columns may be one-hot by chance.
const minRowsForOneHot = 20

// findLabelColumns returns the columns that are a one-hot encoding of the label, or form one with
// it. A model would learn the label from them alone.
func (f *frame) findLabelColumns() []int {
	if rowsOf(f.train) < minRowsForOneHot {
		return nil
	}
	var binary []int // neighbouring columns of 0 and 1
	for column := range len(f.first.Names) + 1 {
		if column < len(f.first.Names) && f.isBinary(column) {
			binary = append(binary, column)
			continue
		}
		if group := f.findOneHot(binary); group != nil {
			return slices.DeleteFunc(group, func(c int) bool { return c == f.label })
		}
		binary = nil
	}
	return nil
}

// valueOf returns the number in a cell, also of the label, whose values are kept as words.
func (p *piece) valueOf(row []float64, column int) float64 {
	v := row[p.at[column]]
	if c := p.of(column); c.Text && v == v {
		number, err := strconv.ParseFloat(c.Words[int(v)], 64)
		if err != nil {
			return -1
		}
		return number
	}
	return v
}

// holdsInAllRows reports whether a condition holds in all training rows.
func (f *frame) holdsInAllRows(holds func(p *piece, row []float64) bool) bool {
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
func (f *frame) isBinary(column int) bool {
	var seen [2]bool
	return column != f.client && f.holdsInAllRows(func(p *piece, row []float64) bool {
		if p.at[column] < 0 {
			return false
		}
		v := p.valueOf(row, column)
		if v == 0 || v == 1 {
			seen[int(v)] = true
		}
		return v == 0 || v == 1
	}) && seen[0] && seen[1]
}

// findOneHot returns neighbouring binary columns of which exactly one is 1 in every row, and that
// either include the label or have one column for each class.
func (f *frame) findOneHot(binary []int) []int {
	for from := range binary {
		for to := from + 2; to <= len(binary); to++ {
			group, lacking := binary[from:to], false
			exclusive := f.holdsInAllRows(func(p *piece, row []float64) bool {
				ones := 0.0
				for _, column := range group {
					ones += p.valueOf(row, column)
				}
				lacking = lacking || ones == 0
				return ones <= 1
			})
			if !exclusive {
				break
			}
			if !lacking && (slices.Contains(group, f.label) || f.spellsLabel(group)) {
				return slices.Clone(group)
			}
		}
	}
	return nil
}

// spellsLabel reports whether one-hot columns and the classes correspond one to one.
func (f *frame) spellsLabel(group []int) bool {
	classOf, columnOf := map[int]string{}, map[string]int{}
	return f.holdsInAllRows(func(p *piece, row []float64) bool {
		code := row[p.at[f.label]]
		if code != code { // the row has no label
			return true
		}
		class := p.of(f.label).Words[int(code)]
		hot := group[slices.IndexFunc(group, func(column int) bool { return p.valueOf(row, column) == 1 })]
		if _, known := classOf[hot]; !known {
			classOf[hot] = class
		}
		if _, known := columnOf[class]; !known {
			columnOf[class] = hot
		}
		return classOf[hot] == class && columnOf[class] == hot
	})
}

// minRowsPerClass is the mean below which many numeric labels are rather a measured value.
const minRowsPerClass = 10

// warnOfRegression returns a note if the labels look measured; else it is empty.
func warnOfRegression(s *Set) string {
	classes := s.Preprocessing.Classes
	_, numeric := allNumbers(tallyOf(classes))
	if !numeric || len(classes) <= fewClasses || s.Train.Len() >= minRowsPerClass*len(classes) {
		return ""
	}
	return fmt.Sprintf("each of its numbers is learned as a class, from %.1f rows on average: regression needs a trainer (weir init)",
		float64(s.Train.Len())/float64(len(classes)))
}

// warnOfOverlap returns a note if more test rows repeat a training row than training rows repeat
// each other, as those of a few categories do; else it is empty.
func warnOfOverlap(train, test *rows) string {
	seed, seen := maphash.MakeSeed(), make(map[uint64]bool, train.Len())
	var encoded []byte
	hash := func(r *rows, i int) uint64 {
		encoded = vec.Append(encoded[:0], r.values[i*r.features:(i+1)*r.features])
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
	// A new row is about twice as likely to match one of all rows as a row is to match an earlier one.
	if shared*train.Len() <= 3*repeated*test.Len() {
		return ""
	}
	return fmt.Sprintf("%d of %d test rows are also training rows, so the test accuracy is too high", shared, test.Len())
}
