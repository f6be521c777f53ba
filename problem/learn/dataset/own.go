package dataset

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"weir/problem"
)

// siteTablePrefix marks the name of a table that each site has in its own data folder:
// own:train.csv.
const siteTablePrefix = "own:"

// MinDisclosedRows is the minimum number of rows behind every class, category and statistic that a
// site discloses.
const MinDisclosedRows = 10

// ErrNeedsSites is returned where own tables would be opened on a single machine.
var ErrNeedsSites = errors.New("own: names a table at each site, so it needs weir submit to sites, or a weir worker at each; " +
	"to try the config on one machine, list the tables as csv:A, csv:B and set problem.partition.kind: natural")

// Own returns the path of the table within each site's data folder, and whether n names one.
func (n Name) Own() (path string, isOwn bool) { return strings.CutPrefix(string(n), siteTablePrefix) }

// OwnTable is a site's own table, read but not yet encoded.
type OwnTable struct {
	frame   *dataFrame
	name    string
	columns map[string]int // the columns that can be inputs, by lower-case name
	labels  *labelEncoding // nil for regression
	targets []float64      // of the training rows, for regression
}

// ReadOwn reads the table at path within the first of the site's data folders that has it. No link may
// lead out of those folders.
func ReadOwn(path string, opt Options) (*OwnTable, error) {
	path = strings.TrimSuffix(path, ".gz")
	folders := append([]string{opt.Folder}, opt.OtherFolders...)
	i := slices.IndexFunc(folders, func(folder string) bool { return exists(filepath.Join(folder, path)) })
	full := filepath.Join(folders[max(i, 0)], path)
	format := detectTableFormat(full)
	for _, file := range Name(cmp.Or(format, "csv") + ":" + full).Files() {
		if err := CheckWithin(folders, file); err != nil && (file == full || exists(file)) {
			return nil, err
		}
	}
	files, err := CSV{format}.resolveTablePaths(full)
	if err != nil {
		return nil, err
	}
	f, err := readDataFrame(full, files, opt)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w; put the table into the site's datasets folder, or into the --data folder of weir worker", err)
	} else if err != nil {
		return nil, err
	}
	if totalRows(f.train) == 0 {
		return nil, fmt.Errorf("%s: has no rows", full)
	}
	t := &OwnTable{frame: f, name: path, columns: map[string]int{}}
	if err := f.chooseTask(); err != nil {
		return nil, err
	}
	if err := t.selectColumns(); err != nil {
		return nil, err
	}
	for _, p := range slices.Concat(f.train, f.test) {
		if err := f.dropIncompleteRows(p); err != nil {
			return nil, fmt.Errorf("%s: %w", p.path, err)
		}
	}
	if f.isRegression {
		t.targets, err = f.readTargets(f.train)
	} else {
		t.labels, err = newLabelEncoding(f.train[0].path, t.countCategories(f.labelColumn), nil)
	}
	if err != nil {
		return nil, fmt.Errorf("%w (column %s; set problem.label to use another column)", err, f.firstLayout.Names[f.labelColumn])
	}
	return t, nil
}

// selectColumns finds the columns that can be inputs. A column that is constant or empty at this
// site stays, if the options can encode it, because it may be informative at other sites.
func (t *OwnTable) selectColumns() error {
	f, set := t.frame, new(Set)
	if err := f.selectFeatures(set); err != nil {
		return err
	}
	for i, c := range set.Columns {
		isFeature := slices.ContainsFunc(f.features, func(feature featureColumn) bool { return feature.column == i })
		isConstant := c.constantCategory != "" && f.Categories == Columns
		isEmpty := c.isEmpty && f.Missing == Mean
		lacksColumn := slices.ContainsFunc(f.test, func(p *tableFile) bool { return p.columnIndex[i] < 0 })
		if !isFeature && (!isConstant && !isEmpty || lacksColumn) {
			continue
		}
		if _, twice := t.columns[strings.ToLower(c.Name)]; twice {
			return fmt.Errorf("%s: has several columns named %q: sites match their columns by name", f.train[0].path, c.Name)
		}
		t.columns[strings.ToLower(c.Name)] = i
	}
	return nil
}

