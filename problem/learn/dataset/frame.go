package dataset

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"weir/problem"
	"weir/problem/learn/dataset/table"
)

// What becomes of missing values and of words.
const (
	Refuse  = "refuse"
	Drop    = "drop"    // the row without the value, or the column with words
	Mean    = "mean"    // a missing value is the mean of its column
	Columns = "columns" // a word becomes a column
)

// frame is a data set in tables. The first table decides what the columns are for.
type frame struct {
	Options
	train, test []*piece
	first       *table.Layout
	label       int // columns of the first table
	client      int // -1 if there is none
	features    []feature
	width       int      // features of a sample
	notes       []string // what is not as the files have it, for people
}

// piece is a table of a frame.
type piece struct {
	*table.Table
	path  string
	at    []int // the place of each column of the first table; -1 if it is missing
	drop  []bool
	codes [][]int // by feature with words, of each word of this table: its place among the frame's
}

// feature is a column that is learned from: itself, or one column for each of its words.
type feature struct {
	column int // of the first table
	at     int // in a sample
	words  []string
}

// set makes the data set.
func (f *frame) set() (*Set, error) {
	if rowsOf(f.train) == 0 {
		return &Set{Train: &rows{}}, nil
	}
	set := &Set{Unit: "rows", Column: f.first.Names[f.label]}
	if err := f.choose(set); err != nil {
		return nil, err
	}
	for _, p := range slices.Concat(f.train, f.test) {
		if err := f.complete(p); err != nil {
			return nil, fmt.Errorf("%s: %w", p.path, err)
		}
	}
	ofTrain, ofTest, err := f.classes(&set.Preprocessing)
	if err != nil {
		return nil, fmt.Errorf("%w (column %s; problem.label names another)", err, set.Column)
	}
	set.Classes, set.Features, set.Owners = len(set.Preprocessing.Classes), f.width, f.owners()
	if n := len(ofTrain) + len(ofTest); f.width > 0 && n > maxValues/f.width {
		return nil, fmt.Errorf("%s: %d rows of %d features: too many for a table", f.train[0].path, n, f.width)
	}
	s := f.scale(&set.Preprocessing)
	train := &rows{s.values(f.train, len(ofTrain)), f.width, ofTrain}
	set.Train = train
	warnings := []string{warnOfRegression(set)}
	if len(f.test) > 0 {
		test := &rows{s.values(f.test, len(ofTest)), f.width, ofTest}
		set.Test, warnings = test, append(warnings, warnOfOverlap(train, test))
	}
	set.Notes = append(f.notes, slices.DeleteFunc(warnings, func(w string) bool { return w == "" })...)
	return set, nil
}

// rowsOf is the number of all rows, with those that are left out.
func rowsOf(pieces []*piece) (n int) {
	for _, p := range pieces {
		n += p.Rows
	}
	return n
}

// of returns a column of the first table in this one.
func (p *piece) of(column int) *table.Column { return &p.Columns[p.at[column]] }

// choose decides which columns are features.
func (f *frame) choose(set *Set) error {
	var left []string
	var encodeLabel []int
	if !f.Unchecked {
		encodeLabel = f.findLabelColumns()
	}
	for i, name := range f.first.Names {
		info := Column{Name: name, Use: "number", First: f.shown(i)}
		switch i {
		case f.label:
			info.Use = "class"
		case f.client:
			info.Use = "client"
		default:
			next := feature{column: i, at: f.width}
			why, err := f.examine(&next)
			if err != nil {
				return err
			}
			if slices.Contains(encodeLabel, i) {
				why = "one-hot with the label"
			}
			if why != "" {
				info.Use = "left out: " + why
				left = append(left, fmt.Sprintf("%s (%s)", nameOf(name, i), why))
				break
			}
			if f.width += max(1, len(next.words)); next.words != nil {
				info.Use = fmt.Sprintf("%d columns: %s", len(next.words), some(next.words))
			}
			f.add(next, &set.Preprocessing)
		}
		set.Columns = append(set.Columns, info)
	}
	if len(left) > 0 {
		f.notes = append(f.notes, "left out "+some(left))
	}
	return nil
}

// nameOf names a column, which may have no name.
func nameOf(name string, column int) string {
	if name == "" {
		return fmt.Sprint("column ", column+1)
	}
	return name
}

// add adds a feature, and its words' places in each table.
func (f *frame) add(c feature, how *problem.Preprocessing) {
	f.features = append(f.features, c)
	name := f.first.Names[c.column]
	if c.words == nil {
		how.Columns = append(how.Columns, name)
	}
	for _, word := range c.words { // as pandas.get_dummies names them
		how.Columns = append(how.Columns, name+"_"+word)
	}
	for _, p := range slices.Concat(f.train, f.test) {
		var codes []int
		if c.words != nil && p.at[c.column] >= 0 {
			for _, word := range p.of(c.column).Words {
				codes = append(codes, slices.Index(c.words, word))
			}
		}
		p.codes = append(p.codes, codes)
	}
}

