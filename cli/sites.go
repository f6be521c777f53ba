package cli

import (
	"fmt"
	"io"
	"regexp"

	"weir/record"
	"weir/report"
)

// siteRefusalsPattern matches the part of a service run's result that names the refusing sites.
var siteRefusalsPattern = regexp.MustCompile(`\b[^;]* refused the run( \(.*\))?`)

// printSites prints which sites took part in a run, and the results of each.
func printSites(out io.Writer, s *record.Summary) error {
	rows := report.SiteTable(s)
	if rows == nil {
		return nil
	}
	fmt.Fprintln(out, replaceUnprintable(s.SitesHeadline()))
	for _, row := range rows {
		row[0] = "  " + replaceUnprintable(row[0])
	}
	return printColumns(out, rows)
}
