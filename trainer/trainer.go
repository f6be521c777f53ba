package trainer

import (
	"context"
	"errors"
	"maps"
	"math"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unsafe"

	"weir/internal/finding"
	"weir/internal/safetensors"
	"weir/problem"
	"weir/vec"
)

// RunInfo is the information about the run that a program receives in the welcome message.
type RunInfo struct {
	Name    string `json:"run"`
	Kind    string `json:"kind"` // sim or cluster
	Seed    uint64 `json:"seed,string"`
	Clients int    `json:"clients"`
	Args    any    `json:"args"`  // the program's own settings
	Local   any    `json:"local"` // the config's local section

	// Machines counts the clients with which the run begins. A prepared script learns it from its environment.
	Machines int `json:"-"`

	// Rules is the run's semantics version. A trainer must keep the behaviour of that version.
	Rules problem.Rules `json:"rules"`

	// Hosted lists the clients whose data this machine has; empty if the machine has all data.
	Hosted []uint32 `json:"hosted,omitempty"`
	// OwnData and MustValidate are those of problem.Run.
	OwnData      bool `json:"-"`
	MustValidate bool `json:"-"`

	// ChangedLocalKeys and NeedsESS are those of problem.Run.
	ChangedLocalKeys []string `json:"changed,omitempty"`
	NeedsESS         bool     `json:"-"`

	// IsUnlimited is that of problem.Run.
	IsUnlimited bool `json:"unlimited,omitempty"`

	// DecidingMetrics are those that checkpoint.best and stop.target name.
	DecidingMetrics []string `json:"deciding_metrics,omitempty"`

	// StepBudget is stop.steps, or 0.
	StepBudget uint64 `json:"budget,omitzero"`

	// IsPrepared is problem.prepared.
	IsPrepared bool `json:"prepared,omitempty"`
	// IsDDP is set with problem.ddp.
	IsDDP bool `json:"-"`
	// IsAsynchronous is problem.asynchronous.
	IsAsynchronous bool `json:"asynchronous,omitempty"`

	// MustOverlap is set if the program has to implement local.overlap.
	MustOverlap bool `json:"-"`
	// MayOverlap is set with local.overlap: auto, which the program need not implement.
	MayOverlap bool `json:"-"`

	// LR returns the learning rate of a round; nil if it never changes.
	LR func(problem.Round) float64 `json:"-"`

	// PrivateSGD is the plan of every round with privacy.kind: sample; otherwise nil.
	PrivateSGD *problem.PrivateSGD `json:"-"`

	// Start locates the tensors of problem.start. The program loads the non-federated ones itself.
	Start map[string]safetensors.Tensor `json:"start,omitempty"`

	// Model is the model layout for a program that only aggregates updates, and does not train.
	Model *Model `json:"model,omitempty"`

	// OnlySelects is set for a program that selects clients, and does nothing else. Its Model is a placeholder.
	OnlySelects bool `json:"selects,omitempty"`
	// SelectionArgs is selection.args.
	SelectionArgs any `json:"selection_args,omitempty"`
	// AggregationArgs is aggregate.args.
	AggregationArgs any `json:"aggregation_args,omitempty"`
	// CallsCombine and CallsSelect are those of problem.Run.
	CallsCombine bool `json:"-"`
	CallsSelect  bool `json:"-"`
}

// nameStepKey returns the key that makes a round's steps depend on its client's speed.
func (r *RunInfo) nameStepKey() string {
	if slices.Contains(r.ChangedLocalKeys, "local.shorten_slow_rounds") {
		return "local.shorten_slow_rounds"
	}
	if slices.Contains(r.ChangedLocalKeys, "local.steps") { // a pooled run shortens its last rounds
		return "local.steps"
	}
	return "local.steps_by_speed"
}

// Pool is a pool of processes of one trainer program. It implements problem.Problem.
type Pool[T vec.Float] struct {
	*pool
	*problem.Description
}

// Open starts the processes, and returns when the first has described its model.
func Open[T vec.Float](ctx context.Context, c Config, r RunInfo) (*Pool[T], error) {
	if err := c.resolveDevices(); err != nil {
		return nil, err
	}
	c.divideDevices(r.Clients)
	if c.Isolate {
		c.Processes = r.Clients
	}
	p := &pool{config: c, run: r, floatBits: 8 * vec.Size[T](), done: make(chan struct{}), crashesByOp: map[string]int{}}
	p.stateChanged, p.phases = sync.NewCond(&p.mu), newScriptPhases(&c, &r)
	p.isProcessSupervised = make([]bool, c.processCount())
	if err := p.kept.open(&c); err != nil {
		return nil, err
	}
	p.forgetStuckScripts()
	p.markLogBeginnings()
	if err := p.startProcesses(ctx); err != nil {
		return nil, errors.Join(err, p.Close())
	}
	if c.ShowSteps != nil || r.IsPrepared {
		p.goroutines.Go(p.watchSteps)
	}
	return &Pool[T]{p, p.description}, nil
}

