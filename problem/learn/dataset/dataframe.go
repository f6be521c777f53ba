package dataset

import (
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"weir/problem"
	"weir/problem/learn/dataset/table"
)

// The ways to handle missing values and categorical columns.
const (
	Refuse  = "refuse"  // report an error
	Drop    = "drop"    // drop the incomplete row, or the categorical column
	Mean    = "mean"    // impute a missing value with the mean of its column
	Columns = "columns" // one-hot encode a categorical column
)

// dataFrame builds a data set from one or more tables. The first table sets the columns' roles.
type dataFrame struct {
	Options
	root             string   // the path that names the tables
	partitionColumns []string // the columns that come from the names of folders
	train, test      []*tableFile
	firstLayout      *table.Layout
	labelColumn      int // column indices refer to the first table
	clientColumn     int // -1 if there is none
	isExcluded       []bool
	isRegression     bool
	features         []featureColumn
	numFeatures      int      // features of a sample
	notes            []string // notes for the user on what was guessed or dropped
}

// tableFile is one table of a dataFrame.
type tableFile struct {
	*table.Table
	path          string
	columnIndex   []int // index in this table of each column of the first table; -1 if missing
	isRowDropped  []bool
	categoryCodes [][]int // per categorical feature: maps this table's word codes to the frame's category indices
}

// featureColumn is a column used as model input: numeric, or categorical and one-hot encoded.
type featureColumn struct {
	column            int // column index in the first table
	firstFeatureIndex int // index of the column's first feature in a sample
	categories        []string
	isEmpty           bool
	constantCategory  string // the only category of a column that is dropped for that reason
}

// buildSet converts the tables to a data set.
func (f *dataFrame) buildSet() (*Set, error) {
	if totalRows(f.train) == 0 {
		return &Set{Train: &denseSamples{}}, nil
	}
	set := &Set{Unit: "rows", Column: f.firstLayout.Names[f.labelColumn]}
	if err := f.chooseTask(); err != nil {
		return nil, err
	}
	if err := f.selectFeatures(set); err != nil {
		return nil, err
	}
	for _, p := range slices.Concat(f.train, f.test) {
		if err := f.dropIncompleteRows(p); err != nil {
			return nil, fmt.Errorf("%s: %w", p.path, err)
		}
	}
	train, test := &denseSamples{numFeatures: f.numFeatures}, &denseSamples{numFeatures: f.numFeatures}
	var err error
	if f.isRegression {
		err = f.encodeTargets(set, train, test)
	} else {
		train.labels, test.labels, err = f.encodeClasses(&set.Preprocessing)
		set.Classes = len(set.Preprocessing.Classes)
	}
	if err != nil {
		return nil, fmt.Errorf("%w (column %s; set problem.label to use another column)", err, set.Column)
	}
	set.Features, set.Owners = f.numFeatures, f.groupRowsByClient()
	if n := train.Len() + test.Len(); f.numFeatures > 0 && n > maxDenseValues/f.numFeatures {
		return nil, fmt.Errorf("%s: the table is too large: %d rows of %d features", f.train[0].path, n, f.numFeatures)
	}
	s := f.fitStandardiser(&set.Preprocessing)
	train.values = s.standardisedValues(f.train, train.Len())
	set.Train, set.Notes, set.Guesses = train, f.notes, f.listGuesses(set)
	if len(f.test) > 0 {
		test.values, set.Test = s.standardisedValues(f.test, test.Len()), test
		set.TestWarnings = f.listUnknownTestCategories()
		if warning := trainTestOverlapWarning(train, test); warning != "" {
			set.Notes = append(set.Notes, warning)
		}
	}
	return set, nil
}

// totalRows returns the number of rows in the tables, including dropped rows.
func totalRows(tables []*tableFile) (n int) {
	for _, p := range tables {
		n += p.Rows
	}
	return n
}

// column returns this table's counterpart of a column of the first table.
func (p *tableFile) column(column int) *table.Column { return &p.Columns[p.columnIndex[column]] }

