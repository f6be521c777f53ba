package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"weir/cli/console"
	"weir/config"
	"weir/internal/atomicfile"
	"weir/internal/dirlock"
	"weir/internal/words"
	"weir/kind"
	"weir/ledger"
	"weir/problem"
	"weir/problem/program"
	"weir/record"
	"weir/report"
	"weir/simulate"
)

type sweepCmd struct {
	File  string   `arg:"" help:"The sweep, a YAML file, the config of one run, or the folder of a Flower app."`
	Set   []string `sep:"none" placeholder:"KEY=VALUE" help:"Override one key in every config. May be repeated."`
	Over  []string `sep:"none" placeholder:"KEY=A,B" help:"Grid search: run every config with each of these values. Several keys give all combinations."`
	Seeds int      `placeholder:"N" help:"Runs of each config, with seeds 1 to N (default: the file's, or 3)."`
	Out   string   `placeholder:"DIR" help:"Folder for the sweep (default: runs/NAME, named after the file)."`
	Shard string   `placeholder:"I/N" xor:"shard" help:"Simulate only part I of N of the runs, from 0/N. The same command without --shard then prints the table."`
	Jobs  int      `short:"j" placeholder:"N" help:"Runs to simulate at the same time (default: one for each core, at most 4; with a trainer, 1)."`
	dataFlag
	Quiet bool `short:"q" help:"Print no progress."`
	JSON  bool `name:"json" xor:"shard" help:"Print the comparison as JSON."`
}

func (sweepCmd) Help() string {
	return `Simulates several configs with several seeds, on all cores, and compares them. It prints the metrics in which they
differ, as means ± standard errors over the seeds, and writes report.html with the curves. If the output is a file or a pipe,
the table is Markdown; table.tex has it as LaTeX.

The run folders are kept. The same command resumes an interrupted sweep, and skips every finished run whose config and data
are unchanged.

Machines that share the sweep's folder can divide the runs with --shard. scripts/slurm and scripts/kubernetes have recipes.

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
  runs:                        # the others are compared with the first
    - {name: fedavg, config: fedavg.yaml}
    - {name: fedbuff, config: fedbuff.yaml, set: [outer.lr=0.3], over: "aggregate.size=3,10"}
  pictures:                    # for a paper, in the sweep's folder; against time, bytes, samples or versions
    - {file: accuracy.svg, title: Two policies, against: time}
  budgets:                     # more tables: runs at the cost that one of them had at a version
    - {title: At equal bytes, of: bytes, run: fedavg, at: 100, runs: [fedavg, "fedbuff, aggregate.size=3"]}`
}

// sweepSpec is the content of a sweep's YAML file.
type sweepSpec struct {
	Title    string           `yaml:"title"`
	Seeds    int              `yaml:"seeds" range:"[1,1000000]"`
	Metric   string           `yaml:"metric"`
	Target   float64          `yaml:"target" range:"(,)"`
	Runs     []sweepRunSpec   `yaml:"runs" example:"[{config: mine.yaml}]"`
	Budgets  []report.Budget  `yaml:"budgets" example:"[{of: bytes, run: a, at: 100, runs: [a, b]}]"` // each adds a table of the runs at equal cost
	Pictures []report.Picture `yaml:"pictures" example:"[{file: accuracy.svg, against: time}]"`       // written into the sweep's folder
}

type sweepRunSpec struct {
	Name   string   `yaml:"name"`
	Config string   `yaml:"config"` // path relative to the sweep's file
	Set    []string `yaml:"set" example:"[outer.lr=0.3]"`
	Over   string   `yaml:"over"` // same syntax as --over
}

// readSweep reads a sweep's file. An ordinary config is treated as a sweep of one run.
func readSweep(path string) (sweepSpec, error) {
	if dir, found := findFlowerAppFolder(path); found {
		dir, err := filepath.Abs(dir)
		app := dir
		if strings.HasSuffix(path, ".py") {
			app = filepath.Join(dir, filepath.Base(path))
		}
		return sweepSpec{Title: filepath.Base(dir), Seeds: 3, Target: math.NaN(), Runs: []sweepRunSpec{{Config: app}}}, err
	}
	text, err := config.ReadFile(path)
	if err != nil {
		return sweepSpec{}, console.Usagef("%s: %v", path, err)
	}
	s := sweepSpec{Title: strings.TrimSuffix(filepath.Base(path), filepath.Ext(path)), Seeds: 3, Target: math.NaN()}
	places, err := config.Decode(path, text, &s)
	if !places.Has("runs") {
		return sweepSpec{Title: s.Title, Seeds: 3, Target: math.NaN(), Runs: []sweepRunSpec{{Config: filepath.Base(path)}}}, nil
	}
	if err != nil {
		return s, err
	}
	var faults []error
	fault := func(key string, f *kind.Fault) {
		if f != nil {
			faults = append(faults, places.Fault(key+"."+f.Key, "%w", f.Err))
		}
	}
	for i, b := range s.Budgets {
		fault(fmt.Sprintf("budgets[%d]", i), b.Check())
	}
	for i, p := range s.Pictures {
		fault(fmt.Sprintf("pictures[%d]", i), p.Check())
	}
	if s.Metric == "" && !math.IsNaN(s.Target) {
		faults = append(faults, places.Fault("target", "needs metric, such as test_accuracy"))
	}
	return s, errors.Join(faults...)
}