// startProcesses starts the processes, and waits until they have described the problem. With
// isolated clients the first process suffices, unless each process reports its own data size.
func (p *pool) startProcesses(ctx context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := p.config.Hosted
	if len(all) == 0 || !p.config.Isolate {
		all = make([]uint32, len(p.isProcessSupervised))
		for i := range all {
			all[i] = uint32(i)
		}
	}
	for i, number := range all {
		if i == 0 || p.run.IsDDP {
			p.launchLocked(int(number))
		}
	}
	err := p.waitUntilLocked(ctx, func() bool { return len(p.sessions) > 0 && p.sessions[0].ready })
	if err != nil || p.config.Isolate && !p.description.Private {
		return err
	}
	awaitsSizes := p.config.Isolate && p.description.Private
	for i, number := range all {
		p.launchLocked(int(number))
		// Start at most one process per core at a time: loading large libraries is CPU-bound.
		if last := i - runtime.GOMAXPROCS(0); awaitsSizes && last >= 0 {
			if err := p.waitUntilLocked(ctx, func() bool { return p.description.Samples[all[last]] > 0 }); err != nil {
				return err
			}
		}
	}
	return p.waitUntilLocked(ctx, func() bool {
		return !awaitsSizes || !slices.ContainsFunc(all, func(i uint32) bool { return p.description.Samples[i] == 0 })
	})
}

// waitUntilLocked waits for a condition that p.mu protects. The caller holds p.mu.
func (p *pool) waitUntilLocked(ctx context.Context, holds func() bool) error {
	for p.fatalErr == nil && ctx.Err() == nil {
		if holds() {
			return nil
		}
		p.waitLocked(ctx)
	}
	if p.fatalErr != nil {
		return p.fatalErr
	}
	return ctx.Err()
}

// stateWriteTimeout is how long a prepared script gets to exit. It first writes its optimiser's state.
const stateWriteTimeout = 30 * time.Second

// Close stops all processes. Idle processes are asked to exit, and the others are terminated.
// Its error matches ErrTrainingLost.
func (p *pool) Close() error {
	p.shutDown(errPoolClosed)
	p.mu.Lock()
	var idle, others []*session
	for _, s := range p.sessions {
		if s.ready && s.busySlots == 0 {
			idle = append(idle, s)
			s.cancelOverlapLocked()
		} else {
			others = append(others, s)
		}
	}
	p.mu.Unlock()
	grace := processExitGracePeriod
	if p.run.IsPrepared {
		grace = stateWriteTimeout
	}
	for _, s := range others {
		p.goroutines.Go(func() { s.terminateWithin(0, grace) })
	}
	for _, s := range idle {
		p.goroutines.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), processExitGracePeriod)
			defer cancel()
			_ = s.send(ctx, stopMessage{"stop", "the run is over"}) // a process that does not get it is terminated
			s.terminateWithin(processExitGracePeriod, grace)
		})
	}
	p.goroutines.Wait()
	p.kept.close()
	if err := p.lostTraining.Load(); err != nil {
		return *err
	}
	return nil
}

// Start implements problem.Problem.
func (p *Pool[T]) Start(x []T) error {
	return p.callWithRetry(context.Background(), request{Op: "start"}, nil, nil, func(slot []byte, _ *response) error {
		vec.Read(x, slot)
		return p.checkFinite(x, "starts with a value that is not a number")
	})
}

// Operator implements problem.Problem. The pool is its own operator.
func (p *Pool[T]) Operator() problem.Operator[T] { return p }

