package dataset

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"weir/problem/learn/dataset/table"
)

// assignColumnRoles finds the excluded columns of the first table, and among the others the label
// and the client. A column that the config names as label or client keeps that role.
func (f *dataFrame) assignColumnRoles(l *table.Layout) (err error) {
	f.isExcluded = make([]bool, len(l.Names))
	for _, pattern := range f.Exclude {
		matches := regexp.MustCompile("(?is)^" + strings.ReplaceAll(regexp.QuoteMeta(strings.ToValidUTF8(pattern, "?")), `\*`, ".*") + "$")
		if !slices.ContainsFunc(l.Names, matches.MatchString) {
			return fmt.Errorf("has no column %q, which problem.exclude names: has %s", pattern, joinTruncated(l.Names))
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
		return fmt.Errorf("problem.exclude leaves %d of its %d columns: a label and a feature must remain", len(kept), len(l.Names))
	}
	if f.labelColumn, f.clientColumn, err = f.findLabelAndClientColumns(l.Select(kept)); err != nil {
		return err
	}
	if f.labelColumn = kept[f.labelColumn]; f.clientColumn >= 0 {
		f.clientColumn = kept[f.clientColumn]
	}
	return nil
}
