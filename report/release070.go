package report

import (
	"strings"

	"weir/record"
)

// The records of releases up to 0.7.0 have some facts only in sentences.

// isFailureOfRelease070 reports whether an alarm's event without a kind is that of a failing client.
func isFailureOfRelease070(e record.Event) bool {
	return e.Alarm == "" && strings.Contains(e.Text, " failed in round ")
}

// cutDivergenceOfRelease070 returns the error of a summary without the version of a divergence.
func cutDivergenceOfRelease070(text string) string {
	if strings.HasPrefix(text, "diverged") {
		_, text, _ = strings.Cut(text, ": ")
	}
	return text
}
