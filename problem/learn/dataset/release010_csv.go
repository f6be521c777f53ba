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

// readLegacyCSV reads a table as release 0.1.0 did. Runs started by that release depend on every
// bit of the result, so the behaviour of this file must not change.
func readLegacyCSV(path string) (*Set, error) {
	var train legacyTable
	test := legacyTable{trainTable: &train}
	if err := readLegacyText(path, train.decode); err != nil {
		return nil, err
	}
	set := &Set{Unit: "rows", Features: len(train.featureColumns)}
	testPath, hasTest := testFilePath(path), false
	if testPath != path {
		err := readLegacyText(testPath, test.decode)
		if hasTest = !errors.Is(err, fs.ErrNotExist); hasTest && err != nil {
			return nil, err
		}
	}
	var trainClasses, testClasses []uint16
	var err error
	preprocessing := &set.Preprocessing
	trainNumbers, numeric := parseLabels(train.labels)
	testNumbers, testNumeric := parseLabels(test.labels)
	if numeric && testNumeric {
		trainClasses, testClasses, preprocessing.Classes, err = encodeLabels(
			fileLabels[float64]{path, trainNumbers}, fileLabels[float64]{testPath, testNumbers})
	} else {
		trainClasses, testClasses, preprocessing.Classes, err = encodeLabels(
			fileLabels[string]{path, train.labels}, fileLabels[string]{testPath, test.labels})
	}
	if err != nil {
		return nil, fmt.Errorf("%w (column %s; to use another column as the label, name it label)", err, train.columnNames[train.labelColumn])
	}
	set.Classes = len(preprocessing.Classes)
	if train.columnNames != nil { // nil if the file is empty
		set.Column = train.columnNames[train.labelColumn]
	}
	for _, i := range train.featureColumns {
		preprocessing.Columns = append(preprocessing.Columns, train.columnNames[i])
	}
	preprocessing.Mean, preprocessing.Scale = standardiseColumns(set.Features, train.values, test.values)
	set.Owners = train.owners
	set.Train = &denseSamples{train.values, set.Features, trainClasses, nil}
	if hasTest {
		set.Test = &denseSamples{test.values, set.Features, testClasses, nil}
	}
	return set, nil
}

// legacyTable is the content of a CSV file, as release 0.1.0 parsed it.
type legacyTable struct {
	separator      rune
	columnNames    []string     // column names, or numbers from 1 if the file has no header
	featureColumns []int        // indices of the feature columns
	labelColumn    int          // index of the label column
	clientColumn   int          // index of the client column; -1 if there is none
	trainTable     *legacyTable // for a test table, the training table whose columns it must match; else nil
	values         []float32
	labels         []string
	owners         []Owner
	ownerIndex     map[string]int // index into owners
}

// decode reads a table row by row.
func (t *legacyTable) decode(r io.Reader) error {
	text := bufio.NewReaderSize(r, 1<<16)
	start, err := text.Peek(1 << 16)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	t.separator = findSeparator(start)
	lines := csv.NewReader(text)
	lines.Comma, lines.ReuseRecord = t.separator, true
	for {
		row, err := lines.Read()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case errors.Is(err, csv.ErrFieldCount):
			line, _ := lines.FieldPos(0)
			return fmt.Errorf("line %d: has %d columns: must be %d, as in the first line", line, len(row), len(t.columnNames))
		case err != nil:
			return err
		}
		if t.columnNames == nil {
			named := t.readHeader(row)
			if err := t.matchColumns(); err != nil {
				return err
			}
			if named {
				continue
			}
		}
		if len(t.featureColumns) == 0 {
			return errors.New("has one column: must have several, separated by commas, semicolons or tabs")
		}
		if len(t.values) > maxDenseValues {
			return fmt.Errorf("the table is too large: it has more than %d values", maxDenseValues)
		}
		if err := t.addRow(row); err != nil {
			line, _ := lines.FieldPos(0)
			return fmt.Errorf("line %d, %w", line, err)
		}
	}
}

// findSeparator returns the most frequent of comma, semicolon and tab in the first line.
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