// selectFeatures decides which columns are features.
func (f *dataFrame) selectFeatures(set *Set) error {
	var dropped []string
	var encodeLabel []int
	if !f.Unchecked {
		encodeLabel = f.findLabelLeakingColumns()
	}
	for i, name := range f.firstLayout.Names {
		info := Column{Name: name, Use: "number", First: f.previewValues(i)}
		switch {
		case i == f.labelColumn && f.isRegression:
			info.Use = "regression target"
		case i == f.labelColumn:
			info.Use = "class"
		case i == f.clientColumn:
			info.Use = ClientUse
		case f.isExcluded[i]:
			info.Use = "left out: problem.exclude"
		default:
			next := featureColumn{column: i, firstFeatureIndex: f.numFeatures}
			why, err := f.collectCategories(&next)
			if err != nil {
				return err
			}
			if slices.Contains(encodeLabel, i) {
				why = "one-hot with the label"
			}
			if why != "" {
				info.Use, info.constantCategory, info.isEmpty = "left out: "+why, next.constantCategory, next.isEmpty
				dropped = append(dropped, fmt.Sprintf("%s (%s)", columnDisplayName(name, i), why))
				break
			}
			if f.numFeatures += max(1, len(next.categories)); next.categories != nil {
				info.Use, info.isOneHot = fmt.Sprintf("%d columns: %s", len(next.categories), joinTruncated(next.categories)), true
			}
			if a, b := findSpellingVariants(next.categories); a != "" && !f.Unchecked {
				f.notes = append(f.notes, fmt.Sprintf("column %s has %.20q and %.20q as separate categories", name, a, b))
			}
			f.addFeature(next, &set.Preprocessing)
		}
		set.Columns = append(set.Columns, info)
	}
	if len(dropped) > 0 {
		f.notes = append(f.notes, "left out "+joinTruncated(dropped))
	}
	return nil
}

// columnDisplayName returns a column's name, or its number if it has no name.
func columnDisplayName(name string, column int) string {
	if name == "" {
		return fmt.Sprint("column ", column+1)
	}
	return name
}

// addFeature adds a feature column, and maps each table's word codes to its categories.
func (f *dataFrame) addFeature(c featureColumn, preprocessing *problem.Preprocessing) {
	f.features = append(f.features, c)
	name := f.firstLayout.Names[c.column]
	if c.categories == nil {
		preprocessing.Columns = append(preprocessing.Columns, name)
	}
	for _, word := range c.categories { // the naming scheme of pandas.get_dummies
		preprocessing.Columns = append(preprocessing.Columns, name+"_"+word)
	}
	for _, p := range slices.Concat(f.train, f.test) {
		var codes []int
		if c.categories != nil && p.columnIndex[c.column] >= 0 {
			for _, word := range p.column(c.column).Words {
				codes = append(codes, slices.Index(c.categories, word))
			}
		}
		p.categoryCodes = append(p.categoryCodes, codes)
	}
}

// collectCategories collects a column's categories. It returns the reason to drop the column, or
// "".
func (f *dataFrame) collectCategories(c *featureColumn) (dropReason string, err error) {
	rows, missing, text, many := 0, 0, false, false
	name := f.firstLayout.Names[c.column]
	for _, p := range f.train {
		if p.columnIndex[c.column] < 0 {
			return "", fmt.Errorf("%s: has no column %s: must have the columns of %s", p.path, name, filepath.Base(f.train[0].path))
		}
		own := p.column(c.column)
		rows, missing, text, many = rows+p.Rows, missing+own.Missing, text || own.Text, many || own.Many
		c.categories = append(c.categories, own.Words...)
	}
	slices.Sort(c.categories)
	c.categories = slices.Compact(c.categories)
	switch {
	case c.column == 0 && name == "" && f.firstLayout.Named || f.isRowIDColumn(c.column):
		return "row numbers", nil
	case missing == rows:
		c.isEmpty = true
		return "empty", nil
	case text && len(c.categories) == 1 && missing == 0 && rows > 2:
		c.constantCategory = c.categories[0]
		return "always " + c.constantCategory, nil
	case text && f.Categories != Columns && slices.Contains(f.partitionColumns, name):
		return "names of folders", nil
	case f.isUnaskedPartitionColumn(name):
		return "names of folders; to use them, name the table's folder in place of a pattern", nil
	case text && f.Categories == Drop:
		return "words", nil
	case text && f.Categories == Columns && (many || len(c.categories) > max(maxLabelsAlwaysClasses, rows/20)):
		return fmt.Sprintf("%d words", len(c.categories)), nil
	}
	for _, p := range slices.Concat(f.train, f.test) {
		if p.columnIndex[c.column] < 0 {
			return "", &disclosableError{
				fmt.Errorf("%s: has no column %s: must have the same columns as the training table", p.path, name),
				"its test table has no column " + name,
			}
		}
		own := p.column(c.column)
		if odd := own.Odd; odd.Line > 0 && (!own.Text || f.Categories != Columns) || own.Text != text {
			why := "must be a number, as in other rows"
			if own.Text {
				why = "must be a number; set problem.categories: columns (one-hot encode text columns) or drop (ignore them); " +
					"problem.label selects the label column, problem.clients the client column, problem.exclude columns to leave out"
			}
			err := newCellError(odd.Line, columnDisplayName(name, c.column), fmt.Sprintf("%.20q", odd.Text), why)
			return "", fmt.Errorf("%s: %w", p.path, err)
		}
	}
	return "", nil
}

// previewValues returns the first values of a column, for display.
func (f *dataFrame) previewValues(column int) (values []string) {
	for _, row := range f.firstLayout.First[:min(3, len(f.firstLayout.First))] {
		values = append(values, table.Trim(row[column]))
	}
	return values
}

