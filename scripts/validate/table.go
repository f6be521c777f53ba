package main

import (
	"fmt"
	"math"
	"strings"

	"weir/report"
)

// formatTable has the predictions of each policy from runs of others, in Markdown.
func formatTable(s *report.Scenario) string {
	var b strings.Builder
	b.WriteString("| policy |")
	for _, f := range report.ValidationStats {
		fmt.Fprintf(&b, " %s | predicted | error |", f.Name)
	}
	b.WriteString("\n|---|" + strings.Repeat("---|", 3*len(report.ValidationStats)) + "\n")
	for i := range s.Policies {
		v := &s.Policies[i]
		fmt.Fprintf(&b, "| %s |", v.Name)
		for _, f := range report.ValidationStats {
			measured, predicted, missed := f.Summarise(v.CrossPolicyPairs())
			fmt.Fprintf(&b, " %s | %s | %s |", formatValue(measured.Median), formatValue(predicted.Median),
				report.FormatRelativeError(missed))
		}
		b.WriteString("\n")
	}
	right, decided := s.CountCorrectRankings()
	fmt.Fprintf(&b, "\n%d of %d pairs of policies whose measured times do not overlap are ranked right.\n", right, decided)
	return b.String()
}

func formatValue(v float64) string {
	if math.IsInf(v, 1) {
		return "never"
	}
	return fmt.Sprintf("%.3g", v)
}