// Work implements problem.Operator. It may be called concurrently.
func (p *Pool[T]) Work(ctx context.Context, r problem.Round, x, delta []T) (problem.Report, error) {
	var report problem.Report
	m := request{Op: "work", Client: r.Client, Round: r.Number, Version: r.Version, Seed: r.Seed, Epochs: r.Epochs, Steps: r.Steps}
	m.Overlap = r.Overlap
	overlaps := p.run.MustOverlap || p.CanOverlap
	m.Retain = p.kept.retainedStates(r.Client)
	if p.run.StepBudget > 0 {
		m.Spent, m.Pace = &r.Budget.Spent, max(1, r.Budget.Pace)
	}
	if p.run.IsPrepared {
		m.Spent, m.Span, m.Length, m.Epoch = &r.Budget.Spent, r.Budget.Span, r.Budget.Length, r.Budget.Epoch
		m.RateFactor, m.IsTainted, m.Clock = r.Budget.RateFactor, r.Budget.IsTainted, r.Budget.Clock
		m.JudgedRate, m.JudgedPosition = r.Budget.JudgedRate, r.Budget.JudgedPosition
	}
	if p.run.LR != nil {
		m.LR = p.run.LR(r)
		// If the rate has underflowed, omitting the field would select the base rate.
		if m.LR == 0 {
			m.LR = math.SmallestNonzeroFloat64
		}
	}
	p.addPrivacyPlan(&m)
	err := p.callWithRetry(ctx, m, r.State, fillWith(x), func(slot []byte, a *response) error {
		if a.Last && a.Steps == 0 {
			return problem.ErrClientFinished
		}
		if err := p.acceptPrivateResponse(a); err != nil {
			return err
		}
		if a.Samples < 0 || a.Steps < 0 {
			return newProtocolError("reports %d samples and %d steps: must not be negative", a.Samples, a.Steps)
		}
		if !(a.ESS >= 0) || a.ESS > 0 && a.Samples == 0 {
			return newProtocolError("reports an effective sample size of %g for %d samples", a.ESS, a.Samples)
		}
		if r.Steps > 0 && a.Steps > r.Steps && !overlaps {
			evidence := finding.Evidence{"key": p.run.nameStepKey(), "reporter": r.Client, "assigned": r.Steps, "steps": a.Steps}
			p.warnOnce(finding.New(finding.ExtraSteps, evidence))
		}
		if p.run.NeedsESS && a.ESS == 0 && a.Samples > 0 {
			p.warnOnce(finding.New(finding.NoSampleSize, finding.Evidence{"reporter": r.Client}))
		}
		report = problem.Report{Loss: a.Loss, RMS: a.RMS, Steps: a.Steps, Samples: a.Samples, ESS: a.ESS, State: a.state, IsLast: a.Last}
		if p.SizedLater {
			report.Size = a.Own
			if a.Own < 1 {
				return newProtocolError("reports the size %d for client %d after a round: must be at least 1", a.Own, r.Client)
			}
			p.firstReportedDatasetSizes.LoadOrStore(r.Client, a.Own)
		}
		if overlaps {
			if !(a.Seconds >= 0 && a.Seconds <= maxRoundSeconds) {
				return newProtocolError("reports %g seconds of training: must be between 0 and %d", a.Seconds, maxRoundSeconds)
			}
			report.TrainingTime = int64(a.Seconds * 1e9)
		}
		report.Metrics = sortedMetrics(a.Metrics)
		if err := report.Metrics.CheckReported(); err != nil {
			return newProtocolError("reports %w", err)
		}
		if a.Loss == unmeasuredLoss {
			report.Loss, report.Unmeasured = 0, true
		}
		if a.Samples == 0 && (a.Loss == 0 || math.IsNaN(a.Loss)) { // the mean over no samples
			report.Loss, report.Unmeasured = 0, true
		}
		// The program may still write into the slot, so only delta is checked. As in other
		// problems, a round that diverged reports a NaN loss.
		if !subtractTrained(delta, x, slot) {
			report.Loss, a.Continues = math.NaN(), false
		}
		return nil
	})
	return report, p.toFailure(err)
}

// sortedMetrics returns a round's metrics sorted by name, without those that are NaN.
func sortedMetrics(values map[string]float64) (metrics problem.Metrics) {
	for name, v := range values {
		if !math.IsNaN(v) {
			metrics = append(metrics, problem.Metric{Name: name, Value: v})
		}
	}
	slices.SortFunc(metrics, func(a, b problem.Metric) int { return strings.Compare(a.Name, b.Name) })
	return metrics
}

// toFailure turns a request's error into a non-fatal problem.Failure, unless the pool has ended.
func (p *pool) toFailure(err error) error {
	var e *Error
	if !errors.As(err, &e) || e.fatal || p.shutdownReason() != nil {
		return err
	}
	return &problem.Failure{What: problem.Brief(strings.TrimPrefix(e.What, "failed: ")), Err: err}
}

