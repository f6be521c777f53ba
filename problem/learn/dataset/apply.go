package dataset

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"weir/internal/words"
	"weir/problem"
	"weir/problem/learn/dataset/table"
)

// Rows is a table that a trained model is applied to, encoded as the model's own training rows were.
type Rows struct {
	Inputs    [][]float32 // by row; nil for a row that problem.missing: drop leaves out
	Kept      [][]string  // the cells of the requested columns, by column and row; nil for a column that the table lacks
	Notes     []string
	keptIndex []int
	table     *table.Table
	meanRow   []float32 // the inputs of a row without any value; nil unless problem.missing imputes them
}

// modelInput says where a table has one input of a model.
type modelInput struct {
	column   int
	category string // empty for a number
}

// ReadRows reads the table at path for a model with the given preprocessing. Columns are matched by
// name, and those that the model does not take are ignored. The columns named in keep are returned as text.
func ReadRows(path string, model *problem.Preprocessing, keep []string, opt Options) (*Rows, error) {
	n := len(model.Columns)
	if n == 0 || len(model.Mean) != n || len(model.Scale) != n {
		return nil, errors.New("the model was not trained on a table, or its file lacks the columns and their scaling")
	}
	path = strings.TrimSuffix(path, ".gz")
	r := new(Rows)
	var inputs []modelInput
	source := func(read func(io.Reader) error) error {
		_, err := readText(path, read)
		return err
	}
	var err error
	frame := &dataFrame{Options: Options{Sheet: opt.Sheet}, root: path}
	r.table, err = frame.parseTable(path, source, func(l *table.Layout) (texts []int, err error) {
		if inputs, err = findModelInputs(l.Names, model); err == nil {
			texts, err = r.findKeptColumns(l.Names, keep, inputs)
			l.Verbatim = slices.DeleteFunc(slices.Clone(r.keptIndex), func(column int) bool { return column < 0 })
		}
		for _, in := range inputs {
			if in.category != "" {
				texts = append(texts, in.column)
			}
		}
		return texts, err
	})
	if err == nil {
		err = r.encodeInputs(inputs, model, opt.Missing)
	}
	if err != nil && !strings.Contains(err.Error(), path) {
		err = fmt.Errorf("%s: %w", path, err)
	}
	return r, err
}

// findKeptColumns locates the columns to keep, and returns those that the table has.
func (r *Rows) findKeptColumns(names, keep []string, inputs []modelInput) (found []int, err error) {
	r.keptIndex = make([]int, len(keep))
	for i, name := range keep {
		if r.keptIndex[i], err = findColumnIndex(names, name); err != nil {
			return nil, err
		}
		if r.keptIndex[i] >= 0 && !slices.Contains(inputs, modelInput{column: r.keptIndex[i]}) { // a numeric input stays a number
			found = append(found, r.keptIndex[i])
		}
	}
	return found, nil
}

// findModelInputs matches the model's inputs to a table's columns. A one-hot input is named
// COLUMN_CATEGORY, and either part may contain an underscore.
func findModelInputs(names []string, model *problem.Preprocessing) ([]modelInput, error) {
	inputs := make([]modelInput, len(model.Columns))
	var missing []string
	for i, name := range model.Columns {
		column, err := findColumnIndex(names, name)
		inputs[i].column = column
		for cut := len(name) - 2; cut > 0 && err == nil && inputs[i].column < 0 && mayBeOneHot(model, i); cut-- {
			if name[cut] == '_' && !slices.Contains(model.Columns, name[:cut]) {
				column, err = findColumnIndex(names, name[:cut])
				inputs[i] = modelInput{column, name[cut+1:]}
			}
		}
		if err != nil {
			return nil, err
		}
		if inputs[i].column < 0 {
			missing = append(missing, guessSourceColumn(model, i))
		}
	}
	if missing = slices.Compact(missing); missing != nil {
		return nil, fmt.Errorf("lacks columns that the model needs: %s (it has %s)", joinTruncated(missing), joinTruncated(names))
	}
	return inputs, nil
}

// mayBeOneHot reports whether an input has the mean and the variance of values that are 0 or 1.
func mayBeOneHot(model *problem.Preprocessing, input int) bool {
	mean, scale := model.Mean[input], model.Scale[input]
	return mean >= 0 && mean <= 1 && (scale == 0 || math.Abs(mean*(1-mean)*scale*scale-1) < 1e-3)
}

// guessSourceColumn returns the name of the column that an input comes from: for a one-hot input, the
// part before an underscore that it shares with its neighbour.
func guessSourceColumn(model *problem.Preprocessing, input int) string {
	name := model.Columns[input]
	for cut := len(name) - 2; cut > 0 && mayBeOneHot(model, input); cut-- {
		for _, other := range []int{input - 1, input + 1} {
			if name[cut] == '_' && other >= 0 && other < len(model.Columns) && strings.HasPrefix(model.Columns[other], name[:cut+1]) {
				return name[:cut]
			}
		}
	}
	return name
}

