package cli

import (
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/cli/internal/remote"
	"weir/cli/internal/runfolder"
	"weir/record"
	"weir/report"
)

type reportCmd struct {
	Dirs   []string `arg:"" name:"dir" help:"Run folders, folders of sweeps, or addresses such as team:17. The first is the baseline; runs that differ only in their seeds are pooled."`
	Target string   `placeholder:"METRIC=VALUE" help:"Compare the time until the mean of five evaluations reaches this value, such as test_accuracy=0.75."`
	JSON   bool     `name:"json" xor:"form" help:"Print the comparison as JSON. The HTML report is then written only with --out."`
	CSV    bool     `name:"csv" xor:"form" help:"Print a row for each run as CSV. The HTML report is then written only with --out."`
	LaTeX  bool     `name:"latex" xor:"form" help:"Print the table as LaTeX, for booktabs. The HTML report is then written only with --out."`
	Out    string   `placeholder:"FILE" help:"File for the HTML report (default: DIR/report.html for one run, compare.html for several)."`
}

func (reportCmd) Help() string {
	return `The report is one HTML file that opens offline. It shows loss and accuracy against time and bytes, staleness,
participation and aggregation bias. A run that is still running, or was killed, is shown up to its last version.

Examples:

  weir report runs/quickstart-1
  weir report runs/fashion-fedavg-1 runs/fashion-fedfix-1 --target test_accuracy=0.75
  weir report runs/fashion-* --csv > fashion.csv
  weir report team:17 team:18`
}

