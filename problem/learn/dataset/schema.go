package dataset

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"weir/problem"
)

// SiteTable is the summary of a named site's table.
type SiteTable struct {
	Site string
	*problem.TableSummary
}

// maxSchemaInputs keeps a schema, and the description that repeats it, within one message.
const maxSchemaInputs = 3000

// CheckSummary returns an error if a summary from another machine has impossible values.
func CheckSummary(s *problem.TableSummary) error {
	const maxRows = 1 << 40
	valid := func(all []problem.ClassCount, rows int) bool {
		return len(all) <= maxClasses &&
			!slices.ContainsFunc(all, func(c problem.ClassCount) bool { return c.Name == "" || c.Rows < 1 || c.Rows > rows })
	}
	if !valid(s.Classes, maxRows) {
		return errors.New("its table's summary has invalid classes")
	}
	if len(s.Columns) > maxSchemaInputs {
		return fmt.Errorf("its table has %d columns: must be at most %d", len(s.Columns), maxSchemaInputs)
	}
	columns := s.Columns
	if s.Target != nil {
		columns = append(slices.Clip(columns), *s.Target)
	}
	for _, c := range columns {
		if c.Rows < 0 || c.Rows > maxRows || !(math.Abs(c.Mean) < 1e100) || !(c.Squares >= 0 && c.Squares < 1e250) ||
			!valid(c.Categories, c.Rows) {
			return fmt.Errorf("its table's column %.40q has infinite or invalid statistics", c.Name)
		}
	}
	return nil
}

// AgreeSchema derives the schema of a run from the summaries of at least one site. The inputs are
// the columns that all sites have, in the first site's order, standardised over the rows of all
// sites. An error names the sites that disagree.
func AgreeSchema(sites []SiteTable) (*problem.Schema, error) {
	s := &problem.Schema{Label: sites[0].Label}
	for _, site := range sites {
		if !strings.EqualFold(site.Label, s.Label) {
			return nil, fmt.Errorf("the label column is %s at %s, but %s at %s: set problem.label", s.Label, sites[0].Site, site.Label, site.Site)
		}
		s.HasTest = s.HasTest || site.HasTest
	}
	var err error
	if slices.ContainsFunc(sites, func(site SiteTable) bool { return site.Target != nil }) {
		s.Target, err = poolTargetStatistics(sites)
	} else {
		s.Classes, err = mergeSiteClasses(sites)
	}
	if err != nil {
		return nil, err
	}
	if err := mergeSiteInputColumns(s, sites); err != nil {
		return nil, err
	}
	return s, nil
}

// poolTargetStatistics returns the standardisation of a regression target over the rows of all
// sites. A site that is too small to show classes or measurements follows the others.
func poolTargetStatistics(sites []SiteTable) (*problem.Target, error) {
	var parts []siteColumnSummary
	for _, site := range sites {
		if site.Target != nil {
			parts = append(parts, siteColumnSummary{site.Site, *site.Target})
		}
	}
	if i := slices.IndexFunc(sites, func(site SiteTable) bool { return len(site.Classes) > 0 }); i >= 0 {
		return nil, fmt.Errorf("the labels look like measurements at %s, but like classes at %s: set problem.task",
			parts[0].site, sites[i].Site)
	}
	pooled, err := poolColumnStatistics(parts)
	if err != nil || len(pooled) != 1 || pooled[0].Scale == 0 {
		return nil, fmt.Errorf("the target %s is constant, or no site has %d rows of it, or its leaves.samples", sites[0].Label, MinDisclosedRows)
	}
	return &problem.Target{Column: sites[0].Label, Mean: pooled[0].Mean, Scale: pooled[0].Scale}, nil
}

// canonicalClassLabel identifies a label across sites, which may write it as 1 or 1.0, or as Yes or
// yes.
func canonicalClassLabel(label string) string {
	if v, err := strconv.ParseFloat(label, 64); err == nil {
		return strconv.FormatFloat(v+0, 'f', -1, 64)
	}
	return normaliseLabel(label)
}

