package dataset

import (
	"maps"
	"math"
	"slices"

	"weir/problem"
)

// Summarise returns what the site discloses: classes, categories and statistics that rest on at
// least minRows rows or people, and never on fewer than MinDisclosedRows or Options.MinRows. A
// smaller table discloses only the names of its columns.
func (t *OwnTable) Summarise(minRows int) *problem.TableSummary {
	f, rule := t.frame, t.rule
	rule.minPeople = max(rule.minPeople, minRows)
	hasMinimum := minRows > 0 || f.MinRows > 0 || rule.personColumn >= 0
	s := &problem.TableSummary{
		Label: f.firstLayout.Names[f.labelColumn], Classes: t.listFrequentClasses(rule), HasTest: totalRows(f.test) > 0,
	}
	if f.isRegression {
		minTargets := math.MaxInt
		if rule.permitsTables(f.train) && !(hasMinimum && t.hasRareExceptions(t.targets, f.labelColumn)) {
			minTargets = 1
		}
		s.Target = summariseTargets(s.Label, t.targets, minTargets)
	}
	for _, i := range slices.Sorted(maps.Values(t.columns)) {
		c := problem.ColumnSummary{Name: f.firstLayout.Names[i], Text: f.train[0].column(i).Text}
		var present headcount
		var values []float64
		t.forEachValue(i, func(p *tableFile, row []float64, v float64) {
			rule.addRow(&present, p, row)
			values = append(values, v)
		})
		switch {
		case !rule.permitsDisclosure(&present):
		case c.Text:
			c.Rows, c.Categories = present.rows, t.listFrequentWords(rule, i, func(word string) string { return word })
		case !hasMinimum || !t.hasRareExceptions(values, i):
			c.Rows = present.rows
			for _, v := range values {
				c.Mean += v
			}
			c.Mean /= float64(c.Rows)
			for _, v := range values {
				c.Squares += float64((v - c.Mean) * (v - c.Mean))
			}
		}
		s.Columns = append(s.Columns, c)
	}
	return s
}

// forEachValue calls visit with a column's values in the training rows, except missing ones.
func (t *OwnTable) forEachValue(column int, visit func(p *tableFile, row []float64, v float64)) {
	for _, p := range t.frame.train {
		p.forEachRow(func(row []float64) {
			if v := row[p.columnIndex[column]]; !math.IsNaN(v) {
				visit(p, row, v)
			}
		})
	}
}

// hasRareExceptions reports whether a few people differ from a value that most rows have. The mean
// and the variance of such a column, a rare diagnosis coded as 1 for example, are those people's
// cells. The argument values has the column's numbers in the order of forEachValue.
func (t *OwnTable) hasRareExceptions(values []float64, column int) bool {
	if len(values) == 0 {
		return false
	}
	median := slices.Sorted(slices.Values(values))[len(values)/2] // a value that most rows have is the median
	rule := disclosureRule{MinDisclosedRows, t.rule.personColumn}
	var exceptions headcount
	next := 0
	t.forEachValue(column, func(p *tableFile, row []float64, _ float64) {
		if values[next] != median {
			rule.addRow(&exceptions, p, row)
		}
		next++
	})
	return exceptions.rows > 0 && !rule.permitsDisclosure(&exceptions)
}

// listFrequentClasses is listFrequentWords for the labels, with variant spellings merged.
func (t *OwnTable) listFrequentClasses(rule disclosureRule) []problem.ClassCount {
	if t.labels == nil {
		return nil
	}
	return t.listFrequentWords(rule, t.frame.labelColumn, func(label string) string { return t.labels.names[t.labels.classIndex[label]] })
}

// listFrequentWords lists the words of a text column that the rule permits, sorted, with their rows.
func (t *OwnTable) listFrequentWords(rule disclosureRule, column int, rename func(string) string) (all []problem.ClassCount) {
	counts := map[string]*headcount{}
	t.forEachValue(column, func(p *tableFile, row []float64, v float64) {
		word := rename(p.column(column).Words[int(v)])
		if counts[word] == nil {
			counts[word] = new(headcount)
		}
		rule.addRow(counts[word], p, row)
	})
	for _, word := range slices.Sorted(maps.Keys(counts)) {
		if rule.permitsDisclosure(counts[word]) {
			all = append(all, problem.ClassCount{Name: word, Rows: counts[word].rows})
		}
	}
	return all
}
