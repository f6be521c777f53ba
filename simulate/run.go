package simulate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"weir/aggregate"
	"weir/client"
	"weir/compress"
	"weir/config"
	"weir/fleet"
	"weir/ledger"
	"weir/problem"
	"weir/protocol"
	"weir/record"
	"weir/replica"
	"weir/selection"
	"weir/simulate/spill"
	"weir/vec"
)

// run is one simulation, owned by the event loop.
type run[T vec.Float] struct {
	config   config.Config
	opt      Options
	problem  problem.Problem[T]
	fleet    *fleet.Fleet
	cycles   []int64 // expected, with dense transfers
	codec    *compress.Codec[T]
	ordinary func(client uint32) bool // problem.Description.Ordinary
	replica  *replica.Run[T]
	mirrors  *spill.Store[*compress.Mirror[T]] // the server's; nil if it has none by client
	pool     *pool[T]

	combiner problem.Combiner[T] // nil unless a program combines updates

	now       int64
	events    heap[event]
	flights   []*flight[T] // by client; nil for one that is not in flight
	spare     []*flight[T]
	memories  *spill.Store[*compress.Memory[T]] // the feedback state of idle clients; those at work hold their own
	epochs    uint64                            // feedback epochs that clients have begun after their first
	states    [][]byte                          // by client: what its next round needs; nil if no client has any
	measured  record.States                     // those that changed since the clients evaluated the newest version; nil if they have not
	before    []T                               // the newest version's parameters, when the direction is kept
	direction selection.Direction[T]            // in which the model has moved

	held []uint64 // by client: 1 + the version it holds; 0 before it holds any

	ahead []*pipeline[T] // by client, in a run with pipelines, which has no flights; else empty

	failures client.Failures
	refusals refusals

	tally tally
	began time.Time
	wall  time.Duration // before the run was resumed
	saver saver
}

func start[T vec.Float](ctx context.Context, cfg config.Config, opt Options, p problem.Problem[T]) (Result, error) {
	if opt.Resume {
		from, err := openCheckpoint(opt.Checkpoint)
		if err != nil {
			return Result{}, err
		}
		defer from.file.Close() //nolint:errcheck // it was only read
		opt.from, cfg = from, cfg.UnderRules(from.rules)
	}
	r, err := prepare(ctx, cfg, opt, p)
	if err != nil {
		return Result{}, err
	}
	defer r.close()
	if err := r.openCombiner(ctx); err != nil {
		return Result{}, err
	}
	if opt.Opened != nil {
		opt.Opened(p.Describe())
	}
	begins := !opt.Resume || opt.from.begins()
	if opt.Resume {
		if err := r.restore(begins); err != nil {
			return Result{}, err
		}
	}
	if begins {
		err = r.launch()
	}
	if err == nil {
		err = r.loop(ctx)
	}
	switch {
	case err == nil:
		r.leave()
		err = r.finish()
	case errors.Is(err, context.Canceled):
		r.checkpoint()
	}
	result := r.result(err)
	if rest := r.replica.Journal.Flush(); rest != nil && !errors.Is(err, rest) {
		err = errors.Join(err, rest)
	}
	return result, err
}

// close ends the pool and removes the clients' vectors.
func (r *run[T]) close() {
	r.saver.stop()
	r.pool.close()
	r.closeCombiner()
	r.memories.Close()
	if r.mirrors != nil {
		r.mirrors.Close()
	}
}

func prepare[T vec.Float](ctx context.Context, cfg config.Config, opt Options, p problem.Problem[T]) (*run[T], error) {
	d := p.Describe()
	if err := cfg.Fits(d); err != nil {
		return nil, err
	}
	cfg.Compress.Means = d.Means()
	start, d, err := record.Initial(&cfg, p)
	if err != nil {
		return nil, err
	}
	for _, warning := range d.Warnings {
		if opt.Warn != nil { // now, and not only in the summary of a long run
			opt.Warn(errors.New(warning))
		}
	}
	rules := cfg.Ledger()
	m, err := replica.NewRun(cfg, rules, d, start, opt.Rows)
	if err != nil {
		return nil, err
	}
	r := &run[T]{config: cfg, opt: opt, problem: p, fleet: m.Fleet, replica: m, began: time.Now()}
	if cfg.Selection.Directed() {
		r.before = slices.Clone(m.Model.Newest().X)
	}
	if r.cycles, err = fleet.ExpectedCycles[T](r.fleet, cfg.Compress, d.Dim); err != nil {
		return nil, err
	}
	r.codec, r.ordinary = r.replica.Model.Codec(), d.Ordinary()
	r.openStores()
	r.flights = make([]*flight[T], cfg.Clients.Count)
	r.held = make([]uint64, cfg.Clients.Count)
	r.tally.Published = []uint64{0}
	if cfg.Local.Pipeline > 0 {
		for i := range cfg.Clients.Count {
			r.ahead = append(r.ahead, &pipeline[T]{Client: r.newClient(uint32(i))})
		}
	}
	r.pool = newPool(ctx, p, r.codec, rules, cmp.Or(d.Rounds, runtime.GOMAXPROCS(0)), cfg.Staleness.Cutoff > 0)
	return r, nil
}