// Run compares the runs and writes their HTML report.
func (c *reportCmd) Run(ctx context.Context, term console.Terminal) error {
	if slices.ContainsFunc(c.Dirs, remote.IsAddress) {
		tempDir, err := os.MkdirTemp("", "weir-report-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(tempDir) //nolint:errcheck // in the system's temporary folder
		if err := c.downloadServiceRuns(ctx, tempDir); err != nil {
			return err
		}
	}
	c.Dirs = expandSweepFolders(c.Dirs)
	var target *report.Target
	if c.Target != "" {
		t, err := report.ParseTarget(c.Target)
		if err != nil {
			return console.Usagef("--target: %v", err)
		}
		target = &t
	}
	comparison, one, err := c.writeComparison(target)
	if err != nil {
		return err
	}
	page := c.outputPath()
	if c.JSON {
		return console.PrintJSON(term.Out, comparison)
	}
	if c.LaTeX {
		_, err := io.WriteString(term.Out, display.FormatLaTeX(comparison.Table(), comparison.Notes()...))
		return err
	}
	if c.CSV {
		keys := comparison.ListVariedKeys()
		if !slices.ContainsFunc(keys, func(key string) bool { return key != "name" && key != "aggregate.kind" }) {
			keys = nil // both have a column already, and scripts count the columns of such a table
		}
		return printComparisonCSV(term, comparison, keys)
	}
	if one != nil {
		if err := printMachines(term.Out, comparison.Runs[0], &one.Summary); err != nil {
			return err
		}
		printRecordedDescription(term.Out, &one.Summary)
	}
	if r := comparison.Runs[0]; one != nil && c.Target == "" && c.Out == "" && (r.DescribeFailure() == "" || r.Unsettled != "") {
		if j, err := runfolder.LoadFinished(one); err == nil { // this fails for a config that an earlier build wrote
			return printSummary(term, j, one, false, false)
		}
	}
	if err := printComparison(term.Out, comparison); err != nil {
		return err
	}
	if one == nil {
		printRowDescriptions(term.Out, comparison)
	}
	_, err = fmt.Fprintf(term.Out, "%s shows more: open it in a browser\n", page)
	return err
}

// expandSweepFolders replaces each folder that holds several runs by these runs.
func expandSweepFolders(dirs []string) (all []string) {
	for _, dir := range dirs {
		found, _ := fs.Glob(os.DirFS(dir), "*/versions.csv") //nolint:errcheck // the pattern is valid
		if len(found) < 2 || runfolder.PathExists(dir, record.ConfigFile) {
			all = append(all, dir)
			continue
		}
		for _, file := range found {
			all = append(all, filepath.Join(dir, filepath.Dir(file)))
		}
	}
	return all
}

// maxPrintedIncidents limits the alarms and events in a printed report. The page has more.
const maxPrintedIncidents = 5

// printMachines prints what slowed a cluster's run down, its incidents, and its workers and nodes.
func printMachines(out io.Writer, r report.ComparedRun, s *record.Summary) error {
	if len(r.Workers) == 0 {
		return nil
	}
	lines, incidents := r.DescribeCauses(), report.SelectIncidents(s.Events)
	if s.IsEmulated {
		lines = append(lines, "The workers' times are emulated.")
	}
	for _, e := range incidents[:min(len(incidents), maxPrintedIncidents)] {
		lines = append(lines, "! after "+console.FormatSeconds(e.Time)+", "+e.Describe())
	}
	if more := len(incidents) - maxPrintedIncidents; more > 0 {
		lines = append(lines, fmt.Sprintf("! and %d more, in summary.json", more))
	}
	for _, line := range toPlainText(lines) {
		fmt.Fprintln(out, display.ReplaceUnprintable(line))
	}
	for _, rows := range [][][]string{r.WorkerTable(), report.NodeTable(s.Nodes)} {
		if rows == nil {
			continue
		}
		for i := range rows {
			rows[i] = toPlainText(rows[i])
		}
		for i := range rows[0] {
			rows[0][i] = strings.ToUpper(rows[0][i])
		}
		if err := display.PrintColumns(out, rows); err != nil {
			return err
		}
	}
	_, err := fmt.Fprintln(out)
	return err
}

// downloadServiceRuns replaces each address among the arguments by a copy of its run in tempDir.
// The report of a single run, such as team:17, is then written to team-17.html.
func (c *reportCmd) downloadServiceRuns(ctx context.Context, tempDir string) error {
	for i, address := range c.Dirs {
		if !remote.IsAddress(address) {
			continue
		}
		f, err := findStartedRun(ctx, address)
		if err != nil {
			return err
		}
		name := strings.Replace(f.Address(), ":", "-", 1)
		if len(c.Dirs) == 1 && c.outputPath() != c.Out {
			c.Out = name + ".html"
		}
		c.Dirs[i] = filepath.Join(tempDir, name)
		if err := os.Mkdir(c.Dirs[i], 0o777); errors.Is(err, os.ErrExist) { // the address was given twice
			continue
		} else if err != nil {
			return err
		}
		f.FindNewestModel(ctx) //nolint:errcheck // only brings the summary up to date; the rows are enough for a report
		if err := f.Download(ctx, c.Dirs[i]); err != nil {
			return remote.RefusalAsUsageError(err)
		}
		if err := f.RelativizeConfig(c.Dirs[i]); err != nil {
			return err
		}
	}
	return nil
}

// writeComparison reads the runs and writes their report. A single run is also returned as single.
func (c *reportCmd) writeComparison(target *report.Target) (found report.Comparison, single *record.Loaded, err error) {
	page := c.outputPath()
	if len(c.Dirs) == 1 {
		runs, err := openRuns(c.Dirs)
		if err != nil {
			return found, nil, err
		}
		if found, err = report.Compare(runs, target); err == nil && page != "" {
			err = report.WriteFile(page, runs, target)
		}
		return found, runs[0], err
	}
	if err := checkFoldersExist(c.Dirs); err != nil {
		return found, nil, err
	}
	runs, err := report.ReadRuns(c.Dirs)
	if err != nil {
		return found, nil, err
	}
	if found, err = runs.Compare(target); err == nil && page != "" {
		err = runs.WriteFile(page, found)
	}
	return found, nil, err
}

// checkFoldersExist returns a usage error for the first folder that does not exist.
func checkFoldersExist(dirs []string) error {
	for _, dir := range dirs {
		if _, err := os.Stat(dir); err != nil {
			return console.Usagef("%s: no such folder: want that of a run", dir)
		}
	}
	return nil
}

// openRuns reads the runs in the folders.
func openRuns(dirs []string) ([]*record.Loaded, error) {
	if err := checkFoldersExist(dirs); err != nil {
		return nil, err
	}
	runs := make([]*record.Loaded, len(dirs))
	for i, dir := range dirs {
		var err error
		if runs[i], err = record.Open(dir); err != nil {
			return nil, err
		}
	}
	return runs, nil
}

// outputPath returns the path of the HTML report, or "" if none is to be written.
func (c *reportCmd) outputPath() string {
	switch {
	case c.Out != "" || c.JSON || c.CSV || c.LaTeX:
		return c.Out
	case len(c.Dirs) == 1:
		return filepath.Join(c.Dirs[0], "report.html")
	default:
		return "compare.html"
	}
}

// printComparison prints one line per metric, and lists the runs that did not end normally.
func printComparison(out io.Writer, c report.Comparison) error {
	rows := c.Table()
	if err := display.PrintSideBySide(out, rows); err != nil {
		return err
	}
	differs := func(row []string) bool { return !slices.Equal(row[1:], rows[1][1:]) }
	if len(c.Pools) > 1 && !slices.ContainsFunc(rows[1:], differs) {
		fmt.Fprintln(out, "the runs do not differ in any other figure")
	}
	printTableNotes(out, c.Notes())
	for _, caution := range c.Caveats() {
		fmt.Fprintln(out, caution)
	}
	for _, r := range c.Runs {
		if trouble := r.DescribeFailure(); trouble != "" {
			fmt.Fprintln(out, trouble)
		}
	}
	return nil
}

// printComparisonCSV prints a row for each run, and the table's notes on standard error.
func printComparisonCSV(term console.Terminal, c report.Comparison, variedKeys []string) error {
	rows, err := c.SpreadsheetRows(variedKeys...)
	if err != nil {
		return err
	}
	printTableNotes(term.Err, c.Notes())
	return csv.NewWriter(term.Out).WriteAll(rows)
}

// printTableNotes prints the notes of a table as a list.
func printTableNotes(out io.Writer, notes []string) {
	for _, note := range notes {
		fmt.Fprintln(out, "* "+display.ReplaceUnprintable(note))
	}
}
