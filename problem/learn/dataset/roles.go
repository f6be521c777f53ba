package dataset

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"weir/kind"
	"weir/problem/learn/dataset/table"
)

// targetColumnNames lists column names that nearly always denote the prediction target.
var targetColumnNames = []string{"survived", "diagnosis", "outcome", "species", "churn"}

func isTargetColumnName(name string) bool {
	return slices.Contains(targetColumnNames, strings.ToLower(name))
}

// findLabelAndClientColumns returns the indices of the label column and the client column. The
// client index is -1 if there is none.
func (f *dataFrame) findLabelAndClientColumns(l *table.Layout) (label, client int, err error) {
	if len(l.First) == 0 && !l.Named {
		return 0, -1, nil // the file is empty
	}
	if len(l.Names) == 1 && len(l.First) > 0 {
		return 0, 0, newDisclosableError("has one column: must have several, separated by commas, semicolons, tabs or spaces")
	}
	if client, err = f.findConfiguredColumn(l, "problem.clients", f.Clients); err != nil {
		return 0, 0, err
	} else if client < 0 {
		client = indexIgnoringCase(l, "client")
	}
	if label, err = f.findConfiguredColumn(l, "problem.label", f.Label); err != nil || label >= 0 {
		return label, client, err
	}
	for _, name := range []string{"label", "class", "target"} { // earlier names take precedence
		i := indexIgnoringCase(l, name)
		if i < 0 {
			continue
		}
		// In tables of passengers, pupils and animals, "class" is often a feature and not the
		// label.
		if other := slices.IndexFunc(l.Names, isTargetColumnName); name == "class" && other >= 0 {
			return 0, 0, newDisclosableError("cannot detect the label column; set problem.label: %s or %s", l.Names[other], l.Names[i])
		}
		return i, client, nil
	}
	for label = len(l.Names) - 1; label > 0 && (label == client || isUninformative(l, label)); {
		label--
	}
	if f.Task == Regression && l.Numeric(label) {
		return label, client, nil
	}
	others := f.otherLabelCandidates(l, label, client)
	if isLikelyContinuous(l, label) {
		others = append(others, lowCardinalityColumns(l, label, client)...)
	}
	if len(others) > 0 {
		others = slices.Compact(others)
		others = others[:min(len(others), maxSuggestedColumns)]
		if !f.Unchecked || !hasFractions(l, label) { // 0.2.0 had no regression
			others = append(others, l.Names[label])
		}
		return 0, 0, newDisclosableError("cannot detect the label column; set problem.label: %s", kind.Or(others))
	}
	n, rows := len(distinctValues(l, label)), len(l.First)
	if isLikelyContinuous(l, label) && rows <= 2*maxLabelsAlwaysClasses && n > max(maxClassCodes, rows/2) {
		// Longer tables with this many values are read for regression, by chooseTask.
		const undetected = "cannot detect the label column; set problem.label"
		return 0, 0, &disclosableError{
			fmt.Errorf("%s: the last column, %s, has %d distinct numbers in %d rows", undetected, l.Names[label], n, rows), undetected,
		}
	}
	return label, client, nil
}

const (
	maxSuggestedColumns = 5  // limit on the columns suggested in an error message
	maxClassCodes       = 10 // a column with more distinct numbers is probably a measurement
)

// labelNamePattern matches column names that suggest class codes.
var labelNamePattern = regexp.MustCompile(`(?i)^y$|(class|label|target|categor(y|ies)|type|group|grade|quality|rating|result|status|level|stage|risk)$`)

// isLikelyContinuous reports whether a numeric column could be a measurement, such as a size or a
// year, rather than class codes. Only its position as the last column then suggests that it is the
// label.
func isLikelyContinuous(l *table.Layout, column int) bool {
	return l.Named && l.Numeric(column) && len(distinctValues(l, column)) > 2 && !labelNamePattern.MatchString(l.Names[column])
}

// hasFractions reports whether a numeric column has non-integer values.
func hasFractions(l *table.Layout, column int) bool {
	return l.Numeric(column) && slices.ContainsFunc(distinctValues(l, column), func(s string) bool {
		return strings.ContainsAny(strings.TrimSuffix(s, ".0"), ".,")
	})
}

// lowCardinalityColumns returns the names of the text columns with few distinct values. It includes
// numeric columns if the last column has too many distinct values to be the label.
func lowCardinalityColumns(l *table.Layout, label, client int) (names []string) {
	measured := len(distinctValues(l, label)) > maxClassCodes
	for i, name := range l.Names {
		n := len(distinctValues(l, i))
		if i != label && i != client && n > 1 && n <= maxClassCodes && n*2 <= len(l.First) && (measured || !l.Numeric(i)) {
			names = append(names, name)
		}
	}
	return names
}

// findConfiguredColumn returns the index of the column that a config key names, or -1 if unset.
func (f *dataFrame) findConfiguredColumn(l *table.Layout, key, name string) (int, error) {
	if name == "" {
		return -1, nil
	}
	i, err := findColumnIndex(l.Names, name)
	if err == nil && i < 0 {
		err = newDisclosableError("has no column %q, which %s names: has %s", name, key, joinTruncated(l.Names))
	}
	return i, err
}