// target returns the target by which the runs are compared, or nil to let the report choose one.
func (s sweepSpec) target() *report.Target {
	if s.Metric == "" {
		return nil
	}
	return &report.Target{Metric: s.Metric, Value: s.Target}
}

// Run runs the sweep and prints its table.
func (c *sweepCmd) Run(ctx context.Context, term console.Terminal) error {
	part, err := parseShard(c.Shard)
	if err != nil {
		return err
	}
	if c.Jobs < 0 {
		return console.Usagef("--jobs %d: must be at least 1", c.Jobs)
	}
	s, err := readSweep(c.File)
	if err != nil {
		return err
	}
	if s.Seeds = cmp.Or(c.Seeds, s.Seeds); s.Seeds < 1 {
		return console.Usagef("--seeds %d: must be at least 1", s.Seeds)
	}
	configs, err := c.expandConfigs(s)
	if err != nil {
		return err
	}
	name := strings.TrimSuffix(filepath.Base(c.File), filepath.Ext(c.File))
	if _, found := findFlowerAppFolder(c.File); found {
		name = s.Title
	}
	dir := cmp.Or(c.Out, filepath.Join(runsFolder, name))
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
	runs, err := c.simulateAll(ctx, term, configs, part.selectRuns(len(configs), s.Seeds), dir)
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

// expandConfigs returns the configs of all runs, ordered by seed. Duplicates are dropped, so each
// distinct config runs once.
func (c *sweepCmd) expandConfigs(s sweepSpec) (all []config.Config, err error) {
	seen := map[string]bool{}
	for seed := 1; seed <= s.Seeds; seed++ {
		for _, r := range s.Runs {
			grid, err := parseGrid(append([]string{r.Over}, c.Over...))
			if err != nil {
				return nil, err
			}
			path := r.Config
			if !filepath.IsAbs(path) {
				path = filepath.Join(filepath.Dir(c.File), path)
			}
			sets := append(slices.Concat(r.Set, c.Set), fmt.Sprintf("seed=%d", seed))
			if r.Name != "" {
				sets = append(sets, "name="+r.Name)
			}
			for _, own := range grid {
				found, err := loadVariants(path, sets, [][]string{own}) // the last variant has this grid point's overrides
				if err == nil && seed == 1 {
					err = s.validateMetric(path, slices.Concat(sets, found[len(found)-1].overrides))
				}
				if err != nil {
					return nil, err
				}
				cfg := found[len(found)-1].Config
				if text := string(cfg.YAML()); !seen[text] {
					seen[text] = true
					all = append(all, cfg)
				}
			}
		}
	}
	return all, nil
}

// validateMetric rejects the sweep's metric if the config does not measure it.
func (s sweepSpec) validateMetric(path string, sets []string) error {
	if s.Metric == "" {
		return nil
	}
	value := s.Target
	if math.IsNaN(value) {
		value = 1 // 1 is a valid target for every metric
	}
	_, err := loadConfig(path, append(sets, fmt.Sprintf("stop.target={metric: %s, value: %g}", s.Metric, value)))
	if fault := (*config.Error)(nil); errors.As(err, &fault) {
		return console.Usagef("metric %s, target %g: %s: %v", s.Metric, value, path, fault.Err)
	}
	return err
}

// maxParallelSimulations bounds the memory of a sweep without --jobs. Each simulation already uses several cores.
const maxParallelSimulations = 4

// countJobs returns the number of runs to simulate at the same time.
func (c *sweepCmd) countJobs(cfg config.Config) int {
	if _, trains := cfg.Problem.Config.(program.Config); trains { // an external trainer may use all cores itself
		return cmp.Or(c.Jobs, 1)
	}
	return cmp.Or(c.Jobs, min(runtime.GOMAXPROCS(0), maxParallelSimulations))
}

// simulateAll runs the configs with the given indices in parallel, and reuses the results of earlier
// invocations. It returns a record for each index.
func (c *sweepCmd) simulateAll(ctx context.Context, term console.Terminal, configs []config.Config, indices []int, dir string,
) ([]*record.Loaded, error) {
	folder, err := openSweepFolder(dir, c.Data)
	if err != nil {
		return nil, err
	}
	p := &sweepProgress{
		display:       newProgressDisplay(term.Err, config.Config{Name: dir}, c.Quiet),
		fractionsDone: make([]float64, len(indices)), changedFiles: map[string]bool{},
	}
	defer p.display.clearLine()
	runs := make([]*record.Loaded, len(indices))
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(c.countJobs(configs[0]))
	rules, numbers := folder.rules, numberRunsByName(configs)
	if rules != ledger.NewestRules {
		p.printNotice(fmt.Errorf("an earlier release began %s, so its runs keep rules %d and their defaults; for the current ones, choose another --out",
			dir, rules))
	}
	for i, index := range indices {
		cfg := configs[index]
		if kept, err := cfg.WithDefaultsOf(rules); err == nil { // this fails if that release did not support the config
			cfg = kept
		}
		// Runs are opened in order, because a run whose folder is taken gets the next free number.
		run, j, release, err := c.openRun(running, folder, p, cfg, numbers[index])
		group.Go(func() error {
			defer release()
			if j != nil {
				j.dataFlag, j.inSweep = c.formatDataFlag(), true
				run, err = p.simulate(running, j, c.Data, i)
			}
			if err != nil {
				return err
			}
			run.Updates, run.Commits = nil, nil // frees the bulk of the record, which a sweep does not show
			runs[i] = run
			p.update(i, cfg, simulate.Progress{Done: 1, Row: record.VersionRow{Version: run.Summary.Versions}})
			return nil
		})
		if running.Err() != nil {
			break
		}
	}
	return runs, cmp.Or(group.Wait(), ctx.Err())
}

// numberRunsByName returns the position of each config among those of its name, from 1.
func numberRunsByName(configs []config.Config) []int {
	numbers, counts := make([]int, len(configs)), map[string]int{}
	for i, cfg := range configs {
		counts[cfg.Name]++
		numbers[i] = counts[cfg.Name]
	}
	return numbers
}

// openRun returns the record of a finished run of cfg, or else the run to simulate. The caller must
// call release after that run, and also after an error.
func (c *sweepCmd) openRun(ctx context.Context, folder *sweepFolder, p *sweepProgress, cfg config.Config, number int,
) (run *record.Loaded, j *folderRun, release func(), err error) {
	release = func() {}
	if c.Shard != "" { // a plain sweep has the whole folder to itself
		claim, err := folder.claimRun(ctx, cfg, func() {
			p.printNotice(fmt.Errorf("another process is simulating %s, seed %d: waiting for it", cfg.Name, cfg.Seed))
		})
		if err != nil {
			return nil, nil, release, err
		}
		release = func() { claim.Remove() } //nolint:errcheck // the lock is also released when the process exits
	}
	existingDir, changedFile := folder.findRun(cfg)
	if changedFile != "" {
		p.reportChangedFile(changedFile)
	}
	run, j, err = folder.openRun(cfg, number, existingDir)
	return run, j, release, err
}

// writeResults writes the report and the charts, and prints the tables.
func (c *sweepCmd) writeResults(term console.Terminal, s sweepSpec, runs []*record.Loaded, dir string) error {
	comparison, err := report.Compare(runs, s.target())
	if err != nil {
		return err
	}
	page := filepath.Join(dir, record.ReportFile)
	if err := s.writeReport(page, runs); err != nil {
		return err
	}
	if err := atomicfile.WriteBytes(filepath.Join(dir, "table.tex"), []byte(formatLaTeX(comparison.Table()))); err != nil {
		return err
	}
	if c.JSON {
		err = console.PrintJSON(term.Out, comparison)
	} else {
		err = s.printTables(term, comparison, runs)
	}
	if err != nil {
		return err
	}
	for _, p := range s.Pictures {
		picture, err := comparison.DrawPicture(runs, p)
		if err != nil {
			return err
		}
		if err := atomicfile.WriteBytes(filepath.Join(dir, p.File), []byte(picture)); err != nil {
			return err
		}
	}
	if !c.Quiet && !c.JSON {
		if a, b := findRunsWithOneModel(runs); a != nil {
			fmt.Fprintf(term.Err, "weir: %s and %s end with the same model, bit for bit: their settings differ in nothing that training uses\n",
				filepath.Base(a.Dir), filepath.Base(b.Dir))
		}
		fmt.Fprintf(term.Err, "%s shows more: open it in a browser\n", page)
	}
	return nil
}

// writeReport reloads the runs one at a time, since the analysis of waiting needs their updates.
func (s sweepSpec) writeReport(path string, runs []*record.Loaded) error {
	if len(runs) == 1 {
		return report.WriteFile(path, runs, s.target())
	}
	var dirs []string
	for _, r := range runs {
		dirs = append(dirs, r.Dir)
	}
	read, err := report.ReadRuns(dirs)
	if err != nil {
		return err
	}
	comparison, err := read.Compare(s.target())
	if err != nil {
		return err
	}
	return read.WriteFile(path, comparison)
}

// printTables prints the main comparison, and a table for each budget.
func (s sweepSpec) printTables(term console.Terminal, comparison report.Comparison, runs []*record.Loaded) error {
	seeds := "1 seed"
	if s.Seeds > 1 {
		seeds = fmt.Sprintf("%d seeds; mean ± standard error", s.Seeds)
	}
	fmt.Fprintf(term.Out, "%s (%s)\n\n", s.Title, seeds)
	if err := printMetricTable(term.Out, comparison.Table()); err != nil {
		return err
	}
	for _, caution := range comparison.Caveats() {
		fmt.Fprintf(term.Out, "\n%s\n", caution)
	}
	for _, b := range s.Budgets {
		table, err := comparison.CompareAtBudget(runs, b)
		if err != nil {
			return err
		}
		fmt.Fprintf(term.Out, "\n%s\n\n", b.Title)
		if err := printMetricTable(term.Out, table); err != nil {
			return err
		}
	}
	return nil
}

// printMetricTable prints aligned columns on a terminal, and Markdown elsewhere.
func printMetricTable(out io.Writer, rows [][]string) error {
	if isTerminal(out) {
		return printSideBySide(out, rows)
	}
	_, err := io.WriteString(out, formatMarkdown(rows))
	return err
}

// formatMarkdown formats a table whose first row has the column names.
func formatMarkdown(rows [][]string) string {
	var b strings.Builder
	for i, row := range rows {
		for _, cell := range row {
			b.WriteString("| " + strings.NewReplacer("|", `\|`, "\n", " ").Replace(cell) + " ")
		}
		b.WriteString("|\n")
		if i == 0 {
			b.WriteString(strings.Repeat("|---", len(row)) + "|\n")
		}
	}
	return b.String()
}

// sweepProgress shows the combined progress of parallel simulations.
type sweepProgress struct {
	mu            sync.Mutex
	display       *progressDisplay
	fractionsDone []float64       // progress of each run, from 0 to 1
	changedFiles  map[string]bool // the input files whose change has been reported
}

func (p *sweepProgress) update(i int, cfg config.Config, at simulate.Progress) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fractionsDone[i] = at.Done
	sum, over := 0.0, 0
	for _, d := range p.fractionsDone {
		sum += d
		if d == 1 {
			over++
		}
	}
	p.display.update(sum/float64(len(p.fractionsDone)), func() string {
		return fmt.Sprintf("%d of %d runs  %s, seed %d: version %d", over, len(p.fractionsDone), cfg.Name, cfg.Seed, at.Row.Version)
	})
}

// simulate runs run i of the sweep. Divergence counts as a result, not as an error.
func (p *sweepProgress) simulate(ctx context.Context, j *folderRun, data string, i int) (*record.Loaded, error) {
	run, _, err := j.simulate(ctx, simulate.Options{
		Machine: problem.Machine{Data: data}, Progress: func(at simulate.Progress) { p.update(i, j.cfg, at) }, Warn: p.printNotice,
	})
	if diverged := (*simulate.DivergedError)(nil); errors.As(err, &diverged) {
		p.printNotice(fmt.Errorf("%s: %w", j.dir, err))
		err = nil
	}
	if err == nil {
		for _, warning := range run.Summary.Warnings {
			p.printNotice(fmt.Errorf("%s: warning: %s", j.dir, warning))
		}
	}
	return run, err
}

func (p *sweepProgress) printNotice(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.display.printNotice(err.Error())
}

// reportChangedFile says once why the runs that read a file are not reused.
func (p *sweepProgress) reportChangedFile(file string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.changedFiles[file] {
		p.changedFiles[file] = true
		p.display.printNotice(file + " has changed: its runs begin again")
	}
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
