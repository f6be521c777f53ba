package sweep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"

	"golang.org/x/sync/errgroup"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/cli/internal/runfolder"
	"weir/config"
	"weir/internal/finding"
	"weir/internal/words"
	"weir/problem"
	"weir/problem/program"
	"weir/record"
	"weir/simulate"
)

// maxParallelSimulations bounds the memory of a sweep without --jobs. Each simulation already uses several cores.
const maxParallelSimulations = 4

// Runner simulates the runs of a sweep.
type Runner struct {
	Data     string // the folder of the data sets
	DataFlag string // the --data flag for follow-up commands, or ""
	Metric   string // the metric that ranks the runs, or ""
	Jobs     int    // runs at the same time; 0 chooses
	IsShard  bool   // other processes may work in the same folder
	Quiet    bool

	guessesTest map[[2]string]bool // by problem.dataset and problem.test: see requestMetric
}

// countJobs returns the number of runs to simulate at the same time.
func (c *Runner) countJobs(cfg config.Config) int {
	if _, trains := cfg.Problem.Config.(program.Config); trains { // an external trainer may use all cores itself
		return cmp.Or(c.Jobs, 1)
	}
	return cmp.Or(c.Jobs, min(runtime.GOMAXPROCS(0), maxParallelSimulations))
}

// SimulateAll runs the configs with the given indices in parallel, and reuses the results of earlier
// invocations. It returns a record for each index.
func (c *Runner) SimulateAll(ctx context.Context, term console.Terminal, configs []config.Config, indices []int, dir string,
) ([]*record.Loaded, error) {
	folder, err := openFolder(dir, c.Data)
	if err != nil {
		return nil, err
	}
	p := &sweepProgress{
		display:       display.NewProgress(term.Err, config.Config{Name: dir}, c.Quiet),
		fractionsDone: make([]float64, len(indices)), shownNotices: map[string]bool{},
	}
	defer p.display.ClearLine()
	runs := make([]*record.Loaded, len(indices))
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(c.countJobs(configs[0]))
	numbers := numberRunsByName(configs)
	c.guessesTest = map[[2]string]bool{}
	reused := 0
	for i, index := range indices {
		cfg := c.requestMetric(configs[index])
		// Runs are opened in order, because a run whose folder is taken gets the next free number.
		run, j, release, err := c.openRun(running, folder, p, cfg, numbers[index])
		if run != nil {
			reused++
		}
		group.Go(func() error {
			defer release()
			if j != nil {
				j.DataFlag, j.InSweep = c.DataFlag, true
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
	if err := cmp.Or(group.Wait(), ctx.Err()); err != nil {
		return runs, err
	}
	p.display.PrintLine(fmt.Sprintf("reused %d of %s", reused, words.Count(len(runs), "run")))
	return runs, nil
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
func (c *Runner) openRun(ctx context.Context, folder *sweepFolder, p *sweepProgress, cfg config.Config, number int,
) (run *record.Loaded, j *runfolder.Run, release func(), err error) {
	release = func() {}
	if c.IsShard { // a plain sweep has the whole folder to itself
		claim, err := folder.claimRun(ctx, cfg, func() {
			p.printNotice(fmt.Errorf("another process is simulating %s, seed %d: waiting for it", cfg.Name, cfg.Seed))
		})
		if err != nil {
			return nil, nil, release, err
		}
		release = func() { claim.Remove() } //nolint:errcheck // the lock is also released when the process exits
	}
	found, err := folder.findRun(cfg)
	switch {
	case err != nil:
		return nil, nil, release, err
	case found.isPresumed:
		p.printOnce("", display.ReplaceUnprintable(found.changedFile)+" has changed, and the trainer may load it unseen: "+
			"its runs begin again; if it does not, set problem.loaded_code_only: true")
	case found.changedFile != "":
		p.printOnce("", display.ReplaceUnprintable(found.changedFile)+" has changed: its runs begin again")
	case found.lacksCode:
		p.printOnce("", "some reused runs have no record of their code: if it has changed since, choose another --out")
	}
	run, j, err = folder.openRun(cfg, number, found.dir)
	return run, j, release, err
}

// sweepProgress shows the combined progress of parallel simulations.
type sweepProgress struct {
	mu            sync.Mutex
	display       *display.Progress
	fractionsDone []float64 // progress of each run, from 0 to 1
	shownNotices  map[string]bool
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
	p.display.Update(sum/float64(len(p.fractionsDone)), func() string {
		return fmt.Sprintf("%d of %d runs  %s, seed %d: version %d", over, len(p.fractionsDone), cfg.Name, cfg.Seed, at.Row.Version)
	})
}

// simulate runs run i of the sweep. Divergence counts as a result, not as an error.
func (p *sweepProgress) simulate(ctx context.Context, j *runfolder.Run, data string, i int) (*record.Loaded, error) {
	warn := func(err error) {
		prefix := ""
		if f := new(finding.Finding); errors.As(err, f) && f.IsAboutResult() {
			prefix = j.Dir + ": "
		}
		p.printOnce(prefix, err.Error())
	}
	run, _, err := j.Simulate(ctx, simulate.Options{
		Machine: problem.Machine{Data: data}, Progress: func(at simulate.Progress) { p.update(i, j.Config, at) }, Warn: warn,
	})
	if diverged := (*simulate.DivergedError)(nil); errors.As(err, &diverged) {
		p.printNotice(fmt.Errorf("%s: %w", j.Dir, err))
		err = nil
	}
	if err == nil {
		for _, warning := range runfolder.ListNewWarnings(&run.Summary, &j.Shown) {
			p.printNotice(fmt.Errorf("%s: %s", j.Dir, warning))
		}
	}
	return run, err
}

func (p *sweepProgress) printNotice(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.display.PrintNotice(err.Error())
}

// printOnce prints a notice after a prefix, unless another run has had the same notice.
func (p *sweepProgress) printOnce(prefix, text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.shownNotices[text] {
		p.shownNotices[text] = true
		p.display.PrintNotice(prefix + text)
	}
}