// findClass returns the index of a label in classes, or -1. Another spelling counts if it matches
// exactly one class.
func findClass(classes []string, label string) int {
	if i := slices.Index(classes, label); i >= 0 {
		return i
	}
	key := canonicalClassLabel(label)
	matches := func(class string) bool { return canonicalClassLabel(class) == key }
	if i := slices.IndexFunc(classes, matches); i >= 0 && !slices.ContainsFunc(classes[i+1:], matches) {
		return i
	}
	return -1
}

// chooseLabelNormaliser returns canonicalClassLabel, or the identity if any site has classes that
// differ only in spelling, such as the genotypes AA and Aa.
func chooseLabelNormaliser(sites []SiteTable) func(string) string {
	for _, site := range sites {
		keys := map[string]bool{}
		for _, class := range site.Classes {
			keys[canonicalClassLabel(class.Name)] = true
		}
		if len(keys) < len(site.Classes) {
			return func(label string) string { return label }
		}
	}
	return canonicalClassLabel
}

// mergeSiteClasses returns the classes of all sites, sorted numerically or else alphabetically.
func mergeSiteClasses(sites []SiteTable) ([]problem.ClassCount, error) {
	key := chooseLabelNormaliser(sites)
	if err := checkLabelsOverlap(sites, key); err != nil {
		return nil, err
	}
	byKey, names := map[string]problem.ClassCount{}, labelCounts{}
	for _, site := range sites {
		for _, class := range site.Classes {
			known := byKey[key(class.Name)]
			known = problem.ClassCount{Name: cmp.Or(known.Name, class.Name), Rows: known.Rows + class.Rows}
			byKey[key(class.Name)], names[known.Name] = known, known.Rows
		}
	}
	if len(byKey) < 2 || len(byKey) > maxClasses {
		return nil, fmt.Errorf("the column %s has %d classes with at least %d rows at some site, or its leaves.samples: must be 2 to %d",
			sites[0].Label, len(byKey), MinDisclosedRows, maxClasses)
	}
	numbers, _ := parseNumericLabels(names)
	return slices.SortedFunc(maps.Values(byKey), func(a, b problem.ClassCount) int {
		return cmp.Or(cmp.Compare(numbers[a.Name], numbers[b.Name]), strings.Compare(a.Name, b.Name))
	}), nil
}

// checkLabelsOverlap returns an error unless shared classes connect all sites. Otherwise the sites
// probably code the same classes differently, and the model would learn to tell the sites apart.
func checkLabelsOverlap(sites []SiteTable, key func(string) string) error {
	rest := slices.DeleteFunc(slices.Clone(sites), func(s SiteTable) bool { return len(s.Classes) == 0 })
	var connected []SiteTable
	classes := map[string]bool{}
	for len(rest) > 0 {
		i := slices.IndexFunc(rest, func(s SiteTable) bool {
			return connected == nil || slices.ContainsFunc(s.Classes, func(c problem.ClassCount) bool { return classes[key(c.Name)] })
		})
		if i < 0 {
			return fmt.Errorf("the labels of %s have nothing in common with those of %s: use the same labels at all sites",
				describeLabels(rest), describeLabels(connected))
		}
		for _, class := range rest[i].Classes {
			classes[key(class.Name)] = true
		}
		connected, rest = append(connected, rest[i]), slices.Delete(rest, i, i+1)
	}
	return nil
}

// describeLabels names sites, and the first few labels of the first.
func describeLabels(sites []SiteTable) string {
	var names, labels []string
	for _, s := range sites {
		names = append(names, s.Site)
	}
	for _, class := range sites[0].Classes[:min(3, len(sites[0].Classes))] {
		labels = append(labels, fmt.Sprintf("%.20s", class.Name))
	}
	return fmt.Sprintf("%s (%s)", joinTruncated(names), strings.Join(labels, ", "))
}

// siteColumnSummary is a named site's summary of one column.
type siteColumnSummary struct {
	site string
	problem.ColumnSummary
}

