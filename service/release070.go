package service

import "strings"

// cutReasonOfRelease070 redacts a result that a server up to release 0.7.0 has stored, and which has no
// Run.PublicResult. Those servers put every site's reason in parentheses.
func cutReasonOfRelease070(result string) string {
	result, _, _ = strings.Cut(result, " (")
	return result
}