// Evaluate implements problem.Problem. A single process does the whole evaluation.
func (p *Pool[T]) Evaluate(ctx context.Context, x []T, each problem.Each) (problem.Metrics, error) {
	return p.EvaluateVersion(ctx, 0, x, each)
}

// EvaluateVersion implements problem.Dated.
func (p *Pool[T]) EvaluateVersion(ctx context.Context, version uint64, x []T, _ problem.Each) (problem.Metrics, error) {
	m, _, err := p.requestMetrics(ctx, request{Op: "evaluate", Version: version}, nil, x)
	return m, err
}

// EvaluateClient implements problem.ByClient.
func (p *Pool[T]) EvaluateClient(ctx context.Context, client int, x []T) (problem.Metrics, int, error) {
	return p.Validate(ctx, problem.Validation{Client: client}, x)
}

// Validate implements problem.Personal.
func (p *Pool[T]) Validate(ctx context.Context, v problem.Validation, x []T) (problem.Metrics, int, error) {
	if p.usesEvaluateForValidation.Load() { // evaluate states no sample count, so the client's size is the weight
		m, _, err := p.requestMetrics(ctx, request{Op: "evaluate", Client: v.Client, Version: v.Version, isForClient: true}, nil, x)
		if size, stated := p.firstReportedDatasetSizes.Load(v.Client); stated {
			return m, size.(int), err
		}
		return m, p.Samples[v.Client], err
	}
	r := request{Op: "validate", Client: v.Client, Version: v.Version}
	if p.run.IsPrepared {
		r.Spent = &v.Position
	}
	return p.requestMetrics(ctx, r, v.State, x)
}

func (p *Pool[T]) requestMetrics(ctx context.Context, r request, state []byte, x []T) (metrics problem.Metrics, samples int, err error) {
	if len(p.Measures) == 0 && !p.hasOpenMetrics.Load() {
		return nil, 0, nil
	}
	err = p.callWithRetry(ctx, r, state, fillWith(x), func(_ []byte, a *response) error {
		samples = a.Samples
		if samples < 0 {
			return newProtocolError("reports %d evaluated samples: must not be negative", samples)
		}
		metrics, err = p.orderMetrics(a.Metrics, r.Version, x)
		return err
	})
	return metrics, samples, p.toFailure(err)
}

// maxOpenMetrics limits the metrics of an evaluation that need not be declared.
const maxOpenMetrics = 256

// orderMetrics returns the metrics of the model x in the order of the description. It omits a metric that the
// data cannot provide: one that is missing, or NaN although the model has not diverged.
func (p *Pool[T]) orderMetrics(values map[string]float64, version uint64, x []T) (problem.Metrics, error) {
	metrics, missing := problem.Metrics{}, []string{}
	for _, name := range p.RankMetrics(slices.Collect(maps.Keys(values))) {
		v, has := values[name]
		switch {
		case !has:
			missing = append(missing, name)
		case !problem.MetricName.MatchString(name) || len(metrics) == maxOpenMetrics && p.OpenMetrics:
			f := finding.New(finding.UnrecordedMetric, finding.Evidence{"limit": maxOpenMetrics})
			p.warnOnce(f.Quoting(strconv.Quote(problem.Brief(name))))
		case math.IsNaN(v) && !p.showsDivergence(values, version, x):
			p.warnOnce(finding.New(finding.UndefinedMetric, nil).About(name))
		default:
			metrics = append(metrics, problem.Metric{Name: name, Value: v})
		}
	}
	if others := len(values) - len(p.Measures) + len(missing); others > 0 && len(missing) > 0 && !p.OpenMetrics {
		return nil, newProtocolError("did not report its declared metric %s, but reported an undeclared one", missing[0])
	}
	return metrics, nil
}

// asVector reinterprets a slot's bytes as a vector, without copying. It assumes a little-endian
// machine, as the protocol does: nobody trains on other machines.
func asVector[T vec.Float](slot []byte) []T {
	return unsafe.Slice((*T)(unsafe.Pointer(&slot[0])), len(slot)/vec.Size[T]())
}

// checkFinite returns an error that locates the first NaN or infinite value, if there is one.
func (p *Pool[T]) checkFinite(x []T, what string) error {
	if vec.Finite(x) {
		return nil
	}
	i := 0
	for vec.Finite(x[i : i+1]) {
		i++
	}
	return newProtocolError("%s: %s", what, describeElement(p.Description, i))
}
