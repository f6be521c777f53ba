package dataset

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"sort"

	"weir/kind"
	"weir/problem"
)

// The values of Options.Task.
const (
	AutoTask       = "auto" // regression if the labels are measurements
	Classification = "classification"
	Regression     = "regression"
)

const (
	minRowsPerClass = 10 // below this mean class size, many numeric labels are taken for measurements
	minRowsPerLabel = 5  // the same for consecutive numbers in a column with a name such as label
	numStrata       = 10 // partitions treat this many quantile ranges of a regression target as classes
)

// Targets is implemented by the Samples of a regression set.
type Targets interface {
	// Target is the standardised target of sample i.
	Target(i int) float32
}

// IsRegression reports whether the set has a numeric target in place of classes. Train and Test
// then implement Targets, and the classes are only quantile ranges of the target, for partitions.
func (s *Set) IsRegression() bool { return s.Preprocessing.Target != nil }

// chooseTask decides between classification and regression, from the labels of the training tables.
func (f *dataFrame) chooseTask() error {
	if f.isRegression = f.Task == Regression; f.Unchecked || cmp.Or(f.Task, AutoTask) != AutoTask {
		return nil
	}
	counts, hasFraction, hasWord := map[float64]int{}, false, false
	for _, p := range f.train {
		column := p.columnIndex[f.labelColumn]
		numbers, isPlain, _ := p.ParseWords(column) //nolint:errcheck // labels that are not numbers are classes
		if numbers == nil {
			return nil
		}
		hasWord = hasWord || !isPlain
		p.forEachRow(func(row []float64) {
			if code := row[column]; code == code && !math.IsNaN(numbers[int(code)]) {
				v := numbers[int(code)]
				counts[v]++
				hasFraction = hasFraction || v != math.Trunc(v)
			}
		})
	}
	values := slices.Sorted(maps.Keys(counts))
	if hasFraction && !hasWord {
		f.isRegression = true
	} else if len(values) > maxLabelsAlwaysClasses && !areClassCodes(values, counts) && !f.isNamedAsClasses(values) {
		f.isRegression = len(values) > maxClasses || totalRows(f.train) < minRowsPerClass*len(values)
		if f.isRegression {
			f.notes = append(f.notes, "if the labels are class codes, set problem.task: classification")
		} else if l := f.firstLayout; !areConsecutiveIntegers(values) || l.Named && !labelNamePattern.MatchString(l.Names[f.labelColumn]) {
			f.notes = append(f.notes, "if the labels are measurements, set problem.task: regression")
		}
	}
	if l := f.firstLayout; f.isRegression && f.Label == "" && !l.Named { // the label may be any column of a table without names
		others := slices.DeleteFunc(lowCardinalityColumns(l, f.labelColumn, f.clientColumn), func(name string) bool {
			return f.isExcluded[slices.Index(l.Names, name)]
		})
		if others = others[:min(len(others), maxSuggestedColumns)]; len(others) > 0 {
			return fmt.Errorf("%s: %w", f.train[0].path, newDisclosableError("cannot detect the label column; set problem.label: %s",
				kind.Or(append(others, l.Names[f.labelColumn]))))
		}
	}
	return nil
}

var (
	classNamePattern = regexp.MustCompile(`(?i)(class|classes|category|species)([ _.-]?(id|idx|index|code|label|number|no))?$`)
	// Tables of measurements use these names too.
	codeNamePattern = regexp.MustCompile(`(?i)labels?([ _.-]?(id|idx|index|code))?$`)
	// These names count things, whatever word they end in.
	countNamePattern = regexp.MustCompile(`(?i)^(n|num|number|count|total)[ _.-]|.classes$`)
)

// isNamedAsClasses reports whether the label column's name says that its sorted values are classes.
func (f *dataFrame) isNamedAsClasses(values []float64) bool {
	l := f.firstLayout
	if f.IgnoresClassNames || !l.Named || len(values) > maxClassCount(totalRows(f.train)) {
		return false
	}
	name, areConsecutive := l.Names[f.labelColumn], areConsecutiveIntegers(values)
	isCode := codeNamePattern.MatchString(name) && areConsecutive && totalRows(f.train) >= minRowsPerLabel*len(values)
	at := classNamePattern.FindStringIndex(name)
	if f.GuessesFreely {
		return at != nil || isCode
	}
	// The end of a name is weak evidence, as n_species shows: the values must look like codes too.
	isNamed := at != nil && (at[0] == 0 || areConsecutive) || isCode
	return isNamed && !countNamePattern.MatchString(name) && !f.hasOtherTestLabels(values)
}

// hasOtherTestLabels reports whether a test row has a numeric label that is not among the sorted
// values. That is usual for measurements, and an error for classes.
func (f *dataFrame) hasOtherTestLabels(values []float64) bool {
	return slices.ContainsFunc(f.test, func(p *tableFile) bool {
		numbers, _, _ := p.ParseWords(p.columnIndex[f.labelColumn]) //nolint:errcheck // encodeClasses reports other labels
		return slices.ContainsFunc(numbers, func(v float64) bool {
			_, isKnown := slices.BinarySearch(values, v)
			return !isKnown && !math.IsNaN(v)
		})
	})
}

