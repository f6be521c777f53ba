package simulate

import (
	"slices"

	"weir/aggregate"
	"weir/client"
	"weir/compress"
	"weir/ledger"
	"weir/protocol"
	"weir/vec"
)

// pipeline is a client that starts its next round as soon as it has sent the last, from the newest
// version that it holds. The ledger waits for one round of a client at a time. So an update that
// arrives early waits at the coordinator.
//
// Downloads run in the background, one at a time. Updates are sent one after another.
type pipeline[T vec.Float] struct {
	client.Client[T]
	busy *flight[T]
	out  []*flight[T] // finished rounds whose updates the ledger has not received, oldest first

	held       *ledger.Version[T]
	before     *ledger.Version[T] // the version held before, where rounds start from predictions
	fetching   *ledger.Version[T] // the version that is being downloaded
	next       *ledger.Assignment // assigned during the download; its base is fetched next
	downloaded int                // bytes, since the last round began

	free    int64 // when the client last finished computing, or got its first assignment
	network int64 // until when the network kept the client from computing
	link    int64 // when its last update had left
}

func (r *run[T]) newClient(id uint32) client.Client[T] {
	return client.Client[T]{Codec: r.codec, Pipeline: r.config.Local.Pipeline, Memory: r.memories.Take(id)}
}

func (r *run[T]) predicts() bool { return r.config.Local.Start == "predicted" }

// await records that the ledger waits for a round, downloads its base, and delivers an update that
// is already there.
func (r *run[T]) await(a ledger.Assignment) {
	p := r.ahead[a.Client]
	p.Learn(protocol.Note{Seq: a.Seq, Base: a.Base, Awaited: true})
	r.events.push(event{r.now, awaited, a.Client})
	if p.fetching != nil {
		p.next = &a
		return
	}
	r.fetch(a)
}

// fetch starts a download of the newest version, unless the client holds it.
func (r *run[T]) fetch(a ledger.Assignment) {
	p := r.ahead[a.Client]
	p.next = nil
	if a.Base = r.replica.Model.Newest().Number; p.held != nil && p.held.Number == a.Base {
		return
	}
	bytes := r.download(a.Client, a.Base)
	p.fetching = r.replica.Model.Hold(r.replica.Model.Newest())
	p.downloaded += bytes
	r.replica.Journal.Downloaded(bytes)
	took := r.fleet.Through(a.Client, r.now, r.now+r.fleet.Down(a.Client, a.Seq, bytes)) - r.now
	r.replica.Journal.Communicated(took)
	if p.held == nil {
		p.free, p.network = r.now, r.now+took
	}
	r.events.push(event{r.now + took, fetched, a.Client})
}

// fetched ends a download.
func (r *run[T]) fetched(id uint32) {
	p := r.ahead[id]
	old := p.held
	if r.predicts() {
		old, p.before = p.before, p.held
	}
	if old != nil {
		r.replica.Model.Release(old)
	}
	p.held, p.fetching = p.fetching, nil
	if p.next != nil {
		r.fetch(*p.next)
	}
	r.begin(id)
}

// begin starts the client's next round if it holds a version and may work.
func (r *run[T]) begin(id uint32) {
	p := r.ahead[id]
	if p.held == nil {
		return
	}
	seq, ok := p.Begin()
	if !ok {
		return
	}
	r.replica.Journal.Spent(0, r.blocked(p))
	f := &flight[T]{
		client: id, seq: seq, base: r.replica.Model.Hold(p.held), raw: make([]T, r.replica.Problem.Dim),
		round:    r.round(id, seq, p.held.Number),
		assigned: p.free, started: r.now, finished: r.now + r.fleet.Compute(id, seq), drops: aggregate.Never, downloaded: p.downloaded,
	}
	if r.predicts() {
		f.start = make([]T, len(f.raw))
		p.Prediction(r.config.Outer.Optimiser, p.held, p.before)(f.start)
		if r.replica.Ledger.Rules().AveragesValues() { // a predicted variance could be negative
			copy(r.codec.Statistics(f.start), r.codec.Statistics(p.held.X))
		}
	}
	p.busy, p.downloaded = f, 0
	r.events.push(event{f.finished, computed, id})
	if r.replica.Problem.Dim > 0 {
		r.pool.submit(f)
	}
}

// blocked is the time for which the network has kept an idle client from computing.
func (r *run[T]) blocked(p *pipeline[T]) int64 { return max(0, min(r.now, p.network)-p.free) }

