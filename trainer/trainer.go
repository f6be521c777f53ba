package trainer

import (
	"context"
	"errors"
	"math"
	"runtime"
	"slices"
	"strings"
	"sync"
	"unsafe"

	"weir/internal/safetensors"
	"weir/problem"
	"weir/vec"
)

// Run is what a program is told of its run.
type Run struct {
	Name    string `json:"run"`
	Kind    string `json:"kind"` // sim or cluster
	Seed    uint64 `json:"seed,string"`
	Clients int    `json:"clients"`
	Args    any    `json:"args"`  // the program's own settings
	Local   any    `json:"local"` // the section local of the config

	// Rules are those that the run began with. A trainer keeps to what it did under them.
	Rules problem.Rules `json:"rules"`

	// LR returns the learning rate of a round that starts from a version; nil if it never changes.
	LR func(version uint64) float64 `json:"-"`

	// Start has the tensors of problem.start, of which the program loads those that do not travel.
	Start map[string]safetensors.Tensor `json:"start,omitempty"`

	// Model has the trained tensors of a program that combines updates, and trains nothing itself.
	Model *Model `json:"model,omitempty"`
}

// Pool is a number of processes of one program, as a problem.
type Pool[T vec.Float] struct {
	*pool
	*problem.Description
}

// Open starts the processes, and returns when the first has described its model.
func Open[T vec.Float](ctx context.Context, c Config, r Run) (*Pool[T], error) {
	if err := c.resolveDevices(); err != nil {
		return nil, err
	}
	if c.Isolate {
		c.Processes = r.Clients
	}
	p := &pool{config: c, run: r, float: 8 * vec.Size[T](), over: make(chan struct{}), crashes: map[string]int{}}
	p.change = sync.NewCond(&p.mu)
	p.kept = make([]bool, c.processes())
	if err := p.open(ctx); err != nil {
		return nil, errors.Join(err, p.Close())
	}
	return &Pool[T]{p, p.description}, nil
}

// open starts the processes, and waits until they have described the problem. With isolated clients
// the first can do that, unless only a client's own process knows how much data it has.
func (p *pool) open(ctx context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := p.config.Hosted
	if len(all) == 0 || !p.config.Isolate {
		all = make([]uint32, len(p.kept))
		for i := range all {
			all[i] = uint32(i)
		}
	}
	p.launch(int(all[0]))
	err := p.until(ctx, func() bool { return len(p.sessions) > 0 && p.sessions[0].ready })
	if err != nil || p.config.Isolate && !p.description.Private {
		return err
	}
	for i, number := range all {
		p.launch(int(number))
		if last := i - runtime.GOMAXPROCS(0); p.description.Private && last >= 0 { // large libraries load on all cores
			if err := p.until(ctx, func() bool { return p.description.Samples[all[last]] > 0 }); err != nil {
				return err
			}
		}
	}
	return p.until(ctx, func() bool {
		return !p.description.Private || !slices.ContainsFunc(all, func(i uint32) bool { return p.description.Samples[i] == 0 })
	})
}

// until waits for a condition, which the caller's lock protects.
func (p *pool) until(ctx context.Context, holds func() bool) error {
	for p.fatal == nil && ctx.Err() == nil {
		if holds() {
			return nil
		}
		p.wait(ctx)
	}
	if p.fatal != nil {
		return p.fatal
	}
	return ctx.Err()
}

// Close ends all processes. Those without work end by themselves.
func (p *pool) Close() error {
	p.finish(errClosed)
	p.mu.Lock()
	var idle, others []*session
	for _, s := range p.sessions {
		if s.ready && s.busy == 0 {
			idle = append(idle, s)
		} else {
			others = append(others, s)
		}
	}
	p.mu.Unlock()
	for _, s := range others {
		p.all.Go(func() { s.end(0) })
	}
	for _, s := range idle {
		p.all.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), graceTime)
			defer cancel()
			_ = s.send(ctx, stop{"stop", "the run is over"}, nil, nil) // else its connection is closed, which says the same
			s.end(graceTime)
		})
	}
	p.all.Wait()
	return nil
}

// Start implements problem.Problem.
func (p *Pool[T]) Start(x []T) error {
	return p.ask(context.Background(), request{Op: "start"}, nil, nil, func(slot []byte, _ *answer) error {
		vec.Read(x, slot)
		return p.finite(x, "starts with a value that is not a number")
	})
}

// Operator implements problem.Problem: the pool is its own.
func (p *Pool[T]) Operator() problem.Operator[T] { return p }

