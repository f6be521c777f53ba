package cli

import (
	"fmt"
	"io"

	"go.uber.org/zap"

	"weir/cli/internal/display"
	"weir/config"
	"weir/kind"
	"weir/record"
	"weir/report"
)

// formatDescription returns the lines with which a command describes a run.
func formatDescription(d config.RunDescription) (lines []string) {
	if d.Methods != nil {
		lines = append(lines, "policy: "+display.ReplaceUnprintable(d.FormatMethods()))
	}
	for _, line := range kind.ExplainSettings(d.Choices) {
		lines = append(lines, "chosen: "+display.ReplaceUnprintable(line))
	}
	return lines
}

// logDescription describes a run in the log of a node or a worker.
func logDescription(log *zap.Logger, cfg config.Config) {
	for _, line := range formatDescription(cfg.DescribeRun()) {
		log.Info(line)
	}
}

// printRecordedDescription describes a run from its summary.
func printRecordedDescription(out io.Writer, s *record.Summary) {
	for _, line := range formatDescription(config.RunDescription{Methods: s.Methods, Choices: s.Choices}) {
		fmt.Fprintln(out, line)
	}
}

// maxDescribedRows limits the descriptions beside a table. The page has all of them.
const maxDescribedRows = 12

// printRowDescriptions describes the methods of a comparison's rows. The table's notes have the choices.
func printRowDescriptions(out io.Writer, c report.Comparison) {
	for _, p := range c.Pools[:min(len(c.Pools), maxDescribedRows)] {
		if p.Methods != "" {
			fmt.Fprintln(out, display.ReplaceUnprintable("policy of "+p.Label+": "+p.Methods))
		}
	}
}
