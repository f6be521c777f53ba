package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"weir/cli/console"
	"weir/cli/internal/builtin"
	"weir/cli/internal/display"
	"weir/cli/internal/flower"
	"weir/cli/internal/runfolder"
	"weir/cli/internal/sweep"
	"weir/internal/atomicfile"
	"weir/internal/dirlock"
	"weir/internal/words"
	"weir/record"
	"weir/report"
)

type sweepCmd struct {
	File  string   `arg:"" help:"The sweep, a YAML file; the config of one run; the folder of a Flower app; or a built-in name, such as co2."`
	Set   []string `sep:"none" placeholder:"KEY=VALUE" help:"Override one key in every config. May be repeated."`
	Over  []string `sep:"none" placeholder:"KEY=A,B" help:"Grid search: run every config with each of these values. Several keys give all combinations."`
	Seeds int      `placeholder:"N" help:"Runs of each config, with seeds 1 to N (default: the file's, or 3)."`
	Out   string   `placeholder:"DIR" help:"Folder for the sweep (default: runs/NAME, named after the file)."`
	Shard string   `placeholder:"I/N" xor:"shard" help:"Simulate only part I of N of the runs, from 0/N. The same command without --shard then prints the table."`
	Jobs  int      `short:"j" placeholder:"N" help:"Runs to simulate at the same time (default: one for each core, at most 4; with a trainer, 1)."`
	dataFlag
	Quiet bool `short:"q" help:"Print no progress."`
	JSON  bool `name:"json" xor:"shard" help:"Print the comparison as JSON."`
	CSV   bool `name:"csv" xor:"shard" help:"Print a row for each run as CSV, with a column for each varied key."`
}

func (sweepCmd) Help() string {
	return `Simulates several configs with several seeds, on all cores, and compares them. It prints the main metrics in which they
differ, as means ± standard errors over the seeds, and any setting that differs besides the varied ones. The tail mean, over the
last fifth of the budget, ranks the configs. report.html has the curves and all metrics. If the output is a file or a pipe, the
table is Markdown; table.tex has it as LaTeX.

The run folders are kept. The same command resumes an interrupted sweep, and skips every finished run whose config, data
and code are unchanged.

Machines that share the sweep's folder can divide the runs with --shard. See scripts/slurm, and weir launch sweep.

Examples:

  weir sweep configs/quickstart.yaml --over aggregate.kind=adaptive,fedavg,fedbuff
  weir sweep mine.yaml --over "aggregate.size=3,10 outer.lr=0.1,0.3" --seeds 5
  weir sweep configs/experiments/asynchrony-10.yaml --data datasets
  weir sweep mine.yaml --seeds 20 --shard 0/4 --jobs 2 --out /shared/mine

To sweep over different configs, write a file such as this; only runs is required:

  title: Two policies
  seeds: 5
  metric: test_accuracy
  target: 0.75                 # runs are timed until they reach it
  columns: [best, final, drop] # of the table (default: those in which the runs differ)
  runs:                        # the others are compared with the first
    - {name: fedavg, config: fedavg.yaml}
    - {name: fedbuff, config: fedbuff.yaml, set: [outer.lr=0.3], over: "aggregate.size=3,10"}
  pictures:                    # SVG or PDF, in the sweep's folder; against time, bytes, samples or versions
    - {file: accuracy.svg, title: Two policies, against: time}
  budgets:                     # more tables: runs at the cost that one of them had at a version
    - {title: At equal bytes, of: bytes, run: fedavg, at: 100, runs: [fedavg, "fedbuff, aggregate.size=3"]}`
}

// maxSweepSeeds refuses a seed that was given for their number: listing its runs would fill the memory.
const maxSweepSeeds = 10_000_000