// forEachValue calls visit with a column's values in the training rows, except missing ones.
func (t *OwnTable) forEachValue(column int, visit func(p *tableFile, v float64)) {
	for _, p := range t.frame.train {
		p.forEachRow(func(row []float64) {
			if v := row[p.columnIndex[column]]; !math.IsNaN(v) {
				visit(p, v)
			}
		})
	}
}

// countCategories counts the training rows by their value in a text column.
func (t *OwnTable) countCategories(column int) labelCounts {
	counts := labelCounts{}
	t.forEachValue(column, func(p *tableFile, v float64) { counts[p.column(column).Words[int(v)]]++ })
	return counts
}

// countClasses counts the training rows by class, with variant spellings merged.
func (t *OwnTable) countClasses() labelCounts {
	counts := labelCounts{}
	if t.labels == nil {
		return counts
	}
	for label, n := range t.countCategories(t.frame.labelColumn) {
		counts[t.labels.names[t.labels.classIndex[label]]] += n
	}
	return counts
}

// Summarise returns what the site discloses. A table with fewer than minRows rows discloses only
// the names of its columns.
func (t *OwnTable) Summarise(minRows int) *problem.TableSummary {
	f, classes := t.frame, t.countClasses()
	rows, minCount := len(t.targets), MinDisclosedRows
	for _, n := range classes {
		rows += n
	}
	if rows < minRows {
		minCount = math.MaxInt
	}
	s := &problem.TableSummary{
		Label: f.firstLayout.Names[f.labelColumn], Classes: frequentCategories(classes, minCount), HasTest: totalRows(f.test) > 0,
	}
	if f.isRegression {
		s.Target = summariseTargets(s.Label, t.targets, minCount)
	}
	for _, i := range slices.Sorted(maps.Values(t.columns)) {
		c := problem.ColumnSummary{Name: f.firstLayout.Names[i], Text: f.train[0].column(i).Text}
		t.forEachValue(i, func(*tableFile, float64) { c.Rows++ })
		switch {
		case c.Rows < minCount:
			c.Rows = 0
		case c.Text:
			c.Categories = frequentCategories(t.countCategories(i), minCount)
		default:
			t.forEachValue(i, func(_ *tableFile, v float64) { c.Mean += v })
			c.Mean /= float64(c.Rows)
			t.forEachValue(i, func(_ *tableFile, v float64) { c.Squares += float64((v - c.Mean) * (v - c.Mean)) })
		}
		s.Columns = append(s.Columns, c)
	}
	return s
}

// frequentCategories lists the words that occur at least minCount times, sorted.
func frequentCategories(counts labelCounts, minCount int) (all []problem.ClassCount) {
	for _, word := range slices.Sorted(maps.Keys(counts)) {
		if counts[word] >= minCount {
			all = append(all, problem.ClassCount{Name: word, Rows: counts[word]})
		}
	}
	return all
}

// Encode converts the table by the run's schema. Rows whose label is not a class of the schema are
// left out, and unknownTestRows counts those of the test table.
func (t *OwnTable) Encode(schema *problem.Schema) (set *Set, unknownTestRows int, err error) {
	f := t.frame
	set = &Set{
		Name: t.name, Unit: "rows", Column: schema.Label, Features: len(schema.Inputs), Classes: len(schema.Classes),
		Preprocessing: schema.Preprocessing(), Notes: slices.Clone(f.notes),
	}
	if schema.Target != nil {
		set.Classes = numStrata // unused: a site's rows are not partitioned
	}
	if set.Features == 0 || set.Classes < 2 || set.Classes > maxClasses ||
		totalRows(f.train)+totalRows(f.test) > maxDenseValues/set.Features {
		return nil, 0, fmt.Errorf("%s: cannot be encoded with the run's %d inputs and %d classes", t.name, set.Features, set.Classes)
	}
	if err := t.checkSchema(schema, set.Preprocessing.Classes); err != nil {
		return nil, 0, fmt.Errorf("%s: %w", t.name, err)
	}
	train, unknown := t.encodeRows(f.train, schema, set.Preprocessing.Classes)
	test, unknownTestRows := t.encodeRows(f.test, schema, set.Preprocessing.Classes)
	if schema.Target != nil {
		if err := errors.Join(f.setTargets(train, f.train, schema.Target), f.setTargets(test, f.test, schema.Target)); err != nil {
			return nil, 0, err
		}
	}
	if train.Len() == 0 {
		return nil, 0, fmt.Errorf("%s: its labels have nothing in common with the run's classes: %s", t.name,
			joinTruncated(set.Preprocessing.Classes))
	}
	if set.Train = train; unknown > 0 {
		set.Notes = append(set.Notes, fmt.Sprintf("left out %d rows, because no site had %d rows of their class when the run began",
			unknown, MinDisclosedRows))
	}
	if test.Len() > 0 {
		set.Test = test
	}
	return set, unknownTestRows, nil
}