// openStores opens the stores of the clients' vectors. If the server has vectors too, both have
// half of the budget.
func (r *run[T]) openStores() {
	warned := r.opt.Warn == nil
	c := spill.Config{Budget: int64(r.config.Compress.Budget()), Warn: func(err error) {
		if !warned {
			warned = true
			r.opt.Warn(fmt.Errorf("the clients' vectors stay in memory, beyond compress.budget: %w", err))
		}
	}}
	if r.opt.Checkpoint != "" { // there is room for all vectors, or no checkpoint; the system's folder may be in memory
		c.Dir = filepath.Dir(r.opt.Checkpoint)
	}
	if r.codec.Mirrored() {
		c.Budget /= 2
		r.mirrors = spill.New(c, r.codec.NewMirror, r.codec.RestoreMirror)
		r.replica.Model.KeepMirrors(r.mirrors)
	}
	r.memories = spill.New(c, r.newMemory, r.codec.RestoreMemory)
}

// newMemory returns the feedback state of a new client; nil if it needs none before an update comes
// back.
func (r *run[T]) newMemory() *compress.Memory[T] {
	if r.config.Compress.Feedback == (compress.None{}) {
		return nil
	}
	return r.codec.NewMemory(0)
}

// launch evaluates the initial model, registers all clients and starts the run.
func (r *run[T]) launch() error {
	if _, err := r.version(nil); err != nil {
		return err
	}
	for i := range r.flights {
		if err := r.tell(r.registration(uint32(i))); err != nil {
			return err
		}
	}
	return r.tell(ledger.Command{Kind: ledger.Start})
}

func (r *run[T]) registration(client uint32) ledger.Command {
	return ledger.Command{
		Kind: ledger.Register, Time: r.now, Client: client,
		Samples: uint64(r.replica.Problem.Samples[client]), Cycle: r.cycles[client],
	}
}