// areConsecutiveIntegers reports whether sorted values count 0, 1, 2 or 1, 2, 3 without a gap.
func areConsecutiveIntegers(values []float64) bool {
	for i, v := range values {
		if v != values[0]+float64(i) {
			return false
		}
	}
	return values[0] == 0 || values[0] == 1
}

// areClassCodes reports whether sorted values number classes of similar size, such as 40 persons
// with eight photos each. The values of a measurement are less evenly filled.
func areClassCodes(values []float64, counts map[float64]int) bool {
	sizes := slices.Collect(maps.Values(counts))
	return areConsecutiveIntegers(values) && 2*slices.Min(sizes) >= minRowsPerClass && 2*slices.Min(sizes) > slices.Max(sizes)
}

// encodeTargets standardises the targets of the training and the test rows, and assigns strata.
func (f *dataFrame) encodeTargets(set *Set, train, test *denseSamples) error {
	trainValues, err := f.readTargets(f.train)
	if err != nil {
		return err
	}
	testValues, err := f.readTargets(f.test)
	if err != nil {
		return err
	}
	all := summariseTargets(set.Column, trainValues, 1)
	bounds, mean, scale := findStratumBounds(trainValues), all.Mean, 1/math.Sqrt(all.Squares/float64(all.Rows))
	if len(bounds) == 0 || !(scale > 0) || math.IsInf(scale, 0) {
		return fmt.Errorf("%s: the target is constant, or its values are too large", f.train[0].path)
	}
	set.Classes, set.Preprocessing.Target = len(bounds)+1, &problem.Target{Column: set.Column, Mean: mean, Scale: scale}
	for samples, values := range map[*denseSamples][]float64{train: trainValues, test: testValues} {
		for _, v := range values {
			samples.targets = append(samples.targets, float32((v-mean)*scale))
			samples.labels = append(samples.labels, uint16(sort.Search(len(bounds), func(i int) bool { return v < bounds[i] })))
		}
	}
	return nil
}

// summariseTargets returns the statistics of targets, unless there are fewer than minCount.
func summariseTargets(name string, targets []float64, minCount int) *problem.ColumnSummary {
	c := &problem.ColumnSummary{Name: name}
	if len(targets) < minCount {
		return c
	}
	for _, v := range targets {
		c.Mean += v
	}
	c.Rows, c.Mean = len(targets), c.Mean/float64(len(targets))
	for _, v := range targets {
		c.Squares += float64((v - c.Mean) * (v - c.Mean)) // the conversion prevents a fused multiply-add
	}
	return c
}

// setTargets gives samples the labels of their tables, standardised as the sites have agreed.
func (f *dataFrame) setTargets(samples *denseSamples, tables []*tableFile, target *problem.Target) error {
	values, err := f.readTargets(tables)
	for _, v := range values {
		samples.targets = append(samples.targets, float32((v-target.Mean)*target.Scale))
	}
	return err
}

// readTargets returns the labels of the tables' rows as numbers.
func (f *dataFrame) readTargets(tables []*tableFile) (values []float64, err error) {
	for _, p := range tables {
		column := p.columnIndex[f.labelColumn]
		numbers, _, err := p.ParseWords(column)
		if err != nil {
			return nil, fmt.Errorf("%s: a regression target must be a number (problem.task: classification takes any label): %w", p.path, err)
		}
		p.forEachRow(func(row []float64) { values = append(values, numbers[int(row[column])]) })
	}
	return values, nil
}

// findStratumBounds returns the lower bounds of all strata but the first. No stratum is empty.
func findStratumBounds(values []float64) (bounds []float64) {
	sorted := slices.Sorted(slices.Values(values))
	aboveMin := sort.Search(len(sorted), func(i int) bool { return sorted[i] > sorted[0] })
	for k := 1; k < numStrata && aboveMin < len(sorted); k++ {
		bounds = append(bounds, sorted[max(aboveMin, k*len(sorted)/numStrata)])
	}
	return slices.Compact(bounds)
}

// checkSameTask returns an error, written to follow "the model", if a model's preprocessing is for
// the other task.
func (s *Set) checkSameTask(model *problem.Preprocessing) error {
	switch t := model.Target; {
	case t == nil && len(model.Classes) > 0 && s.IsRegression():
		return fmt.Errorf("is a classifier, but %s is read for regression: set problem.task: classification", s.Name)
	case t != nil && !s.IsRegression():
		return fmt.Errorf("predicts the number %s, but %s is read as classes: set problem.task: regression", t.Column, s.Name)
	case t != nil && !(t.Scale > 0):
		return errors.New("has a target whose scale is not positive")
	}
	return nil
}

// rescaleTargets returns the targets of samples as a model with another standardisation expects them.
func (s *Set) rescaleTargets(samples Samples, model *problem.Target) []float32 {
	if !s.IsRegression() {
		return nil
	}
	own, targets := s.Preprocessing.Target, make([]float32, samples.Len())
	for i := range targets {
		targets[i] = float32((float64(samples.(Targets).Target(i))/own.Scale + (own.Mean - model.Mean)) * model.Scale)
	}
	return targets
}
