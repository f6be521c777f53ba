package worker

import (
	"cmp"
	"container/heap"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"weir/client"
	"weir/compress"
	"weir/fleet"
	"weir/problem"
	"weir/protocol"
	"weir/transport"
	"weir/vec"
)

// worker is a running worker. The event loop owns its fields.
type worker[T vec.Float] struct {
	Config
	trainer *zap.Logger // what the program that trains does wrong
	yaml    string      // the run's configuration
	digest  string      // and its digest
	solves  string      // the digest of the problem's description
	problem problem.Problem[T]
	codec   *compress.Codec[T]
	reader  *reader[T]
	fleet   *fleet.Fleet
	cycles  []int64 // cycle times by client, in nanoseconds; 0 is unknown
	fastest float64 // pace of the run's fastest client, where steps go by speed; 0 is unknown
	uptake  float64 // compress.Encoder.Uptake, by the rules that the leader has named
	exact   bool    // clients.durations: a round starts from exactly the base that was assigned

	folder   folder
	subjects transport.Subjects // of the worker's run; zero while the run is not known
	newest   protocol.Newest    // the newest version that the worker has heard of
	term     uint64             // of the last leader that answered a hello; only it gets updates
	heardAt  time.Time          // when the run's leader was last heard
	taken    time.Time          // when this leader first said that another process has the worker's name; or zero

	clients []*member[T] // ascending
	byID    map[uint32]*member[T]
	ready   []*member[T] // clients with a frame to publish; they take turns
	due     alarms[T]    // of clients, see wakeAt
	starved []*member[T] // clients whose rounds wait for a model, the first one for longest
	models  models[T]
	needed  uint64 // 1 + the lowest version that satisfies all clients, or 0
	beat    protocol.Beat
	missing int       // number of clients that the run waits for before it starts
	joined  time.Time // zero until the leader lets it in
	over    bool      // the run has stopped, and all outcomes are known or no longer awaited
	slow    bool      // the warning that this machine is slower than the emulated one was logged

	task  protocol.Task // that the leader has given to this worker
	tasks chan attended[T]
	busy  bool // with a task
	kept  *stateStore

	pool      pool[T]
	inbox     chan any // protocol.Beat, protocol.Notes
	outgoing  chan message
	greetings chan *greeting
	greeting  context.CancelFunc // cancels the pending hello; nil without one
	downloads chan *download[T]
	fetching  bool
	fetched   progress // when the present download began
	hungry    bool     // the warning that a client waits long for a model was logged

	timer        *time.Timer
	wake         time.Time // when timer fires; zero when nothing is due
	helloAt      time.Time
	helloBackoff backoff
	from         uint32            // the first client in the next hello
	hellos       int               // that are to follow each other without a pause
	greets       time.Duration     // that the answer to a hello takes, on average
	clock        protocol.Exchange // the last hello and its answer
	alone        time.Time         // when hellos began to go unanswered; zero otherwise
	deaf, dry    time.Time         // when the server of Conn began to leave hellos and downloads without an answer; or zero
	lag          time.Duration     // from when frames are written until the leader says that it has them, on average
	writing      atomic.Bool       // a frame is being written to the connection
	wrote        atomic.Int64      // when that last ended, in nanoseconds since 1970
	last         *member[T]        // whose frame was handed over last
	told         bool              // the warning about missing answers was logged
	fetchAt      time.Time
	fetchBackoff backoff
	patience     time.Time    // when the worker stops waiting for the last outcomes of a stopped run
	until        time.Time    // when a worker that was told to end does so at the latest; zero before
	finishing    []*member[T] // clients whose rounds it still waits for then
	failures     client.Failures
	ownSizes     bool // protocol.Hello.OwnSizes

	life context.Context // of all goroutines //nolint:containedctx // ends with run
	end  context.CancelFunc
	all  sync.WaitGroup
}

// stopPatience is the time for which the worker asks for outcomes after the end of the run.
const stopPatience = 5 * time.Second

func start[T vec.Float](ctx context.Context, cfg Config, p problem.Problem[T]) error {
	w, err := newWorker(cfg, p)
	if err != nil {
		return err
	}
	return w.run(ctx)
}