// encodeInputs fills in the inputs and the kept cells.
func (r *Rows) encodeInputs(inputs []modelInput, model *problem.Preprocessing, missing string) error {
	t := r.table
	if t.Rows > maxDenseValues/len(inputs) {
		return fmt.Errorf("the table is too large: %d rows of %d features", t.Rows, len(inputs))
	}
	r.Notes = t.Notes
	codes := make([]int, len(inputs))
	for j, in := range inputs {
		if j == 0 || inputs[j-1].column != in.column {
			if err := r.checkColumn(in, inputs, missing); err != nil {
				return err
			}
		}
		codes[j] = slices.Index(t.Columns[in.column].Words, in.category)
	}
	r.Inputs = slices.Collect(slices.Chunk(make([]float32, t.Rows*len(inputs)), len(inputs)))
	for i, x := range r.Inputs {
		row := t.Row(i)
		for j, in := range inputs {
			x[j] = encodeValue(row[in.column], &problem.Input{Category: in.category, Mean: model.Mean[j], Scale: model.Scale[j]}, codes[j])
			if math.IsNaN(row[in.column]) && missing == Drop {
				r.Inputs[i] = nil
			}
		}
	}
	for j := 0; j < len(inputs) && missing == Mean; j++ {
		in := problem.Input{Category: inputs[j].category, Mean: model.Mean[j], Scale: model.Scale[j]}
		r.meanRow = append(r.meanRow, encodeValue(math.NaN(), &in, codes[j]))
	}
	for _, column := range r.keptIndex {
		r.Kept = append(r.Kept, r.formatCells(column))
	}
	return nil
}

// AlignWithFile makes the rows those of the file, one for one: it restores the rows without any value,
// which training skips, and the kept cells' own text. The table must have all kept columns.
func (r *Rows) AlignWithFile() {
	var inputs [][]float32
	kept, emptyRows := make([][]string, len(r.Kept)), 0
	for row := 0; row <= r.table.Rows; row++ {
		n := r.table.EmptyRows[row]
		inputs, emptyRows = append(inputs, slices.Repeat([][]float32{r.meanRow}, n)...), emptyRows+n
		for k := range kept {
			kept[k] = append(append(kept[k], make([]string, n)...), r.table.Cells[k][row:min(row+1, r.table.Rows)]...)
		}
		inputs = append(inputs, r.Inputs[row:min(row+1, r.table.Rows)]...)
	}
	if r.Inputs, r.Kept = inputs, kept; emptyRows > 0 && r.meanRow == nil {
		r.Notes = append(r.Notes, fmt.Sprintf("no prediction for %s without any value", words.Count(emptyRows, "row")))
	}
}

// checkColumn checks the cells of an input's column, and notes categories that the model does not know.
func (r *Rows) checkColumn(in modelInput, inputs []modelInput, missing string) error {
	c := &r.table.Columns[in.column]
	if in.category == "" && c.Odd.Line > 0 {
		return fmt.Errorf("line %d, column %s: %.20q: must be a number, as in the training rows", c.Odd.Line, c.Name, c.Odd.Text)
	}
	if c.Missing > 0 && missing != Drop && missing != Mean {
		return fmt.Errorf("line %d, column %s: %q: missing value; add --set problem.missing=mean to impute the training mean, or =drop",
			c.Gap.Line, c.Name, c.Gap.Text)
	}
	rowsByCode, unknown := map[float64]int{}, map[string]int{}
	for i := 0; i < r.table.Rows && c.Words != nil; i++ {
		if code := r.table.Row(i)[in.column]; !math.IsNaN(code) {
			rowsByCode[code]++
		}
	}
	for code, word := range c.Words {
		if !slices.Contains(inputs, modelInput{in.column, word}) {
			unknown[word] = rowsByCode[float64(code)]
		}
	}
	if len(unknown) > 0 {
		r.Notes = append(r.Notes, describeUnknownCategories(c.Name, unknown))
	}
	return nil
}

// formatCells returns the text of a column's cells, with "" for a missing value, or nil if column is -1.
func (r *Rows) formatCells(column int) []string {
	if column < 0 {
		return nil
	}
	cells := make([]string, r.table.Rows)
	for i := range cells {
		switch v := r.table.Row(i)[column]; {
		case math.IsNaN(v):
		case r.table.Columns[column].Text:
			cells[i] = r.table.Columns[column].Words[int(v)]
		default:
			cells[i] = fmt.Sprint(v)
		}
	}
	return cells
}

// ParseTargets returns the numbers in a kept column, with NaN for a missing value.
func (r *Rows) ParseTargets(kept int) ([]float64, error) {
	column := r.keptIndex[kept]
	numbers, _, err := r.table.ParseWords(column)
	if err != nil {
		return nil, fmt.Errorf("column %s must have numbers: %w", r.table.Names[column], err)
	}
	targets := make([]float64, r.table.Rows)
	for i := range targets {
		if targets[i] = r.table.Row(i)[column]; !math.IsNaN(targets[i]) && r.table.Columns[column].Text {
			targets[i] = numbers[int(targets[i])]
		}
	}
	return targets, nil
}

// FindClass returns the index of the class that a label spells, or -1.
func FindClass(classes []string, label string) int { return findClass(classes, label) }

// NewTableSet returns a data set of encoded rows with their classes or, for regression, their
// standardised targets. It may have no rows.
func NewTableSet(model *problem.Preprocessing, inputs [][]float32, classes []uint16, targets []float32) *Set {
	samples := &denseSamples{values: slices.Concat(inputs...), numFeatures: len(model.Columns), labels: classes, targets: targets}
	set := &Set{
		Unit: "rows", Features: len(model.Columns), Classes: len(model.Classes), Train: samples, Test: samples, Preprocessing: *model,
	}
	if model.Target != nil {
		set.Classes = numStrata
	}
	return set
}
