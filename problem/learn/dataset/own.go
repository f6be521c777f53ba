package dataset

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"weir/problem"
)

// siteTablePrefix marks the name of a table that each site has in its own data folder:
// own:train.csv.
const siteTablePrefix = "own:"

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

	rule          disclosureRule
	withholdsTest bool // the test table has too few people, and is not used
}

// ReadOwn reads the table at path within the first of the site's data folders that has it. No link may
// lead out of those folders. Its errors may leave the site: they quote no cell.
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
	if err != nil {
		return nil, discloseError(path, err)
	}
	t := &OwnTable{frame: f, name: path, columns: map[string]int{}}
	if err := t.prepareRows(); err != nil {
		return nil, discloseError(path, err)
	}
	return t, nil
}

// prepareRows chooses the task, the columns and the rows, and reads the labels.
func (t *OwnTable) prepareRows() (err error) {
	f := t.frame
	if totalRows(f.train) == 0 {
		return newDisclosableError("has no rows")
	}
	t.rule.minPeople = max(MinDisclosedRows, f.MinRows)
	if t.rule.personColumn, err = f.findPersonColumn(); err != nil {
		return err
	}
	if err := f.chooseTask(); err != nil {
		return err
	}
	if err := t.selectColumns(); err != nil {
		return err
	}
	for _, p := range slices.Concat(f.train, f.test) {
		if err := f.dropIncompleteRows(p); err != nil {
			return t.nameTestTable(p, err)
		}
	}
	if t.rule.personColumn >= 0 { // the worker's own limits on updates and metrics count only rows
		if !t.rule.permitsTables(f.train) {
			return newDisclosableError("has fewer than %d people (leaves.samples)", t.rule.minPeople)
		}
		if len(f.test) > 0 && !t.rule.permitsTables(f.test) {
			f.test, t.withholdsTest = nil, true
		}
	}
	why := "must be classes; set problem.label to use another column, or problem.task: regression"
	if f.isRegression {
		why = "must be numbers; set problem.label to use another column, or problem.task: classification"
		t.targets, err = f.readTargets(f.train)
	} else {
		t.labels, err = newLabelEncoding(f.train[0].path, t.countLabels(), nil)
	}
	if err != nil {
		return newDisclosableError("the labels in column %s %s", f.firstLayout.Names[f.labelColumn], why)
	}
	return nil
}

// nameTestTable tells an error in a test table from one in the table that the config names.
func (t *OwnTable) nameTestTable(p *tableFile, err error) error {
	var disclosable *disclosableError
	if slices.Contains(t.frame.test, p) && errors.As(err, &disclosable) {
		disclosable.disclosed = "its test table: " + disclosable.disclosed
	}
	return err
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
			return newDisclosableError("has several columns named %q: sites match their columns by name", c.Name)
		}
		t.columns[strings.ToLower(c.Name)] = i
	}
	return nil
}

// countLabels counts the training rows by their label.
func (t *OwnTable) countLabels() labelCounts {
	counts, column := labelCounts{}, t.frame.labelColumn
	t.forEachValue(column, func(p *tableFile, _ []float64, v float64) { counts[p.column(column).Words[int(v)]]++ })
	return counts
}

// Encode converts the table by the run's schema. Rows whose label is not a class of the schema are
// left out, and unknownTestRows counts those of the test table.
func (t *OwnTable) Encode(schema *problem.Schema) (set *Set, unknownTestRows int, err error) {
	f := t.frame
	set = &Set{
		Name: t.name, Unit: "rows", Column: schema.Label, Features: len(schema.Inputs), Classes: len(schema.Classes),
		Preprocessing: schema.Preprocessing(), Notes: t.listDisclosedNotes(),
	}
	if t.withholdsTest {
		set.Notes = append(set.Notes, fmt.Sprintf("left out the test table, which has fewer than %d people (leaves.samples)", t.rule.minPeople))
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
			return nil, 0, fmt.Errorf("%s: the labels in column %s must be numbers, as at the other sites", t.name, schema.Label)
		}
	}
	if train.Len() == 0 {
		return nil, 0, fmt.Errorf("%s: its labels have nothing in common with the run's classes: %s", t.name,
			joinTruncated(set.Preprocessing.Classes))
	}
	if set.Train = train; unknown > 0 {
		set.Notes = append(set.Notes, fmt.Sprintf("left out %s, because no site had enough rows of their class when the run began",
			t.rule.formatRows(unknown)))
	}
	if test.Len() > 0 {
		set.Test, set.Notes = test, append(set.Notes, t.listUnknownTestCategories(schema)...)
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
	for _, class := range t.listFrequentClasses(t.rule) {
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