// readHeader reads the column names from the first line. It returns false if that line is a data
// row and not a header.
func (t *legacyTable) readHeader(first []string) (named bool) {
	find := func(name string) int {
		return slices.IndexFunc(first, func(s string) bool { return strings.EqualFold(strings.TrimSpace(s), name) })
	}
	t.labelColumn, t.clientColumn, t.ownerIndex = len(first)-1, find("client"), map[string]int{}
	if t.labelColumn == t.clientColumn && t.labelColumn > 0 {
		t.labelColumn--
	}
	for _, name := range []string{"target", "class", "label"} { // later names take precedence
		if i := find(name); i >= 0 {
			t.labelColumn, named = i, true
		}
	}
	for i, field := range first {
		if _, err := t.parseNumber(field); i != t.labelColumn && err != nil {
			named = true
		}
	}
	for i, name := range first {
		if !named {
			name = strconv.Itoa(i + 1)
		}
		t.columnNames = append(t.columnNames, strings.Clone(strings.TrimSpace(name)))
		// pandas writes row numbers in an unnamed first column.
		if i != t.labelColumn && i != t.clientColumn && (i > 0 || name != "") {
			t.featureColumns = append(t.featureColumns, i)
		}
	}
	return named
}

// matchColumns selects a test table's columns by the names and order of the training table.
func (t *legacyTable) matchColumns() error {
	if t.trainTable == nil || slices.Equal(t.columnNames, t.trainTable.columnNames) {
		return nil
	}
	find := func(column int) (at int, err error) {
		if at = slices.Index(t.columnNames, t.trainTable.columnNames[column]); at < 0 {
			err = fmt.Errorf("has no column %s: must have the same columns as the training table", t.trainTable.columnNames[column])
		}
		return at, err
	}
	var err error
	if t.labelColumn, err = find(t.trainTable.labelColumn); err != nil {
		return err
	}
	t.featureColumns = slices.Clone(t.trainTable.featureColumns)
	for i, column := range t.featureColumns {
		if t.featureColumns[i], err = find(column); err != nil {
			return err
		}
	}
	return nil
}

// assignRowToClient assigns the next row to the named owner. An empty name leaves the row
// unassigned.
func (t *legacyTable) assignRowToClient(name string) {
	if name == "" {
		return
	}
	i, known := t.ownerIndex[name]
	if !known {
		i, name = len(t.owners), strings.Clone(name)
		t.owners = append(t.owners, Owner{Name: name})
		t.ownerIndex[name] = i
	}
	t.owners[i].Samples = append(t.owners[i].Samples, int32(len(t.labels)))
}

// addRow appends a row.
func (t *legacyTable) addRow(row []string) error {
	for _, i := range t.featureColumns {
		value, err := t.parseNumber(row[i])
		if err != nil {
			return fmt.Errorf("column %s: %.20q: must be a number", t.columnNames[i], row[i])
		}
		t.values = append(t.values, value)
	}
	if t.clientColumn >= 0 && t.trainTable == nil { // the owners of test rows do not matter
		t.assignRowToClient(strings.TrimSpace(row[t.clientColumn]))
	}
	t.labels = append(t.labels, strings.Clone(strings.TrimSpace(row[t.labelColumn])))
	return nil
}

// parseNumber reads a finite number, or True and False, which pandas writes.
func (t *legacyTable) parseNumber(field string) (float32, error) {
	field = strings.TrimSpace(field)
	switch field {
	case "True":
		return 1, nil
	case "False":
		return 0, nil
	}
	if t.separator == ';' { // semicolon-separated files use a decimal comma
		field = strings.Replace(field, ",", ".", 1)
	}
	value, err := strconv.ParseFloat(field, 32)
	if err == nil && (math.IsNaN(value) || math.IsInf(value, 0)) {
		err = strconv.ErrRange
	}
	return float32(value), err
}

// parseLabels parses the labels as numbers, and reports whether all are finite numbers.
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

// standardiseColumns gives every column mean 0 and variance 1 over the training rows. A constant
// column becomes 0. Mean and scale are the same on every machine.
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
		if scale[j] = 0; deviation > 1e-7*math.Abs(mean[j]) { // a smaller deviation is rounding noise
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
