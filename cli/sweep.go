package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"weir/config"
	"weir/internal/atomicfile"
	"weir/internal/dirlock"
	"weir/kind"
	"weir/ledger"
	"weir/problem"
	"weir/problem/program"
	"weir/record"
	"weir/report"
	"weir/simulate"
)

type sweepCmd struct {
	File  string   `arg:"" help:"The sweep, a YAML file, or the config of one run."`
	Set   []string `sep:"none" placeholder:"KEY=VALUE" help:"Change one key of every config. May be repeated."`
	Over  []string `sep:"none" placeholder:"KEY=A,B" help:"Run every config with each of these values. With several keys, with all combinations."`
	Seeds int      `placeholder:"N" help:"Runs of each config, with seeds 1 to N (default: the file's, or 3)."`
	Out   string   `placeholder:"DIR" help:"Folder for the sweep (default: runs/NAME, after the file)."`
	dataFolder
	Quiet bool `short:"q" help:"Print no progress."`
	JSON  bool `name:"json" help:"Print the comparison as JSON."`
}

func (sweepCmd) Help() string {
	return `Simulates several configs with several seeds, on all cores, and compares them. It prints the figures in which
they differ, as means ± standard errors over the seeds, and writes report.html with the curves. In a file or a pipe the
table is Markdown; table.tex has it for LaTeX.

The runs' folders stay. The same command continues an interrupted sweep, and repeats no finished run whose config and
data are still the same.

Examples:

  weir sweep configs/quickstart.yaml --over aggregate.kind=fedavg,fedbuff
  weir sweep mine.yaml --over "aggregate.size=3,10 outer.lr=0.1,0.3" --seeds 5
  weir sweep configs/experiments/asynchrony-10.yaml --data datasets

A sweep of different configs is a file such as this; only runs is needed:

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

// sweep is the file of a sweep.
type sweep struct {
	Title    string           `yaml:"title"`
	Seeds    int              `yaml:"seeds" range:"[1,1000000]"`
	Metric   string           `yaml:"metric"`
	Target   float64          `yaml:"target" range:"(,)"`
	Runs     []sweepRun       `yaml:"runs" example:"[{config: mine.yaml}]"`
	Budgets  []report.Budget  `yaml:"budgets" example:"[{of: bytes, run: a, at: 100, runs: [a, b]}]"` // further tables
	Pictures []report.Picture `yaml:"pictures" example:"[{file: accuracy.svg, against: time}]"`       // in the sweep's folder
}

type sweepRun struct {
	Name   string   `yaml:"name"`
	Config string   `yaml:"config"` // relative to the sweep
	Set    []string `yaml:"set" example:"[outer.lr=0.3]"`
	Over   string   `yaml:"over"` // as --over
}

// readSweep reads a sweep. A config is a sweep of one run.
func readSweep(path string) (sweep, error) {
	text, err := config.ReadFile(path)
	if err != nil {
		return sweep{}, usage("%s: %v", path, err)
	}
	s := sweep{Title: strings.TrimSuffix(filepath.Base(path), filepath.Ext(path)), Seeds: 3, Target: math.NaN()}
	places, err := config.Decode(path, text, &s)
	if !places.Has("runs") {
		return sweep{Title: s.Title, Seeds: 3, Target: math.NaN(), Runs: []sweepRun{{Config: filepath.Base(path)}}}, nil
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

// goal is what the runs are compared by; nil leaves it to the report.
func (s sweep) goal() *report.Target {
	if s.Metric == "" {
		return nil
	}
	return &report.Target{Metric: s.Metric, Value: s.Target}
}

// Run runs the sweep and prints its table.
func (c *sweepCmd) Run(ctx context.Context, term terminal) error {
	s, err := readSweep(c.File)
	if err != nil {
		return err
	}
	if s.Seeds = cmp.Or(c.Seeds, s.Seeds); s.Seeds < 1 {
		return usage("--seeds %d: must be at least 1", s.Seeds)
	}
	configs, err := c.configs(s)
	if err != nil {
		return err
	}
	dir := cmp.Or(c.Out, filepath.Join(runsFolder, strings.TrimSuffix(filepath.Base(c.File), filepath.Ext(c.File))))
	folder, err := dirlock.Take(dir)
	if errors.Is(err, dirlock.ErrTaken) {
		return usage("%v", err)
	} else if err != nil {
		return err
	}
	defer folder.Close() //nolint:errcheck // the end of the process releases it too
	ctx, end := folder.Until(ctx)
	defer end()
	runs, err := c.simulate(ctx, term, configs, dir)
	if errors.Is(err, context.Canceled) {
		fmt.Fprintln(term.err, "weir: interrupted; the same command continues the sweep")
		return errSilent
	} else if err != nil {
		return err
	}
	return c.publish(term, s, runs, dir)
}

// configs are those of all runs: with the first seed, then with the second, and so on. Equal ones
// run once.
func (c *sweepCmd) configs(s sweep) (all []config.Config, err error) {
	seen := map[string]bool{}
	for seed := 1; seed <= s.Seeds; seed++ {
		for _, r := range s.Runs {
			grid, err := parseOver(append([]string{r.Over}, c.Over...))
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
				found, err := combine(path, sets, [][]string{own}) // the config as it is, and with own
				if err == nil && seed == 1 {
					err = s.measured(path, slices.Concat(sets, found[len(found)-1].sets))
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

// measured refuses a metric that a config cannot have as its target, since it has no such metric.
func (s sweep) measured(path string, sets []string) error {
	if s.Metric == "" {
		return nil
	}
	value := s.Target
	if math.IsNaN(value) {
		value = 1 // in the range of every metric
	}
	_, err := config.Load(path, append(sets, fmt.Sprintf("stop.target={metric: %s, value: %g}", s.Metric, value)))
	if fault := (*config.Error)(nil); errors.As(err, &fault) {
		return usage("metric %s, target %g: %s: %v", s.Metric, value, path, fault.Err)
	}
	return err
}

// mostAtOnce bounds the memory for simulations side by side. Each uses several cores already.
const mostAtOnce = 4

// simulate runs the configs, several at once, except those that ran before.
func (c *sweepCmd) simulate(ctx context.Context, term terminal, configs []config.Config, dir string) ([]*record.Loaded, error) {
	earlier, changed, rules, err := runsIn(dir)
	if err != nil {
		return nil, err
	}
	p := &sweepProgress{show: newProgress(term.err, config.Config{Name: dir}, c.Quiet), done: make([]float64, len(configs))}
	defer p.show.done()
	runs := make([]*record.Loaded, len(configs))
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(min(runtime.GOMAXPROCS(0), mostAtOnce))
	if _, trains := configs[0].Problem.Config.(program.Config); trains { // on as many cores as it likes
		group.SetLimit(1)
	}
	if rules != ledger.NewestRules {
		p.say(fmt.Errorf("an earlier release began %s, so its runs keep rules %d and their defaults; for today's, choose another --out",
			dir, rules))
	}
	told := map[string]bool{}
	for i, cfg := range configs {
		if kept, err := cfg.WithDefaultsOf(rules); err == nil { // else that release had no such config
			cfg = kept
		}
		old := earlier[string(cfg.YAML())]
		if file := changed[string(cfg.YAML())]; old == "" && file != "" && !told[file] {
			told[file] = true
			p.say(fmt.Errorf("%s has changed: its runs begin again", file))
		}
		run, j, err := open(cfg, dir, old)
		group.Go(func() error {
			if j != nil {
				j.data, j.sweeps = c.again(), true
				run, err = p.simulate(running, j, c.Data, i)
			}
			if err != nil {
				return err
			}
			run.Updates, run.Commits = nil, nil // most of its memory, for figures that a sweep does not show
			runs[i] = run
			p.at(i, cfg, simulate.Progress{Done: 1, Row: record.VersionRow{Version: run.Summary.Versions}})
			return nil
		})
		if running.Err() != nil {
			break
		}
	}
	return runs, cmp.Or(group.Wait(), ctx.Err())
}

// open returns the run of a config if the folder old has it, or else what is left to do: the rest
// of the unfinished run in old, or a new run.
func open(cfg config.Config, dir, old string) (*record.Loaded, *job, error) {
	if old == "" {
		folder, err := newFolder("", dir, cfg.Name)
		if err != nil {
			return nil, nil, err
		}
		j, err := begin(cfg, folder)
		return nil, j, err
	}
	by, err := record.StoppedBy(old)
	if err != nil {
		return nil, nil, err
	}
	if by == "" {
		j, err := resume(old, nil)
		return nil, j, err
	}
	run, err := record.Open(old)
	return run, nil, err
}

// runsIn finds the runs in a sweep's folder that are finished or can be continued, by their
// configs. For runs of other data it returns the name of a file that has changed since. The
// rules are the oldest of these runs: all runs of a sweep follow them, so that they can be compared.
func runsIn(dir string) (found, changed map[string]string, rules ledger.Rules, err error) {
	folders, err := os.ReadDir(dir)
	if err != nil {
		return nil, nil, 0, err
	}
	found, changed, rules = map[string]string{}, map[string]string{}, ledger.NewestRules
	now := digests{}
	for _, f := range folders {
		own := filepath.Join(dir, f.Name())
		cfg, err := config.LoadRun(filepath.Join(own, record.ConfigFile), nil)
		if err != nil {
			continue // no run, or one of another version of weir
		}
		file, err := now.changed(own, cfg)
		if err != nil {
			return nil, nil, 0, err
		}
		if file != "" {
			changed[string(cfg.YAML())] = file
			continue
		}
		by, err := record.StoppedBy(own)
		if _, saved := os.Stat(filepath.Join(own, checkpointFile)); err == nil && (by != "" || saved == nil) {
			found[string(cfg.YAML())], rules = own, min(rules, cfg.Rules())
		}
	}
	return found, changed, rules, nil
}

// publish writes the report and the pictures, and prints the tables.
func (c *sweepCmd) publish(term terminal, s sweep, runs []*record.Loaded, dir string) error {
	comparison, err := report.Compare(runs, s.goal())
	if err != nil {
		return err
	}
	page := filepath.Join(dir, record.ReportFile)
	if err := s.writePage(page, runs); err != nil {
		return err
	}
	if err := atomicfile.WriteBytes(filepath.Join(dir, "table.tex"), []byte(latex(comparison.Table()))); err != nil {
		return err
	}
	if c.JSON {
		err = printJSON(term.out, comparison)
	} else {
		err = s.print(term, comparison, runs)
	}
	if err != nil {
		return err
	}
	for _, p := range s.Pictures {
		picture, err := comparison.Draw(runs, p)
		if err != nil {
			return err
		}
		if err := atomicfile.WriteBytes(filepath.Join(dir, p.File), []byte(picture)); err != nil {
			return err
		}
	}
	if !c.Quiet && !c.JSON {
		fmt.Fprintf(term.err, "%s shows more: open it in a browser\n", page)
	}
	return nil
}

// writePage reads the runs again, one at a time: what they waited for takes their updates.
func (s sweep) writePage(path string, runs []*record.Loaded) error {
	if len(runs) == 1 {
		return report.WriteFile(path, runs, s.goal())
	}
	var dirs []string
	for _, r := range runs {
		dirs = append(dirs, r.Dir)
	}
	read, err := report.Read(dirs)
	if err != nil {
		return err
	}
	comparison, err := read.Compare(s.goal())
	if err != nil {
		return err
	}
	return read.WriteFile(path, comparison)
}

// print prints the tables.
func (s sweep) print(term terminal, comparison report.Comparison, runs []*record.Loaded) error {
	seeds := "1 seed"
	if s.Seeds > 1 {
		seeds = fmt.Sprintf("%d seeds; mean ± standard error", s.Seeds)
	}
	fmt.Fprintf(term.out, "%s (%s)\n\n", s.Title, seeds)
	if err := printFigures(term.out, comparison.Table()); err != nil {
		return err
	}
	for _, caution := range comparison.Cautions() {
		fmt.Fprintf(term.out, "\n%s\n", caution)
	}
	for _, b := range s.Budgets {
		table, err := comparison.Within(runs, b)
		if err != nil {
			return err
		}
		fmt.Fprintf(term.out, "\n%s\n\n", b.Title)
		if err := printFigures(term.out, table); err != nil {
			return err
		}
	}
	return nil
}

// printFigures prints a table for people on a terminal, and as Markdown elsewhere.
func printFigures(out io.Writer, rows [][]string) error {
	if isTerminal(out) {
		return printSideBySide(out, rows)
	}
	_, err := io.WriteString(out, markdown(rows))
	return err
}

// markdown writes a table whose first row has the names of the columns.
func markdown(rows [][]string) string {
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

// sweepProgress shows the progress of simulations side by side.
type sweepProgress struct {
	mu   sync.Mutex
	show *progress
	done []float64 // by run, from 0 to 1
}

func (p *sweepProgress) at(i int, cfg config.Config, at simulate.Progress) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done[i] = at.Done
	sum, over := 0.0, 0
	for _, d := range p.done {
		sum += d
		if d == 1 {
			over++
		}
	}
	p.show.say(sum/float64(len(p.done)), func() string {
		return fmt.Sprintf("%d of %d runs  %s, seed %d: version %d", over, len(p.done), cfg.Name, cfg.Seed, at.Row.Version)
	})
}

// simulate runs the job of run i. A run that diverges is a result, too.
func (p *sweepProgress) simulate(ctx context.Context, j *job, data string, i int) (*record.Loaded, error) {
	run, _, err := j.simulate(ctx, simulate.Options{
		Machine: problem.Machine{Data: data}, Progress: func(at simulate.Progress) { p.at(i, j.cfg, at) }, Warn: p.say,
	})
	if diverged := (*simulate.DivergedError)(nil); errors.As(err, &diverged) {
		p.say(fmt.Errorf("%s: %w", j.dir, err))
		err = nil
	}
	if err == nil {
		for _, warning := range run.Summary.Warnings {
			p.say(fmt.Errorf("%s: warning: %s", j.dir, warning))
		}
	}
	return run, err
}

func (p *sweepProgress) say(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.show.note(err.Error())
}
