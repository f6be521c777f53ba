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
	for _, f := range report.Validations {
		fmt.Fprintf(&b, " %s | predicted | error |", f.Name)
	}
	b.WriteString("\n|---|" + strings.Repeat("---|", 3*len(report.Validations)) + "\n")
	for i := range s.Policies {
		v := &s.Policies[i]
		fmt.Fprintf(&b, "| %s |", v.Name)
		for _, f := range report.Validations {
			measured, predicted, missed := f.Across(v.Others())
			fmt.Fprintf(&b, " %s | %s | %s |", formatValue(measured.Median), formatValue(predicted.Median), report.Off(missed))
		}
		b.WriteString("\n")
	}
	right, decided := s.Ranked()
	fmt.Fprintf(&b, "\n%d of %d pairs of policies whose measured times do not overlap are ranked right.\n", right, decided)
	return b.String()
}

func formatValue(v float64) string {
	if math.IsInf(v, 1) {
		return "never"
	}
	return fmt.Sprintf("%.3g", v)
}
