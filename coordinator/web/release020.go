package web

import "strings"

// findStartingNodeOfRelease020 returns the ID of the node whose error response says that it is starting, or "". Nodes of
// 0.1.0 and 0.2.0 send no header with it.
func findStartingNodeOfRelease020(body string) string {
	if id, _, found := strings.Cut(body, " is starting: "); found {
		return id
	}
	return ""
}