// indexIgnoringCase returns the index of the first column with the name, in any case, or -1.
func indexIgnoringCase(l *table.Layout, name string) int {
	return slices.IndexFunc(l.Names, func(n string) bool { return strings.EqualFold(n, name) })
}

// isUninformative reports whether a column is empty, or has the same word in all of several rows.
func isUninformative(l *table.Layout, column int) bool {
	values := distinctValues(l, column)
	return len(values) == 0 || len(values) == 1 && len(l.First) > 2 && !l.Numeric(column)
}

// distinctValues returns a column's distinct values in the first rows, excluding missing values.
func distinctValues(l *table.Layout, column int) (values []string) {
	for _, row := range l.First {
		if s := table.Trim(row[column]); !table.IsMissing(s) && !slices.Contains(values, s) {
			values = append(values, s)
		}
	}
	return values
}

// otherLabelCandidates returns the columns that are as likely to be the label as the last column:
// any with an outcome's name or, if the last looks like output of pandas.get_dummies, any with few
// values.
func (f *dataFrame) otherLabelCandidates(l *table.Layout, label, client int) (names []string) {
	if !l.Named || len(l.First) == 0 || isTargetColumnName(l.Names[label]) {
		return nil
	}
	dummies := otherColumnsOfOneHotGroup(l, label)
	for i, name := range l.Names {
		if i == label || i == client {
			continue
		}
		values := len(distinctValues(l, i))
		few := values > 1 && values <= 10 && values*2 <= len(l.First)
		if isTargetColumnName(name) || isBoolean(l, label) && few && !isBoolean(l, i) || slices.Contains(dummies, i) {
			names = append(names, name)
		}
	}
	return names
}

// otherColumnsOfOneHotGroup returns the other columns of this column's one-hot group: their names
// share a prefix, and exactly one of the group is True in each row.
func otherColumnsOfOneHotGroup(l *table.Layout, column int) (others []int) {
	group, _, found := cutLast(l.Names[column], "_")
	for i, name := range l.Names {
		if other, _, _ := cutLast(name, "_"); found && other == group && i != column && isBoolean(l, i) {
			others = append(others, i)
		}
	}
	for _, row := range l.First {
		set := 0
		for _, i := range append(others, column) {
			if strings.EqualFold(table.Trim(row[i]), "true") {
				set++
			}
		}
		if set != 1 {
			return nil
		}
	}
	return others
}

// cutLast cuts a text at the last separator.
func cutLast(s, sep string) (before, after string, found bool) {
	i := strings.LastIndex(s, sep)
	if i < 0 {
		return s, "", false
	}
	return s[:i], s[i+len(sep):], true
}

// isBoolean reports whether a column has only True and False.
func isBoolean(l *table.Layout, column int) bool {
	values := distinctValues(l, column)
	return len(values) > 0 && !slices.ContainsFunc(values, func(s string) bool {
		return !strings.EqualFold(s, "true") && !strings.EqualFold(s, "false")
	})
}

// joinTruncated joins the first few names with commas, and adds "..." if there are more.
func joinTruncated(names []string) string {
	const maxShown = 8
	text := strings.Join(names[:min(maxShown, len(names))], ", ")
	if len(names) > maxShown {
		text += ", ..."
	}
	return text
}

var (
	pandasUnnamedPattern = regexp.MustCompile(`^Unnamed: \d+$`) // pandas' name for an unnamed column
	idColumnPattern      = regexp.MustCompile(`(?i)^(id|nr\.?|no\.?|#)$|[_ .-]id$|(?-i:[a-z](Id|ID)$)|` +
		`^(index|row|rownames|obs|case|patient|subject|sample|record|seq|serial|doc)([ _.-]*(code)?[ _.-]*(id|nr\.?|no\.?|num|number))?$`)
)

// isRowIDColumn reports whether a column identifies rows: it has an identifier's name and almost
// unique integers or, in a table without a header, it is the first column and counts 1, 2, 3.
func (f *dataFrame) isRowIDColumn(column int) bool {
	name := f.firstLayout.Names[column]
	named := f.firstLayout.Named && (pandasUnnamedPattern.MatchString(name) || idColumnPattern.MatchString(name))
	if !named && (f.firstLayout.Named || column > 0) {
		return false
	}
	var values []float64
	for _, p := range f.train {
		for i := range p.Rows {
			values = append(values, p.Row(i)[p.columnIndex[column]])
		}
	}
	if !named {
		for i, v := range values {
			if v != values[0]+float64(i) {
				return false
			}
		}
		return len(values) >= 10 && values[0] <= 1
	}
	slices.Sort(values)
	whole := !slices.ContainsFunc(values, func(v float64) bool { return v != float64(int64(v)) })
	rows := len(values)
	return whole && rows > 1 && 10*len(slices.Compact(values)) >= 9*rows
}