// dropIncompleteRows applies the Missing option to a table. Refuse reports the first missing value,
// Drop drops all incomplete rows, and Mean drops only the rows without a label.
func (f *dataFrame) dropIncompleteRows(p *tableFile) error {
	needed := []int{f.labelColumn}
	for _, c := range f.features {
		needed = append(needed, c.column)
	}
	gap, where := table.Example{}, 0
	for _, i := range needed {
		if c := p.column(i); c.Missing > 0 && (gap.Line == 0 || c.Gap.Line < gap.Line) {
			gap, where = c.Gap, i
		}
	}
	if gap.Line == 0 {
		return nil
	}
	if f.Missing == "" || f.Missing == Refuse {
		what, advice := "value", "drop (skip such rows) or mean (impute the column mean)"
		if where == f.labelColumn {
			what, advice = "label", "drop (skip such rows)"
		}
		why := fmt.Sprintf("missing %s; set problem.missing: %s", what, advice)
		return newCellError(gap.Line, f.firstLayout.Names[where], fmt.Sprintf("%q", gap.Text), why)
	}
	if f.Missing == Mean {
		needed = needed[:1]
	}
	p.isRowDropped = make([]bool, p.Rows)
	dropped := 0
	for i := range p.isRowDropped {
		row := p.Row(i)
		p.isRowDropped[i] = slices.ContainsFunc(needed, func(c int) bool { return math.IsNaN(row[p.columnIndex[c]]) })
		if p.isRowDropped[i] {
			dropped++
		}
	}
	if dropped > 0 {
		f.notes = append(f.notes, fmt.Sprintf("left out %d of %d rows of %s, with missing values", dropped, p.Rows, filepath.Base(p.path)))
	}
	if dropped == p.Rows {
		return newDisclosableError("every row has a missing value, so none is left")
	}
	return nil
}

// forEachRow calls visit with each row that was not dropped.
func (p *tableFile) forEachRow(visit func(row []float64)) {
	for i := range p.Rows {
		if p.isRowDropped == nil || !p.isRowDropped[i] {
			visit(p.Row(i))
		}
	}
}

// encodeClasses returns the class index of every training and test sample.
func (f *dataFrame) encodeClasses(preprocessing *problem.Preprocessing) (trainClasses, testClasses []uint16, err error) {
	parts := [][]*tableFile{f.train, f.test}
	tallies := []labelCounts{{}, {}}
	for i, part := range parts {
		for _, p := range part {
			counts := make([]int, len(p.column(f.labelColumn).Words))
			p.forEachRow(func(row []float64) { counts[int(row[p.columnIndex[f.labelColumn]])]++ })
			for code, n := range counts {
				if n > 0 {
					tallies[i][p.column(f.labelColumn).Words[code]] += n
				}
			}
		}
	}
	all, err := newLabelEncoding(f.train[0].path, tallies[0], tallies[1])
	if err != nil {
		return nil, nil, err
	}
	preprocessing.Classes = all.names
	f.notes = append(f.notes, all.notes...)
	found := make([][]uint16, 2)
	for i, part := range parts {
		for _, p := range part {
			p.forEachRow(func(row []float64) {
				label := p.column(f.labelColumn).Words[int(row[p.columnIndex[f.labelColumn]])]
				class, known := all.classIndex[label]
				if !known {
					class = unknownClass
				}
				if !known && err == nil {
					err = fmt.Errorf("%s: sample %d has the label %s, which no training sample has", p.path, len(found[i])+1, label)
				}
				found[i] = append(found[i], uint16(class))
			})
		}
	}
	if hasOnlyUnknownClasses(found[1]) {
		return nil, nil, err
	}
	return found[0], found[1], nil
}

// groupRowsByClient groups the training rows by the client column or, without one, by file.
func (f *dataFrame) groupRowsByClient() []Owner {
	if f.clientColumn < 0 && len(f.train) == 1 {
		return nil
	}
	var owners []Owner
	ownerIndex := map[string]int{}
	sample := int32(0)
	for _, p := range f.train {
		file := strings.TrimSuffix(filepath.Base(p.path), filepath.Ext(p.path))
		if _, values := partitionOf(p.path, f.root); values != nil && !f.IgnoresDeclaredTypes { // the files of all partitions have one name
			file = strings.Join(values, "/")
		}
		p.forEachRow(func(row []float64) {
			name := file
			if f.clientColumn >= 0 {
				code := row[p.columnIndex[f.clientColumn]]
				if math.IsNaN(code) { // the row has no owner
					sample++
					return
				}
				name = p.column(f.clientColumn).Words[int(code)]
			}
			i, known := ownerIndex[name]
			if !known {
				i = len(owners)
				ownerIndex[name], owners = i, append(owners, Owner{Name: name})
			}
			owners[i].Samples = append(owners[i].Samples, sample)
			sample++
		})
	}
	return owners
}
