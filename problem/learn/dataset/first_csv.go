package dataset

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"slices"
	"strconv"
	"strings"
)

// readFirstCSV reads a table as 0.1.0 did. Runs that this release began depend on every bit of the
// result, so the code in this file must not change.
func readFirstCSV(path string) (*Set, error) {
	var train firstTable
	test := firstTable{like: &train}
	if err := readFirstText(path, train.decode); err != nil {
		return nil, err
	}
	set := &Set{Unit: "rows", Features: len(train.features)}
	testPath, hasTest := testFile(path), false
	if testPath != path {
		err := readFirstText(testPath, test.decode)
		if hasTest = !errors.Is(err, fs.ErrNotExist); hasTest && err != nil {
			return nil, err
		}
	}
	var ofTrain, ofTest []uint16
	var err error
	how := &set.Preprocessing
	trainNumbers, numeric := parseLabels(train.labels)
	testNumbers, too := parseLabels(test.labels)
	if numeric && too {
		ofTrain, ofTest, how.Classes, err = classify(labelled[float64]{path, trainNumbers}, labelled[float64]{testPath, testNumbers})
	} else {
		ofTrain, ofTest, how.Classes, err = classify(labelled[string]{path, train.labels}, labelled[string]{testPath, test.labels})
	}
	if err != nil {
		return nil, fmt.Errorf("%w (column %s; a column called label goes before the last)", err, train.names[train.label])
	}
	set.Classes = len(how.Classes)
	if train.names != nil { // else the file is empty
		set.Column = train.names[train.label]
	}
	for _, i := range train.features {
		how.Columns = append(how.Columns, train.names[i])
	}
	how.Mean, how.Scale = standardiseColumns(set.Features, train.values, test.values)
	set.Owners = train.owners
	set.Train = &rows{train.values, set.Features, ofTrain}
	if hasTest {
		set.Test = &rows{test.values, set.Features, ofTest}
	}
	return set, nil
}

// firstTable is the content of a CSV file.
type firstTable struct {
	comma    rune
	names    []string    // of all columns; their numbers from 1 if the file has no names
	features []int       // their columns
	label    int         // column
	client   int         // column that says whose the rows are; -1 if there is none
	like     *firstTable // the training part, whose columns are taken by their names; nil for itself
	values   []float32
	labels   []string
	owners   []Owner
	byName   map[string]int // index of an owner
}

// decode reads a table row by row.
func (t *firstTable) decode(r io.Reader) error {
	text := bufio.NewReaderSize(r, 1<<16)
	start, err := text.Peek(1 << 16)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	t.comma = findSeparator(start)
	lines := csv.NewReader(text)
	lines.Comma, lines.ReuseRecord = t.comma, true
	for {
		row, err := lines.Read()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case errors.Is(err, csv.ErrFieldCount):
			line, _ := lines.FieldPos(0)
			return fmt.Errorf("line %d: has %d columns: must be %d, as in the first line", line, len(row), len(t.names))
		case err != nil:
			return err
		}
		if t.names == nil {
			named := t.readHeader(row)
			if err := t.matchColumns(); err != nil {
				return err
			}
			if named {
				continue
			}
		}
		if len(t.features) == 0 {
			return errors.New("has one column: must have several, separated by commas, semicolons or tabs")
		}
		if len(t.values) > maxValues {
			return fmt.Errorf("has more than %d numbers: too many for a table", maxValues)
		}
		if err := t.addRow(row); err != nil {
			line, _ := lines.FieldPos(0)
			return fmt.Errorf("line %d, %w", line, err)
		}
	}
}

// findSeparator returns the character that separates the columns: that which is most frequent in the
// first line.
func findSeparator(text []byte) rune {
	first, _, _ := bytes.Cut(text, []byte("\n"))
	best := ','
	for _, c := range ";\t" {
		if bytes.Count(first, []byte(string(c))) > bytes.Count(first, []byte(string(best))) {
			best = c
		}
	}
	return best
}