// Run runs the sweep and prints its table.
func (c *sweepCmd) Run(ctx context.Context, term console.Terminal) error {
	part, err := sweep.ParseShard(c.Shard)
	if err != nil {
		return err
	}
	if c.Jobs < 0 {
		return console.Usagef("--jobs %d: must be at least 1", c.Jobs)
	}
	if c.File, err = builtin.ResolveSweep(c.File, len(c.Over) > 0); err != nil {
		return err
	}
	s, err := sweep.ReadSpec(c.File)
	if err != nil {
		return err
	}
	if s.Seeds = cmp.Or(c.Seeds, s.Seeds); s.Seeds < 1 {
		return console.Usagef("--seeds %d: must be at least 1", s.Seeds)
	} else if s.Seeds > maxSweepSeeds {
		return console.Usagef("--seeds %d: is the number of runs of each config, and must be at most %d (try 5)", s.Seeds, maxSweepSeeds)
	}
	configs, err := s.ExpandConfigs(c.File, c.Set, c.Over)
	if err != nil {
		return err
	}
	name := strings.TrimSuffix(filepath.Base(c.File), filepath.Ext(c.File))
	if _, found := flower.FindAppFolder(c.File); found {
		name = s.Title
	}
	dir := cmp.Or(c.Out, filepath.Join(runfolder.DefaultParent, name))
	lock := dirlock.Lock
	if c.Shard != "" {
		lock = dirlock.LockShared
	}
	folder, err := lock(dir)
	if errors.Is(err, dirlock.ErrLocked) {
		return console.Usagef("%v: wait until the sweep or its shards have ended", err)
	} else if err != nil {
		return err
	}
	defer folder.Close() //nolint:errcheck // the lock is also released when the process exits
	ctx, end := folder.WithStopRequest(ctx)
	defer end()
	runner := sweep.Runner{
		Data: c.Data, Metric: s.Metric, DataFlag: c.formatDataFlag(), Jobs: c.Jobs, IsShard: c.Shard != "", Quiet: c.Quiet,
	}
	runs, err := runner.SimulateAll(ctx, term, configs, part.SelectRuns(len(configs), s.Seeds), dir)
	if errors.Is(err, context.Canceled) {
		fmt.Fprintln(term.Err, "weir: interrupted; the same command continues the sweep")
		return errAlreadyReported
	} else if err != nil {
		return err
	}
	if c.Shard != "" {
		_, err := fmt.Fprintf(term.Out, "shard %s has finished its %d of %s in %s; after all shards, the same command without --shard prints the table\n",
			c.Shard, len(runs), words.Count(len(configs), "run"), dir)
		return err
	}
	return c.writeResults(term, s, runs, dir)
}

// describeFailedRuns returns a note if a table has runs that did not end normally, whose best values may be their first.
func describeFailedRuns(c report.Comparison) (notes []string) {
	var failures []string
	for _, r := range c.Runs {
		if failure := r.DescribeFailure(); failure != "" && r.Unsettled == "" {
			failures = append(failures, failure)
		}
	}
	if failures == nil {
		return nil
	}
	return []string{"The table includes runs that did not end normally: " + words.ShortList(failures) + "."}
}