func newWorker[T vec.Float](cfg Config, p problem.Problem[T]) (*worker[T], error) {
	d := p.Describe()
	if err := cfg.Run.Fits(d); err != nil {
		return nil, err
	}
	cfg.Run.Compress.Means = d.Means()
	if cfg.Bulk == nil {
		cfg.Bulk = cfg.Conn
	}
	cfg.Subjects = cfg.Subjects.By(cfg.Name)
	if cfg.dies == nil {
		cfg.dies = func(step, uint32) bool { return false }
	}
	codec, err := compress.NewCodec[T](cfg.Run.Compress, d.Dim, cfg.Run.Seed)
	if err != nil {
		return nil, err
	}
	reader, err := newReader[T](cfg.Run, d.Dim)
	if err != nil {
		return nil, err
	}
	n := len(cfg.Clients)
	random := rand.New(rand.NewPCG(cfg.Run.Seed, number(cfg.Name)))
	w := &worker[T]{
		Config: cfg, trainer: cfg.Log.Named(TrainerLog),
		yaml: string(cfg.Run.Shared()), digest: cfg.Run.Digest(), solves: d.Digest(), problem: p, codec: codec, reader: reader,
		exact: len(cfg.Run.Clients.Durations) > 0,
		fleet: cfg.Run.Fleet(d),
		byID:  make(map[uint32]*member[T], n),
		models: models[T]{
			dim: d.Dim, dense: reader.dense, remember: cfg.Run.Local.Start == "predicted",
			directed: cfg.Run.Selection.Directed(),
		},
		inbox: make(chan any, 64+4*n), outgoing: make(chan message), greetings: make(chan *greeting, 1),
		downloads:    make(chan *download[T], 1),
		helloBackoff: backoff{random: random}, fetchBackoff: backoff{random: random},
	}
	w.tasks = make(chan attended[T], 1)
	w.pool = pool[T]{
		codec: codec, dir: cfg.Dir, run: w.yaml, undo: cfg.Run.Staleness.Cutoff > 0, log: cfg.Log, dies: cfg.dies, rules: cfg.Rules,
		queue: make(chan *task[T], n), results: make(chan *task[T], 2*n),
	}
	if !d.Unweighted {
		w.pool.sizes = d.Samples
	}
	if err := w.restore(); err != nil {
		return nil, err
	}
	w.kept = &stateStore{dir: w.Dir, run: &w.Run, log: w.Log, reached: w.newest.Version}
	ordinary := d.Ordinary()
	for _, c := range w.clients {
		c.Ordinary = ordinary(c.id)
	}
	w.cycles = make([]int64, d.Clients()) // 0: the ledger measures the cycle times
	if cfg.Emulate || w.exact {
		if w.cycles, err = fleet.ExpectedCycles[T](w.fleet, cfg.Run.Compress, d.Dim); err != nil {
			return nil, err
		}
	}
	return w, nil
}

// restore reads the clients' state.
func (w *worker[T]) restore() error {
	var err error
	if w.folder, err = openFolder(w.Dir, cmp.Or(w.process, newProcess())); err != nil {
		return err
	}
	if w.folder.Run != "" {
		w.subjects = w.Subjects.For(w.folder.Run)
	}
	for _, id := range slices.Sorted(slices.Values(w.Clients)) {
		c := &member[T]{id: id}
		s, err := loadState(w.codec, w.Dir, w.yaml, id)
		if err != nil {
			return err
		}
		if s != nil {
			c.Client = s.Client
			w.learnNewest(s.newest)
			if n := len(c.Pending); n > 0 { // these rounds are not run again, and need no base
				c.held = c.Pending[n-1].Seq
			}
		}
		c.Codec, c.Pipeline = w.codec, w.Run.Local.Pipeline
		w.clients = append(w.clients, c)
		w.byID[id] = c
	}
	return nil
}

// run starts the goroutines, works, and ends them.
func (w *worker[T]) run(ctx context.Context) error {
	w.life, w.end = context.WithCancel(context.WithoutCancel(ctx))
	defer w.end()
	for range min(w.Cores, len(w.clients)) { // each holds vectors, and a client has one round at a time
		w.all.Go(func() { w.pool.serve(w.life, w.problem.Operator()) })
	}
	w.all.Go(func() { w.publish(w.life) })
	w.timer = time.NewTimer(time.Hour)
	defer w.timer.Stop()
	subscriptions, err := w.subscribe()
	if err == nil {
		err = w.loop(ctx)
	}
	w.end()
	for _, s := range subscriptions {
		s.Close() //nolint:errcheck // nothing depends on it
	}
	w.all.Wait()
	w.kept.writes.Wait()
	if errors.Is(err, errDied) {
		return err
	}
	w.leave()
	return errors.Join(err, w.save())
}