// examine says why a column cannot be learned from, or is empty. It finds the words of a column.
func (f *frame) examine(c *feature) (leftOut string, err error) {
	rows, missing, text, many := 0, 0, false, false
	name := f.first.Names[c.column]
	for _, p := range f.train {
		if p.at[c.column] < 0 {
			return "", fmt.Errorf("%s: has no column %s: must have the columns of %s", p.path, name, filepath.Base(f.train[0].path))
		}
		own := p.of(c.column)
		rows, missing, text, many = rows+p.Rows, missing+own.Missing, text || own.Text, many || own.Many
		c.words = append(c.words, own.Words...)
	}
	slices.Sort(c.words)
	c.words = slices.Compact(c.words)
	switch {
	case c.column == 0 && name == "" && f.first.Named || f.countsRows(c.column):
		return "row numbers", nil
	case missing == rows:
		return "empty", nil
	case text && len(c.words) == 1 && missing == 0 && rows > 2:
		return "always " + c.words[0], nil
	case text && f.Categories == Drop:
		return "words", nil
	case text && f.Categories == Columns && (many || len(c.words) > max(fewClasses, rows/20)):
		return fmt.Sprintf("%d words", len(c.words)), nil
	}
	for _, p := range slices.Concat(f.train, f.test) {
		if p.at[c.column] < 0 {
			return "", fmt.Errorf("%s: has no column %s: must have the columns of the training part", p.path, name)
		}
		own := p.of(c.column)
		if odd := own.Odd; odd.Line > 0 && (!own.Text || f.Categories != Columns) || own.Text != text {
			why := "must be a number, as in other rows"
			if own.Text {
				why = "must be a number; problem.categories: columns makes a column of each word, drop leaves out such columns " +
					"(problem.label names the column with the classes, problem.clients the one that says whose a row is)"
			}
			return "", fmt.Errorf("%s: line %d, column %s: %.20q: %s", p.path, odd.Line, nameOf(name, c.column), odd.Text, why)
		}
	}
	return "", nil
}

// shown returns the first values of a column.
func (f *frame) shown(column int) (values []string) {
	for _, row := range f.first.First[:min(3, len(f.first.First))] {
		values = append(values, table.Trim(row[column]))
	}
	return values
}

// complete decides which rows of a table are left out: those without a label, and those with other
// missing values if the config says so.
func (f *frame) complete(p *piece) error {
	needed := []int{f.label}
	for _, c := range f.features {
		needed = append(needed, c.column)
	}
	gap, where := table.Example{}, 0
	for _, i := range needed {
		if c := p.of(i); c.Missing > 0 && (gap.Line == 0 || c.Gap.Line < gap.Line) {
			gap, where = c.Gap, i
		}
	}
	if gap.Line == 0 {
		return nil
	}
	if f.Missing == "" || f.Missing == Refuse {
		what, ways := "value", "drop leaves out such rows, mean takes the mean of the column"
		if where == f.label {
			what, ways = "label", "drop leaves out such rows"
		}
		return fmt.Errorf("line %d, column %s: %q: has no %s; problem.missing: %s", gap.Line, f.first.Names[where], gap.Text, what, ways)
	}
	if f.Missing == Mean {
		needed = needed[:1]
	}
	p.drop = make([]bool, p.Rows)
	dropped := 0
	for i := range p.drop {
		row := p.Row(i)
		if p.drop[i] = slices.ContainsFunc(needed, func(c int) bool { return math.IsNaN(row[p.at[c]]) }); p.drop[i] {
			dropped++
		}
	}
	if dropped > 0 {
		f.notes = append(f.notes, fmt.Sprintf("left out %d of %d rows of %s, with missing values", dropped, p.Rows, filepath.Base(p.path)))
	}
	if dropped == p.Rows {
		return errors.New("has no row without missing values")
	}
	return nil
}

// samples calls visit with each row that is not left out.
func (p *piece) samples(visit func(row []float64)) {
	for i := range p.Rows {
		if p.drop == nil || !p.drop[i] {
			visit(p.Row(i))
		}
	}
}

// classes returns the classes of all samples.
func (f *frame) classes(how *problem.Preprocessing) (ofTrain, ofTest []uint16, err error) {
	parts := [][]*piece{f.train, f.test}
	tallies := []tally{{}, {}}
	for i, part := range parts {
		for _, p := range part {
			counts := make([]int, len(p.of(f.label).Words))
			p.samples(func(row []float64) { counts[int(row[p.at[f.label]])]++ })
			for code, n := range counts {
				if n > 0 {
					tallies[i][p.of(f.label).Words[code]] += n
				}
			}
		}
	}
	all, err := classesOf(f.train[0].path, tallies[0], tallies[1])
	if err != nil {
		return nil, nil, err
	}
	how.Classes = all.names
	f.notes = append(f.notes, all.notes...)
	found := make([][]uint16, 2)
	for i, part := range parts {
		for _, p := range part {
			p.samples(func(row []float64) {
				label := p.of(f.label).Words[int(row[p.at[f.label]])]
				class, known := all.of[label]
				if !known && err == nil {
					err = fmt.Errorf("%s: sample %d has the label %s, which no training sample has", p.path, len(found[i])+1, label)
				}
				found[i] = append(found[i], uint16(class))
			})
		}
	}
	return found[0], found[1], err
}

// owners returns whose the training rows are: as a column says, or those of one file each.
func (f *frame) owners() []Owner {
	if f.client < 0 && len(f.train) == 1 {
		return nil
	}
	var owners []Owner
	places := map[string]int{}
	sample := int32(0)
	for _, p := range f.train {
		file := strings.TrimSuffix(filepath.Base(p.path), filepath.Ext(p.path))
		p.samples(func(row []float64) {
			name := file
			if f.client >= 0 {
				code := row[p.at[f.client]]
				if math.IsNaN(code) { // the row belongs to nobody
					sample++
					return
				}
				name = p.of(f.client).Words[int(code)]
			}
			i, known := places[name]
			if !known {
				i = len(owners)
				places[name], owners = i, append(owners, Owner{Name: name})
			}
			owners[i].Samples = append(owners[i].Samples, sample)
			sample++
		})
	}
	return owners
}
