package dataset

import (
	"regexp"
	"slices"
	"strings"

	"weir/problem/learn/dataset/table"
)

// assignColumnRoles finds the excluded columns of the first table, and among the others the label
// and the client. A column that the config names as label or client keeps that role,
// unless the site withholds it. The errors name no column that the site withholds.
func (f *dataFrame) assignColumnRoles(l *table.Layout) (err error) {
	f.isExcluded = make([]bool, len(l.Names))
	for i, name := range l.Names {
		f.isExcluded[i] = f.isWithheld(name)
	}
	usable := slices.DeleteFunc(slices.Clone(l.Names), f.isWithheld)
	if len(usable) < min(2, len(l.Names)) {
		return newDisclosableError("the site permits %d of its columns (leaves.columns): a label and a feature must remain", len(usable))
	}
	for _, pattern := range f.Exclude {
		matches := regexp.MustCompile("(?is)^" + strings.ReplaceAll(regexp.QuoteMeta(strings.ToValidUTF8(pattern, "?")), `\*`, ".*") + "$")
		if len(usable) == len(l.Names) && !slices.ContainsFunc(usable, matches.MatchString) { // else it may name a withheld column
			return newDisclosableError("has no column %q, which problem.exclude names: has %s", pattern, joinTruncated(usable))
		}
		for i, name := range l.Names {
			hasRole := name != "" && (strings.EqualFold(name, f.Label) || strings.EqualFold(name, f.Clients))
			f.isExcluded[i] = f.isExcluded[i] || matches.MatchString(name) && !hasRole
		}
	}
	var kept []int
	for i, excluded := range f.isExcluded {
		if !excluded {
			kept = append(kept, i)
		}
	}
	if len(f.Exclude) > 0 && len(kept) < 2 {
		return newDisclosableError("problem.exclude leaves %d of its %d columns: a label and a feature must remain", len(kept), len(usable))
	}
	if f.labelColumn, f.clientColumn, err = f.findLabelAndClientColumns(l.Select(kept)); err != nil {
		return err
	}
	if f.labelColumn = kept[f.labelColumn]; f.clientColumn >= 0 {
		f.clientColumn = kept[f.clientColumn]
	}
	return nil
}