// subscribe subscribes to the leader's messages.
func (w *worker[T]) subscribe() ([]transport.Subscription, error) {
	var all []transport.Subscription
	listen := func(subject string, decode func(b []byte) (any, error)) error {
		s, err := w.Conn.Subscribe(subject, "", func(m transport.Message) {
			v, err := decode(m.Data)
			if err != nil {
				w.Log.Debug("message not understood", zap.String("subject", m.Subject), zap.Error(err))
				return
			}
			select {
			case w.inbox <- v:
			case <-w.life.Done():
			}
		})
		if err == nil {
			all = append(all, s)
		}
		return err
	}
	err := listen(w.Subjects.Beat(), func(b []byte) (any, error) {
		var beat protocol.Beat
		return beat, protocol.Decode(b, &beat)
	})
	if err == nil {
		err = listen(w.Subjects.Worker(w.Name, w.folder.Processes[0]), func(b []byte) (any, error) {
			var notes protocol.Notes
			return notes, protocol.Decode(b, &notes)
		})
	}
	return all, err
}

// loop handles events until the run is over.
func (w *worker[T]) loop(ctx context.Context) error {
	w.heardAt = w.now()
	w.greet()
	told := ctx.Done()
	for !w.over {
		if !w.until.IsZero() && w.drained() {
			return ctx.Err()
		}
		message, out := w.upNext()
		var err error
		select {
		case <-told:
			if told = nil; !w.drain() {
				return ctx.Err()
			}
		case m := <-w.inbox:
			err = w.hear(m)
		case g := <-w.greetings:
			err = w.greeted(g)
		case d := <-w.downloads:
			err = w.downloaded(d)
		case t := <-w.pool.results:
			err = w.worked(t)
		case a := <-w.tasks:
			err = w.attended(a)
		case out <- message:
			err = w.handedOver()
		case <-w.timer.C:
			err = w.lookAround()
		}
		if err != nil {
			return err
		}
	}
	w.Log.Info("the run has stopped", zap.String("by", w.beat.Stopped), zap.Uint64("version", w.beat.Version))
	return nil
}

func (w *worker[T]) now() time.Time { return time.Now() }

// at wakes the loop at t or earlier.
func (w *worker[T]) at(t time.Time) {
	if w.wake.IsZero() || t.Before(w.wake) {
		w.wake = t
		w.timer.Reset(time.Until(t))
	}
}

// wakeAt has the loop advance c at t.
func (w *worker[T]) wakeAt(c *member[T], t time.Time) {
	if c.wake.IsZero() || t.Before(c.wake) {
		c.wake = t
		heap.Push(&w.due, alarm[T]{t, c})
	}
	w.at(t)
}

// lookAround handles what is due.
func (w *worker[T]) lookAround() error {
	w.wake = time.Time{}
	now := w.now()
	w.lookForStarved(now)
	for len(w.due) > 0 && !now.Before(w.due[0].at) {
		a := heap.Pop(&w.due).(alarm[T])
		if a.of.wake != a.at { // it was brought forward
			continue
		}
		a.of.wake = time.Time{}
		if err := w.advance(a.of); err != nil {
			return err
		}
	}
	if len(w.due) > 0 {
		w.at(w.due[0].at)
	}
	if w.greeting == nil && !now.Before(w.helloAt) {
		w.greet()
	}
	if w.greeting == nil {
		w.at(w.helloAt)
	}
	w.fetch()
	if w.beat.Stopped != "" {
		w.over = w.over || !now.Before(w.patience)
		w.at(w.patience)
	}
	return nil
}

