package cli

import "strings"

// findLabelColumnOfRelease070 reads a run's description of its data, since summaries up to release 0.7.0 have no label_column.
func findLabelColumnOfRelease070(data string) string {
	_, described, _ := strings.Cut(data, " classes in column ")
	name, _, _ := strings.Cut(described, ": ")
	return name
}
