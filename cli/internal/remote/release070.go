package remote

import "regexp"

var refusalsPatternOfRelease070 = regexp.MustCompile(`\b[^;]* refused the run( \(.*\))?`)

// findRefusalsOfRelease070 returns the part of a result that names the refusing sites. Servers up to release 0.7.0
// store no Run.Refusals.
func findRefusalsOfRelease070(result string) string {
	return refusalsPatternOfRelease070.FindString(result)
}