// hear handles a message from the leader.
func (w *worker[T]) hear(m any) error {
	switch m := m.(type) {
	case protocol.Beat:
		ours, err := w.ours(m)
		if ours {
			w.retryAfterOutage()
			w.hearBeat(m)
		}
		return err
	case protocol.Notes:
		w.learnNewest(m.Newest)
		w.attend(m.Task)
		for _, n := range m.Clients {
			if err := w.hearNote(n, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// minOutage is the time without any message after which the network counts as having been down. A
// leader sends a beat at least every second.
const minOutage = 3 * time.Second

// retryAfterOutage repeats all requests at once if a beat has ended an outage. Their timeouts have
// grown meanwhile, to as much as ten seconds, and the whole run may be waiting for this worker.
func (w *worker[T]) retryAfterOutage() {
	now := w.now()
	if now.Sub(later(w.heardAt, w.reader.link.lastAnswer())) < minOutage {
		return
	}
	w.reader.link.expireRequests()
	w.fetchBackoff.reset()
	w.fetchAt, w.dry, w.deaf = time.Time{}, time.Time{}, time.Time{} // the server that is connected works
	if w.greeting != nil {
		w.greeting()
	}
	w.hurry()
	for _, c := range w.clients {
		if c.sent > c.acked {
			c.tries, c.resend = 0, now
			w.wakeAt(c, now)
		}
	}
}

// ours reports whether a beat is of the worker's run; the first beat decides which that is. The
// error says that this run is gone and another one has its name.
func (w *worker[T]) ours(b protocol.Beat) (bool, error) {
	known := w.subjects != transport.Subjects{}
	switch {
	case !known && b.Listening:
		return false, nil
	case !known:
		w.subjects = w.Subjects.For(b.Run)
		return true, nil
	case w.subjects == w.Subjects.For(b.Run):
		return true, nil
	case b.Listening || w.now().Sub(w.heardAt) < protocol.Lease:
		return false, nil
	}
	return false, fmt.Errorf(
		"%w: %s is the folder of another run, which nobody leads, than the one that %s leads: give every run a name or --dir of its own",
		ErrState, w.Dir, b.Node)
}

// learnNewest remembers the newest version that the worker has heard of.
func (w *worker[T]) learnNewest(v protocol.Newest) {
	if v.Version > w.newest.Version && v.Proof != "" {
		w.newest = v
	}
}

// hearBeat handles a beat: it follows a change of leader.
func (w *worker[T]) hearBeat(b protocol.Beat) {
	w.learnNewest(b.Newest)
	w.heardAt = w.now()
	if b.Term < w.beat.Term {
		return
	}
	other := b.Term != w.beat.Term || b.Node != w.beat.Node
	stopped := w.beat.Stopped == "" && b.Stopped != "" || w.beat.Evaluating && !b.Evaluating
	if w.beat.Stopped != "" {
		b.Stopped = w.beat.Stopped
	}
	b.Version = max(b.Version, w.beat.Version)
	newBest := b.Best > w.beat.Best
	if w.beat = b; newBest {
		w.keepBestStates()
	}
	if other {
		w.Log.Info("leader", zap.String("node", b.Node), zap.Uint64("term", b.Term))
		w.taken = time.Time{}
		for _, c := range w.clients {
			c.again()
			w.wakeAt(c, w.now())
		}
	}
	if stopped || b.Evaluating {
		w.patience = w.now().Add(stopPatience)
		w.at(w.patience)
	}
	if other && w.greeting != nil {
		w.greeting() // the old leader no longer answers
	}
	if other || stopped {
		w.hurry()
	}
	w.prefetch(b.Version)
}

// hearNote handles news of a client. Asked is the time of the request, or nil.
func (w *worker[T]) hearNote(n protocol.Note, asked *time.Time) error {
	c := w.byID[n.Client]
	if c == nil || asked == nil && !c.synced { // its file has not been compared with the ledger yet
		return nil
	}
	if err := w.learn(c, n, asked != nil); err != nil {
		return err
	}
	var at time.Time
	if asked != nil {
		at = *asked
	}
	w.acknowledge(c, n, at)
	w.prefetch(c.Base)
	return w.advance(c)
}

// advance continues a client as far as possible.
func (w *worker[T]) advance(c *member[T]) error {
	if err := w.settle(c); err != nil {
		return err
	}
	if w.failures.Aside(c.id) && c.round == nil && len(c.Pending) == 0 {
		w.setAside(c)
		return nil
	}
	w.work(c)
	w.send(c)
	c.account(w.now())
	return nil
}

// save writes the clients whose files are behind, so that the folder is up to date at the end.
func (w *worker[T]) save() error {
	for len(w.pool.results) > 0 { // done while the worker was about to end
		if t := <-w.pool.results; t.made != nil || t.err != nil {
			w.finish(t) //nolint:errcheck // an error of work that was cancelled
		}
	}
	faults := []error{w.saveFinalStates()}
	for _, c := range w.clients {
		if !c.unsaved || c.spoiled || c.encoding || c.Memory == nil {
			continue
		}
		state := saved[T]{c.Client, w.newest}
		if err := state.save(w.Dir, w.yaml, c.id); err != nil {
			faults = append(faults, fmt.Errorf("client %d: writing its state: %w", c.id, err))
		}
	}
	return errors.Join(faults...)
}