// loop handles events in virtual time until the ledger stops the run.
func (r *run[T]) loop(ctx context.Context) error {
	r.saver.wait(r.config.Checkpoint.Every.Time, 0)
	for steps := 0; r.replica.Ledger.Stopped() == ""; steps++ {
		if steps%64 == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		if r.saver.due.Load() || r.opt.saveEvery > 0 && steps%r.opt.saveEvery == 0 {
			r.checkpoint()
		}
		r.tally.Events++
		var err error
		switch due := r.replica.Ledger.Due(); {
		case len(r.events) > 0 && r.events[0].Time <= due:
			e := r.events.pop()
			r.now = e.Time
			if err = r.handle(e); errors.Is(err, context.Canceled) { // it comes again when the run is resumed
				r.events.push(e)
				r.tally.Events--
			}
		case due == aggregate.Never:
			err = r.deserted()
		default:
			r.now = due
			err = r.tell(ledger.Command{Kind: ledger.Tick, Time: r.now})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// apply logs a command and applies it to the machine.
func (r *run[T]) apply(c ledger.Command, update []byte) (*ledger.Decision, error) {
	if r.opt.Log != nil {
		if err := r.opt.Log(c, update); err != nil {
			return nil, err
		}
	}
	return r.replica.Decide(c, update), nil
}

// decide is apply for an admit. The update becomes bytes only where somebody needs them.
func (r *run[T]) decide(c ledger.Command, update *compress.Update) (*ledger.Decision, error) {
	if r.opt.Log == nil && r.opt.forges == nil {
		return r.replica.Admit(c, update.Frames), nil
	}
	sent := update.Append(nil)
	if r.opt.forges != nil {
		sent = r.opt.forges(c.Client, c.Seq, sent)
	}
	return r.apply(c, sent)
}

// tell applies a command without an update and carries out the decision.
func (r *run[T]) tell(c ledger.Command) error {
	d, err := r.apply(c, nil)
	if err != nil {
		return err
	}
	return r.carryOut(d)
}

func (r *run[T]) handle(e event) error {
	if r.ahead != nil && r.failures.Aside(e.Client) {
		return nil // what it did ahead counts for nothing
	}
	switch e.Kind {
	case dropped:
		f := r.flights[e.Client]
		sent := f.drops >= f.finished // the update was on its way
		if sent {
			if err := r.collect(f); err != nil {
				return err
			}
		}
		r.abort(f)
		if sent {
			if err := r.takeBack(f, protocol.Outcome{Seq: f.seq, Verdict: ledger.Refused}); err != nil {
				return err
			}
		}
		r.end(f)
		random := fleet.Return(r.config.Seed, e.Client, f.seq)
		away := random.ExpFloat64() * float64(r.config.Clients.Away)
		if r.fleet.Expires(e.Client, r.now, protocol.Lease) == r.now {
			away = 0 // it returns when the outage ends
		}
		r.events.push(event{r.fleet.Through(e.Client, r.now, r.now+max(1, int64(away))), returned, e.Client})
		return r.tell(ledger.Command{Kind: ledger.Leave, Time: r.now, Client: e.Client})
	case returned:
		return r.tell(r.registration(e.Client))
	case asked:
		r.serve(r.flights[e.Client])
		return nil
	case fetched:
		r.fetched(e.Client)
		return nil
	case awaited:
		r.begin(e.Client)
		return r.deliver(e.Client)
	case computed:
		if r.ahead != nil {
			return r.made(e.Client)
		}
		f := r.flights[e.Client]
		if err := r.collect(f); err != nil {
			return err
		}
		at, kind := r.fleet.Through(f.client, r.now, r.now+r.fleet.Up(f.client, f.seq, f.update.Size())), uint8(arrived)
		if f.drops < at {
			at, kind = f.drops, dropped
		}
		r.events.push(event{at, kind, e.Client})
		return nil
	default:
		if r.ahead != nil {
			return r.received(e.Client)
		}
		return r.arrive(r.flights[e.Client])
	}
}

// collect waits for a flight's work and checks the result. A round that failed has no update.
func (r *run[T]) collect(f *flight[T]) error {
	r.pool.wait(f)
	var failure *problem.Failure
	switch {
	case f.fault != "": // it was checked before
		return nil
	case errors.As(f.err, &failure):
		f.fault = failure.What
	case errors.Is(f.err, compress.ErrNotFinite), f.err == nil && (math.IsNaN(f.report.Loss) || math.IsInf(f.report.Loss, 0)):
		f.fault = notANumber
	case errors.Is(f.err, context.Canceled):
		return context.Canceled
	case f.err != nil:
		return fmt.Errorf("client %d, round %d: %w", f.client, f.seq, f.err)
	}
	if f.fault != "" {
		f.update.Copy(nil)
		f.report = problem.Report{Unmeasured: true}
		return nil
	}
	if f.report.State != nil || r.states != nil {
		return r.keep(f.client, f.report.State)
	}
	return nil
}

// keep keeps what a client's next round needs.
func (r *run[T]) keep(client uint32, state []byte) error {
	if r.states == nil {
		r.states = make([][]byte, len(r.flights))
	}
	if int(client) >= len(r.states) {
		return fmt.Errorf("there is no client %d", client)
	}
	r.setState(client, state)
	return nil
}

// arrive admits an update and ends its flight.
func (r *run[T]) arrive(f *flight[T]) error {
	if err := r.collect(f); err != nil {
		return err
	}
	f.arrives = r.now
	r.replica.Journal.Spent(f.finished-f.started, f.started-f.assigned+r.now-f.finished)
	d, err := r.admit(f)
	if err == nil && d.Verdict != ledger.Admitted {
		err = r.takeBack(f, protocol.Outcome{Seq: f.seq, Verdict: d.Verdict, Reason: d.Reason})
	}
	if err == nil {
		err = r.judge(f, d)
	}
	if err != nil {
		return err
	}
	id := f.client
	r.end(f)
	if err := r.carryOut(d); err != nil {
		return err
	}
	return r.setAside(id)
}

// admit applies an update to the machine.
func (r *run[T]) admit(f *flight[T]) (*ledger.Decision, error) {
	c := ledger.Command{
		Kind: ledger.Admit, Time: r.now, Client: f.client, Seq: f.seq, Base: f.base.Number,
		Samples: uint64(f.report.Samples), Loss: f.report.TrainLoss(), RMS: f.report.RMS, Cosine: f.cosine, Norm: f.stats.Norm,
		Value: f.report.Effective(),
	}
	if f.fault != "" {
		c.Fault, c.Norm = ledger.NotFinite, 0
		if f.fault != notANumber {
			c.Why = f.fault
		}
	}
	d, err := r.decide(c, &f.update)
	if err != nil {
		return nil, err
	}
	r.replica.Reported(&c, d, &f.report)
	report := protocol.Report{
		Report: f.report, Contraction: f.stats.Contraction, ErrorNorm: f.stats.ErrorNorm, Eta: f.stats.Eta, Downloaded: f.downloaded,
	}
	at := replica.Times{Assigned: f.assigned, Started: f.started, Finished: f.finished, Arrived: f.arrives}
	return d, r.replica.Journal.Arrived(&c, d, &report, at, f.update.Size())
}

// takeBack ends the round of a client without a pipeline whose update does not count. The
// client.Client exists only during this call: an idle client has a memory and nothing else.
func (r *run[T]) takeBack(f *flight[T], o protocol.Outcome) error {
	c := client.Client[T]{Codec: r.codec, Memory: f.memory}
	c.Made(f.pending(f.update.Append(nil)))
	_, err := r.conclude(f.client, &c, o)
	f.memory = c.Memory
	return err
}

// end frees a flight and its base, and stores the client's memory.
func (r *run[T]) end(f *flight[T]) {
	if f.memory != nil {
		r.memories.Set(f.client, f.memory)
	}
	r.replica.Model.Release(f.base)
	r.pool.release(f)
	r.flights[f.client] = nil
	r.spare = append(r.spare, f)
}

// carryOut carries out a decision: it starts the assigned rounds, and evaluates and records a new
// version. Rounds start first, so that they are computed during the evaluation.
func (r *run[T]) carryOut(d *ledger.Decision) error {
	if r.replica.Ledger.Sealed() {
		var err error
		if d, err = r.combine(); err != nil {
			return err
		}
	}
	c := d.Commit
	if c != nil {
		n := len(r.tally.Published)
		r.tally.Published = append(r.tally.Published, r.tally.Published[n-1]+uint64(r.replica.Model.Newest().Bytes))
	}
	if c != nil && r.config.Selection.Directed() {
		r.direction = r.direction.Moved(r.before, r.replica.Model.Newest().X)
		copy(r.before, r.replica.Model.Newest().X)
	}
	if c != nil && r.ahead != nil {
		if err := r.committed(c); err != nil {
			return err
		}
	}
	for _, a := range d.Cancel {
		r.cancel(a.Client)
	}
	for _, a := range d.Assign {
		if r.ahead != nil {
			r.await(a)
		} else {
			r.depart(a)
		}
	}
	if c == nil {
		return nil
	}
	next, err := r.version(c)
	if err != nil {
		return err
	}
	if why := r.replica.Journal.Diverged(); why != "" {
		return r.diverged(c.Version-1, -1, why)
	}
	if d.Stopped == "diverged" {
		return r.diverged(c.Version-1, -1, "the model is not a number")
	}
	if next.Kind != 0 {
		_, err = r.apply(next, nil)
	}
	return err
}

// cancel ends a client's round as if it had not begun.
func (r *run[T]) cancel(client uint32) {
	f := r.flights[client]
	r.events.remove(slices.IndexFunc(r.events, func(e event) bool { return e.Client == client })) // its only one
	r.pool.drop(f)
	if f.undo != nil {
		f.memory = f.undo
	}
	if r.states != nil {
		r.setState(client, f.round.State)
	}
	r.abort(f)
	r.end(f)
}

// abort records the time of a flight that ends before its arrival.
func (r *run[T]) abort(f *flight[T]) {
	worked := max(0, min(r.now, f.finished)-f.started)
	r.replica.Journal.Spent(worked, r.now-f.assigned-worked)
}

// evaluate evaluates a version on all cores. It is not cancelled with the run, whose state is that
// between two events only after it.
func (r *run[T]) evaluate(v *ledger.Version[T]) (problem.Metrics, error) {
	model := r.replica.Model
	defer model.Release(model.Hold(v))
	if r.config.Evaluate.By != "clients" {
		return problem.Evaluate(context.Background(), r.problem, v.Number, v.X, r.pool.each)
	}
	clients := make([]problem.Validation, len(r.flights))
	for i := range clients {
		clients[i] = problem.Validation{Client: i, Version: v.Number}
		if r.states != nil {
			clients[i].State = r.states[i]
		}
	}
	all, err := problem.Validate(context.Background(), r.problem, clients, v.X, r.pool.each)
	if err != nil {
		return nil, err
	}
	sum := problem.SumOf(all)
	return sum.Mean(), r.replica.Validated(v.Number, all)
}