// readHeader reads the names of the columns from the first line. It reports whether there are any: else
// the line is a row.
func (t *firstTable) readHeader(first []string) (named bool) {
	find := func(name string) int {
		return slices.IndexFunc(first, func(s string) bool { return strings.EqualFold(strings.TrimSpace(s), name) })
	}
	t.label, t.client, t.byName = len(first)-1, find("client"), map[string]int{}
	if t.label == t.client && t.label > 0 {
		t.label--
	}
	for _, name := range []string{"target", "class", "label"} { // the last of these that is there
		if i := find(name); i >= 0 {
			t.label, named = i, true
		}
	}
	for i, field := range first {
		if _, err := t.parseNumber(field); i != t.label && err != nil {
			named = true
		}
	}
	for i, name := range first {
		if !named {
			name = strconv.Itoa(i + 1)
		}
		t.names = append(t.names, strings.Clone(strings.TrimSpace(name)))
		if i != t.label && i != t.client && (i > 0 || name != "") { // pandas writes row numbers in a first column without a name
			t.features = append(t.features, i)
		}
	}
	return named
}

// matchColumns takes the columns of the training part, in its order.
func (t *firstTable) matchColumns() error {
	if t.like == nil || slices.Equal(t.names, t.like.names) {
		return nil
	}
	find := func(column int) (at int, err error) {
		if at = slices.Index(t.names, t.like.names[column]); at < 0 {
			err = fmt.Errorf("has no column %s: must have the columns of the training part", t.like.names[column])
		}
		return at, err
	}
	var err error
	if t.label, err = find(t.like.label); err != nil {
		return err
	}
	t.features = slices.Clone(t.like.features)
	for i, column := range t.features {
		if t.features[i], err = find(column); err != nil {
			return err
		}
	}
	return nil
}

// assignOwner gives the next row to its owner. A row without one belongs to nobody.
func (t *firstTable) assignOwner(name string) {
	if name == "" {
		return
	}
	i, known := t.byName[name]
	if !known {
		i, name = len(t.owners), strings.Clone(name)
		t.owners = append(t.owners, Owner{Name: name})
		t.byName[name] = i
	}
	t.owners[i].Samples = append(t.owners[i].Samples, int32(len(t.labels)))
}

// addRow appends a row.
func (t *firstTable) addRow(row []string) error {
	for _, i := range t.features {
		value, err := t.parseNumber(row[i])
		if err != nil {
			return fmt.Errorf("column %s: %.20q: must be a number", t.names[i], row[i])
		}
		t.values = append(t.values, value)
	}
	if t.client >= 0 && t.like == nil { // the owners of test rows do not matter
		t.assignOwner(strings.TrimSpace(row[t.client]))
	}
	t.labels = append(t.labels, strings.Clone(strings.TrimSpace(row[t.label])))
	return nil
}

// parseNumber reads a finite number, or True and False, which pandas writes.
func (t *firstTable) parseNumber(field string) (float32, error) {
	field = strings.TrimSpace(field)
	switch field {
	case "True":
		return 1, nil
	case "False":
		return 0, nil
	}
	if t.comma == ';' { // separates the columns where numbers have a decimal comma
		field = strings.Replace(field, ",", ".", 1)
	}
	value, err := strconv.ParseFloat(field, 32)
	if err == nil && (math.IsNaN(value) || math.IsInf(value, 0)) {
		err = strconv.ErrRange
	}
	return float32(value), err
}

// parseLabels returns labels that are all numbers.
func parseLabels(labels []string) ([]float64, bool) {
	all := make([]float64, len(labels))
	for i, label := range labels {
		value, err := strconv.ParseFloat(label, 64)
		if err != nil || math.IsNaN(value) || math.IsInf(value, 0) {
			return nil, false
		}
		all[i] = value
	}
	return all, true
}

// standardiseColumns gives every column mean 0 and variance 1 over the training rows. A column of equal
// values becomes 0. Mean and scale are the same on every machine.
func standardiseColumns(columns int, train, test []float32) (mean, scale []float64) {
	if columns == 0 || len(train) == 0 {
		return nil, nil
	}
	mean, scale = make([]float64, columns), make([]float64, columns)
	for i, v := range train {
		mean[i%columns] += float64(v)
	}
	n := float64(len(train) / columns)
	for j := range mean {
		mean[j] /= n
	}
	for i, v := range train {
		d := float64(v) - mean[i%columns]
		scale[i%columns] += float64(d * d)
	}
	for j, squares := range scale {
		deviation := math.Sqrt(squares / n)
		if scale[j] = 0; deviation > 1e-7*math.Abs(mean[j]) { // else rounding
			scale[j] = 1 / deviation
		}
	}
	for _, values := range [][]float32{train, test} {
		for i, v := range values {
			values[i] = float32((float64(v) - mean[i%columns]) * scale[i%columns])
		}
	}
	return mean, scale
}
