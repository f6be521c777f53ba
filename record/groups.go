package record

import "strings"

// describeGroups says who is hidden among whom, or returns "" for a run without secure aggregation.
func describeGroups(sites []Site) string {
	var groups [][]string
	for _, site := range sites {
		for len(groups) < min(site.Group, len(sites)) {
			groups = append(groups, nil)
		}
		if site.Group > 0 && site.Group <= len(groups) {
			groups[site.Group-1] = append(groups[site.Group-1], site.Name)
		}
	}
	var sums []string
	for _, names := range groups {
		sums = append(sums, strings.Join(names, "+"))
	}
	if sums == nil {
		return ""
	}
	return "masked as " + strings.Join(sums, ", ")
}