// checkSchema returns an error if the table does not match a schema that other sites agreed on
// before this site joined. The error names only what a summary would disclose.
func (t *OwnTable) checkSchema(schema *problem.Schema, classes []string) error {
	f := t.frame
	if own := f.firstLayout.Names[f.labelColumn]; !strings.EqualFold(own, schema.Label) {
		return fmt.Errorf("its label column is %s, but the run's is %s: set problem.label", own, schema.Label)
	}
	for _, in := range schema.Inputs {
		i, has := t.columns[strings.ToLower(in.Column)]
		if !has {
			return fmt.Errorf("has no usable column %s, which the run's model takes as an input", in.Column)
		}
		for _, p := range slices.Concat(f.train, f.test) {
			if c := p.column(i); c.Missing < p.Rows && c.Text != (in.Category != "") {
				return fmt.Errorf("its column %s has %s, but the other sites have %s",
					in.Column, columnTypeName(c.Text), columnTypeName(!c.Text))
			}
		}
	}
	if schema.Target != nil {
		return nil
	} else if f.isRegression {
		return fmt.Errorf("its labels look like measurements, but the run's are classes: %s", joinTruncated(classes))
	}
	var unknown []string
	for _, class := range frequentCategories(t.countClasses(), MinDisclosedRows) {
		if findClass(classes, class.Name) < 0 {
			unknown = append(unknown, class.Name)
		}
	}
	if unknown != nil {
		return fmt.Errorf("has the labels %s, but the run's classes are %s: use the same labels, or start a run that waits for this site",
			joinTruncated(unknown), joinTruncated(classes))
	}
	return nil
}

// encodeRows encodes the rows of tables, and counts those whose label is not one of classes. A
// missing value becomes 0, the mean of all sites.
func (t *OwnTable) encodeRows(tables []*tableFile, schema *problem.Schema, classes []string) (all *denseSamples, unknown int) {
	all = &denseSamples{numFeatures: len(schema.Inputs)}
	for _, p := range tables {
		var classOf []int // by the code of the label
		for _, label := range p.column(t.frame.labelColumn).Words {
			if schema.Target != nil {
				classOf = append(classOf, 0)
				continue
			}
			if local, known := t.labels.classIndex[label]; known {
				label = t.labels.names[local]
			}
			classOf = append(classOf, findClass(classes, label))
		}
		columns, codes := make([]int, len(schema.Inputs)), make([]int, len(schema.Inputs))
		for j, in := range schema.Inputs {
			columns[j] = p.columnIndex[t.columns[strings.ToLower(in.Column)]]
			codes[j] = slices.Index(p.Columns[columns[j]].Words, in.Category)
		}
		p.forEachRow(func(row []float64) {
			class := classOf[int(row[p.columnIndex[t.frame.labelColumn]])]
			if class < 0 {
				unknown++
				return
			}
			all.labels = append(all.labels, uint16(class))
			for j, in := range schema.Inputs {
				all.values = append(all.values, encodeValue(row[columns[j]], &in, codes[j]))
			}
		})
	}
	return all, unknown
}

// encodeValue returns a model input, given the cell v and the code of the input's category.
func encodeValue(v float64, in *problem.Input, category int) float32 {
	switch {
	case math.IsNaN(v):
		return 0
	case in.Category == "":
	case int(v) == category:
		v = 1
	default:
		v = 0
	}
	return float32((v - in.Mean) * in.Scale)
}