// Work implements problem.Operator. It may be called concurrently.
func (p *Pool[T]) Work(ctx context.Context, r problem.Round, x, delta []T) (problem.Report, error) {
	var report problem.Report
	m := request{Op: "work", Client: r.Client, Round: r.Number, Version: r.Version, Seed: r.Seed, Epochs: r.Epochs, Steps: r.Steps}
	if p.run.LR != nil {
		m.LR = p.run.LR(r.Version)
		if m.LR == 0 && p.run.Rules.Number() >= 4 { // it has underflowed; without the field the base rate would apply
			m.LR = math.SmallestNonzeroFloat64
		}
	}
	err := p.ask(ctx, m, r.State, put(x), func(slot []byte, a *answer) error {
		if a.Samples < 0 || a.Steps < 0 {
			return broken("reports %d samples and %d steps: must not be negative", a.Samples, a.Steps)
		}
		if !(a.ESS >= 0) || a.ESS > 0 && a.Samples == 0 {
			return broken("reports an effective sample size of %g for %d samples", a.ESS, a.Samples)
		}
		report = problem.Report{Loss: a.Loss, RMS: a.RMS, Steps: a.Steps, Samples: a.Samples, ESS: a.ESS, State: a.state}
		report.Metrics = reported(a.Metrics)
		if err := report.Metrics.CheckReported(); err != nil {
			return broken("reports %w", err)
		}
		if a.Loss == unmeasured {
			report.Loss, report.Unmeasured = 0, true
		}
		if a.Samples == 0 && (a.Loss == 0 || math.IsNaN(a.Loss)) { // the mean over no samples
			report.Loss, report.Unmeasured = 0, true
		}
		// The program may still write into the slot, so only delta counts. As in other problems, a
		// round that diverged has a loss that is not a number.
		if !vec.Change(delta, x, view[T](slot)) {
			report.Loss = math.NaN()
		}
		return nil
	})
	return report, p.failure(err)
}

// reported returns the metrics of a round by name, without those that are no numbers.
func reported(values map[string]float64) (metrics problem.Metrics) {
	for name, v := range values {
		if !math.IsNaN(v) {
			metrics = append(metrics, problem.Metric{Name: name, Value: v})
		}
	}
	slices.SortFunc(metrics, func(a, b problem.Metric) int { return strings.Compare(a.Name, b.Name) })
	return metrics
}

// failure returns the error of a request as one that concerns it alone, unless the pool is over.
func (p *pool) failure(err error) error {
	var e *Error
	if !errors.As(err, &e) || e.fatal || p.isOver() != nil {
		return err
	}
	return &problem.Failure{What: problem.Brief(strings.TrimPrefix(e.What, "failed: ")), Err: err}
}

// Evaluate implements problem.Problem. One process does all of it.
func (p *Pool[T]) Evaluate(ctx context.Context, x []T, each problem.Each) (problem.Metrics, error) {
	return p.EvaluateVersion(ctx, 0, x, each)
}

// EvaluateVersion implements problem.Dated.
func (p *Pool[T]) EvaluateVersion(ctx context.Context, version uint64, x []T, _ problem.Each) (problem.Metrics, error) {
	m, _, err := p.measure(ctx, request{Op: "evaluate", Version: version}, nil, x)
	return m, err
}

// EvaluateClient implements problem.ByClient.
func (p *Pool[T]) EvaluateClient(ctx context.Context, client int, x []T) (problem.Metrics, int, error) {
	return p.Validate(ctx, problem.Validation{Client: client}, x)
}

// Validate implements problem.Personal.
func (p *Pool[T]) Validate(ctx context.Context, v problem.Validation, x []T) (problem.Metrics, int, error) {
	return p.measure(ctx, request{Op: "validate", Client: v.Client, Version: v.Version}, v.State, x)
}

func (p *Pool[T]) measure(ctx context.Context, r request, state []byte, x []T) (metrics problem.Metrics, samples int, err error) {
	if len(p.Measures) == 0 {
		return nil, 0, nil
	}
	err = p.ask(ctx, r, state, put(x), func(_ []byte, a *answer) error {
		if samples = a.Samples; samples < 0 {
			return broken("has measured %d samples: must not be negative", samples)
		}
		metrics, err = p.measured(a.Metrics)
		return err
	})
	return metrics, samples, p.failure(err)
}

// measured returns what a program has measured, in the order of its description. A figure that its
// data do not tell is missing, or not a number where the loss is one: a model that diverged has no
// loss.
func (p *Pool[T]) measured(values map[string]float64) (problem.Metrics, error) {
	loss, sound := values["loss"]
	sound = sound && !math.IsNaN(loss) && !math.IsInf(loss, 0)
	metrics, missing := problem.Metrics{}, []string{}
	for _, m := range p.Measures {
		v, has := values[m.Name]
		if !has {
			missing = append(missing, m.Name)
		} else if !sound || !math.IsNaN(v) {
			metrics = append(metrics, problem.Metric{Name: m.Name, Value: v})
		}
	}
	if others := len(values) - len(p.Measures) + len(missing); others > 0 && len(missing) > 0 {
		return nil, broken("has not measured %s, which it described, but something else", missing[0])
	}
	return metrics, nil
}

func put[T vec.Float](x []T) func([]byte) { return func(slot []byte) { copy(view[T](slot), x) } }

// view is a slot as a vector. Programs and this process agree on little-endian numbers: nobody
// trains on other machines.
func view[T vec.Float](slot []byte) []T {
	return unsafe.Slice((*T)(unsafe.Pointer(&slot[0])), len(slot)/vec.Size[T]())
}

// finite returns an error with the place of the first value that is not finite.
func (p *Pool[T]) finite(x []T, what string) error {
	if vec.Finite(x) {
		return nil
	}
	i := 0
	for vec.Finite(x[i : i+1]) {
		i++
	}
	return broken("%s: %s", what, at(p.Description, i))
}