// made encodes a finished round, sends it, and starts the next. The event loop encodes it, since
// returned updates must enter the client's memory first.
func (r *run[T]) made(id uint32) error {
	p := r.ahead[id]
	f := p.busy
	if err := r.collect(f); err != nil {
		return err
	}
	f.memory = p.Memory
	if f.fault == "" && r.predicts() {
		p.Remember(f.seq, slices.Clone(f.raw)) // encoding may change it
	}
	if f.fault == "" {
		r.pool.main.encode(f, f.raw)
	}
	if err := r.collect(f); err != nil {
		return err
	}
	f.raw, f.start = nil, nil
	p.Made(f.pending(f.update.Seal()))
	r.replica.Journal.Spent(f.finished-f.started, 0)
	r.replica.Journal.Communicated(r.fleet.Up(id, f.seq, f.update.Size()))
	leaves := max(r.now, p.link)
	f.arrives = r.fleet.Through(id, leaves, leaves+r.fleet.Up(id, f.seq, f.update.Size()))
	p.link = f.arrives - r.fleet.Up(id, f.seq, 0)
	p.busy, p.out = nil, append(p.out, f)
	r.events.push(event{f.arrives, arrived, id})
	p.free, p.network = r.now, r.now
	if first := p.out[0]; first.seq == p.Over+1 && !first.void { // nothing else keeps the client from going on
		p.network = first.arrives
	}
	r.begin(id)
	return nil
}

// received records that the oldest update on the link is at the coordinator.
func (r *run[T]) received(id uint32) error {
	p := r.ahead[id]
	i := slices.IndexFunc(p.out, func(f *flight[T]) bool { return !f.here })
	f := p.out[i]
	f.here = true
	if f.void {
		r.replica.Journal.BytesUp += uint64(f.update.Size())
		r.replica.Model.Release(f.base)
		p.out = slices.Delete(p.out, i, i+1)
	}
	return r.deliver(id)
}

// deliver gives the ledger the update that it waits for, if that is at the coordinator.
func (r *run[T]) deliver(id uint32) error {
	p := r.ahead[id]
	due := p.Due()
	if due == nil || !p.out[0].here {
		return nil
	}
	f := p.out[0]
	p.out = p.out[1:]
	d, err := r.admit(f)
	if err == nil {
		err = r.judge(f, d)
	}
	if err != nil {
		return err
	}
	if d.Verdict == ledger.Admitted {
		due.Frames = nil // it cannot come back
	}
	returned, err := r.conclude(f.client, &p.Client, protocol.Outcome{Seq: f.seq, Verdict: d.Verdict, Reason: d.Reason})
	if returned > 1 {
		r.recall(p)
	}
	r.replica.Model.Release(f.base)
	if err != nil {
		return err
	}
	if d.Verdict != ledger.Admitted && !r.failures.Aside(id) {
		r.begin(id)
	}
	if err := r.carryOut(d); err != nil {
		return err
	}
	return r.setAside(id)
}

// recall takes back all updates that are on the link or at the coordinator: their rounds are
// repeated.
func (r *run[T]) recall(p *pipeline[T]) {
	p.out = slices.DeleteFunc(p.out, func(f *flight[T]) bool {
		f.void = true
		if f.here {
			r.replica.Model.Release(f.base)
		}
		return f.here
	})
}

// committed tells clients with a pipeline which of their updates a version contains. The clients
// continue when the ledger asks for the next update.
func (r *run[T]) committed(c *ledger.Commit) error {
	for _, e := range c.Updates {
		o := protocol.Outcome{Seq: e.Seq, Verdict: ledger.Admitted, Version: c.Version}
		if _, err := r.conclude(e.Client, &r.ahead[e.Client].Client, o); err != nil {
			return err
		}
	}
	return nil
}

// conclude tells a client the outcome of an update, and returns how many updates went back into its
// memory.
func (r *run[T]) conclude(id uint32, c *client.Client[T], o protocol.Outcome) (returned int, err error) {
	c.Debts = r.replica.Ledger.Rules() == ledger.FirstRules
	c.Ordinary = o.Reason == ledger.TooLarge && r.ordinary(id) // nothing else asks
	c.Learn(protocol.Note{Outcomes: []protocol.Outcome{o}})
	r.epochs -= epoch(c.Memory)
	s, err := c.Settle()
	r.epochs += epoch(c.Memory)
	if s == nil {
		return 0, err
	}
	r.replica.Journal.Returned += uint64(s.Returned)
	return s.Returned, err
}

// epoch is the feedback epoch of a client that may have no memory yet.
func epoch[T vec.Float](m *compress.Memory[T]) uint64 {
	if m == nil {
		return 0
	}
	return uint64(m.Epoch())
}