// writeResults writes the report and the charts, and prints the tables.
func (c *sweepCmd) writeResults(term console.Terminal, s sweep.Spec, runs []*record.Loaded, dir string) error {
	comparison, err := report.Compare(runs, s.ComparisonTarget())
	if err != nil {
		return err
	}
	if grid, _ := sweep.ParseGrid(c.Over); len(grid) > 0 { //nolint:errcheck // the configs were made from this grid
		for _, set := range grid[0] {
			if key, _, _ := strings.Cut(set, "="); key != "seed" { // a pool has several seeds
				comparison.AddVariedKey(key, runs)
			}
		}
	}
	comparison.ChooseColumns(s.Columns)
	page := filepath.Join(dir, record.ReportFile)
	if err := writeSweepReport(s, page, runs); err != nil {
		return err
	}
	failures := describeFailedRuns(comparison)
	table := display.FormatLaTeX(comparison.Table(), append(comparison.Notes(), failures...)...)
	if err := atomicfile.WriteBytes(filepath.Join(dir, "table.tex"), []byte(table)); err != nil {
		return err
	}
	switch {
	case c.JSON:
		err = console.PrintJSON(term.Out, comparison)
	case c.CSV:
		err = printComparisonCSV(term, comparison, comparison.ListVariedKeys())
	default:
		err = printSweepTables(term, s, comparison, runs)
	}
	if err != nil {
		return err
	}
	for _, sentence := range failures {
		fmt.Fprintln(term.Err, display.ReplaceUnprintable(sentence))
	}
	for _, p := range s.Pictures {
		picture, err := comparison.DrawPicture(runs, p)
		if err != nil {
			return err
		}
		if err := atomicfile.WriteBytes(filepath.Join(dir, p.File), picture); err != nil {
			return err
		}
		if missing := comparison.ListMissingGlyphs(p); missing != "" {
			fmt.Fprintf(term.Err, "weir: warning: the font of %s lacks the characters %.20q: use a file that ends in .svg\n", p.File, missing)
		}
	}
	if !c.Quiet && !c.JSON {
		printRowDescriptions(term.Err, comparison)
		if a, b := findRunsWithOneModel(runs); a != nil {
			fmt.Fprintf(term.Err, "weir: %s and %s end with the same model, bit for bit: their settings differ in nothing that training uses\n",
				filepath.Base(a.Dir), filepath.Base(b.Dir))
		}
		fmt.Fprintf(term.Err, "%s shows more: open it in a browser\n", page)
	}
	return nil
}

// writeSweepReport reloads the runs one at a time, since the analysis of waiting needs their updates.
func writeSweepReport(s sweep.Spec, path string, runs []*record.Loaded) error {
	if len(runs) == 1 {
		return report.WriteFile(path, runs, s.ComparisonTarget())
	}
	var dirs []string
	for _, r := range runs {
		dirs = append(dirs, r.Dir)
	}
	read, err := report.ReadRuns(dirs)
	if err != nil {
		return err
	}
	comparison, err := read.Compare(s.ComparisonTarget())
	if err != nil {
		return err
	}
	return read.WriteFile(path, comparison)
}

// printSweepTables prints the main comparison, and a table for each budget.
func printSweepTables(term console.Terminal, s sweep.Spec, comparison report.Comparison, runs []*record.Loaded) error {
	seeds := "1 seed"
	if s.Seeds > 1 {
		seeds = fmt.Sprintf("%d seeds; mean ± standard error", s.Seeds)
	}
	escape := func(text string) string { return display.EscapeBesideTable(term.Out, text) }
	fmt.Fprintf(term.Out, "%s (%s)\n\n", escape(s.Title), seeds)
	if err := display.PrintMetricTable(term.Out, comparison.Table()); err != nil {
		return err
	}
	if notes := comparison.Notes(); notes != nil {
		fmt.Fprintln(term.Out)
		for i, note := range notes {
			notes[i] = escape(note)
		}
		printTableNotes(term.Out, notes)
	}
	for _, caution := range comparison.Caveats() {
		fmt.Fprintf(term.Out, "\n%s\n", escape(caution))
	}
	for _, b := range s.Budgets {
		table, err := comparison.CompareAtBudget(runs, b)
		if err != nil {
			return err
		}
		fmt.Fprintf(term.Out, "\n%s\n\n", escape(b.Title))
		if err := display.PrintMetricTable(term.Out, table); err != nil {
			return err
		}
	}
	return nil
}

// findRunsWithOneModel returns the first two runs of one seed that have trained the same model, or nil.
func findRunsWithOneModel(runs []*record.Loaded) (a, b *record.Loaded) {
	byModel := map[string]*record.Loaded{}
	for _, run := range runs {
		key := fmt.Sprint(run.Summary.Seed, " ", run.Summary.ModelDigest)
		if first := byModel[key]; first != nil && run.Summary.ModelDigest != "" && run.Summary.Versions > 0 {
			return first, run
		}
		byModel[key] = run
	}
	return nil, nil
}