// mergeSiteInputColumns sets the schema's inputs, and warns of the columns that some sites lack.
func mergeSiteInputColumns(s *problem.Schema, sites []SiteTable) error {
	var order, incomplete, sparse []string
	byName := map[string][]siteColumnSummary{}
	for _, site := range sites {
		for _, c := range site.Columns {
			name := strings.ToLower(c.Name)
			if byName[name] == nil {
				order = append(order, name)
			}
			byName[name] = append(byName[name], siteColumnSummary{site.Site, c})
		}
	}
	for _, name := range order {
		parts := byName[name]
		lacking := slices.IndexFunc(sites, func(site SiteTable) bool {
			return !slices.ContainsFunc(parts, func(c siteColumnSummary) bool { return c.site == site.Site })
		})
		if lacking >= 0 {
			incomplete = append(incomplete, fmt.Sprintf("%s (not at %s)", parts[0].Name, sites[lacking].Site))
			continue
		}
		inputs, err := poolColumnStatistics(parts)
		if err != nil {
			return err
		}
		if s.Inputs = append(s.Inputs, inputs...); inputs == nil {
			sparse = append(sparse, parts[0].Name)
		}
	}
	if incomplete != nil {
		s.Warnings = append(s.Warnings, "left out the columns that not all sites can use: "+joinTruncated(incomplete))
	}
	if sparse != nil {
		s.Warnings = append(s.Warnings, fmt.Sprintf(
			"left out the columns of which no site has %d values or rows of one category, or its leaves.samples: %s",
			MinDisclosedRows, joinTruncated(sparse)))
	}
	switch n := len(s.Inputs); {
	case n == 0:
		return fmt.Errorf("the sites' tables have no usable column in common: %s", joinTruncated(slices.Concat(incomplete, sparse)))
	case n > maxSchemaInputs:
		return fmt.Errorf("the sites' tables have %d inputs: must be at most %d; set problem.categories: drop", n, maxSchemaInputs)
	}
	return nil
}

// poolColumnStatistics returns the inputs of a column, with the mean and variance of all sites'
// rows together (Chan, Golub and LeVeque 1979). It returns nil if no site has disclosed any
// statistics.
func poolColumnStatistics(parts []siteColumnSummary) (inputs []problem.Input, err error) {
	name := parts[0].Name
	parts = slices.DeleteFunc(slices.Clone(parts), func(c siteColumnSummary) bool { return c.Rows == 0 })
	if len(parts) == 0 {
		return nil, nil
	}
	rows, mean, squares, categories := 0.0, 0.0, 0.0, map[string]float64{}
	for _, c := range parts {
		if first := parts[0]; c.Text != first.Text {
			return nil, fmt.Errorf("the column %s has %s at %s, but %s at %s: use the same coding at all sites", name,
				columnTypeName(first.Text), first.site, columnTypeName(c.Text), c.site)
		}
		n, distance := float64(c.Rows), c.Mean-mean
		squares += c.Squares + float64(distance*distance*rows*n/(rows+n))
		rows += n
		mean += float64(distance * n / rows)
		for _, category := range c.Categories {
			categories[category.Name] += float64(category.Rows)
		}
	}
	if !parts[0].Text {
		return []problem.Input{{Column: name, Mean: mean, Scale: inverseDeviation(mean, squares/rows)}}, nil
	}
	for _, category := range slices.Sorted(maps.Keys(categories)) {
		p := categories[category] / rows
		inputs = append(inputs, problem.Input{Column: name, Category: category, Mean: p, Scale: inverseDeviation(p, p*(1-p))})
	}
	return inputs, nil
}

// inverseDeviation returns the scale that gives a column variance 1, or 0 for a constant column.
func inverseDeviation(mean, variance float64) float64 {
	if deviation := math.Sqrt(variance); deviation > 1e-12*math.Abs(mean) {
		return 1 / deviation
	}
	return 0
}

func columnTypeName(isText bool) string {
	if isText {
		return "text"
	}
	return "numbers"
}
