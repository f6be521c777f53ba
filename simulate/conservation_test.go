package simulate

import (
	"context"
	"math"
	"slices"
	"sync"
	"testing"

	"weir/aggregate"
	"weir/compress"
	"weir/config"
	"weir/fleet"
	"weir/ledger"
	"weir/problem"
	"weir/record"
	"weir/vec"
)

// ledgerOfWork keeps all local work that was ever done, by client and round.
type ledgerOfWork struct {
	problem.Problem[float64]
	mu   sync.Mutex
	done map[[2]uint64][]float64
}

// of adds up a client's work, without the rounds that were cancelled.
func (w *ledgerOfWork) of(client int, cancelled map[[2]uint64]bool) []float64 {
	sum := make([]float64, w.Describe().Dim)
	for round, delta := range w.done {
		if round[0] == uint64(client) && !cancelled[round] {
			vec.Add(sum, delta)
		}
	}
	return sum
}

func (w *ledgerOfWork) Operator() problem.Operator[float64] {
	return countedWork{w, w.Problem.Operator()}
}

type countedWork struct {
	*ledgerOfWork
	operator problem.Operator[float64]
}

func (o countedWork) Work(ctx context.Context, r problem.Round, x, delta []float64) (problem.Report, error) {
	report, err := o.operator.Work(ctx, r, x, delta)
	o.mu.Lock()
	defer o.mu.Unlock()
	round := [2]uint64{uint64(r.Client), r.Number}
	if o.done[round] == nil {
		o.done[round] = make([]float64, len(delta))
	}
	vec.Add(o.done[round], delta) // with a pipeline a round may be repeated
	return report, err
}

// arrivals keeps every update that arrived and, from the rows, what became of it.
type arrivals struct {
	rows
	log     []byte // for replays
	sent    map[[2]uint64][]byte
	verdict map[[2]uint64]string
}

func (a *arrivals) Update(u record.UpdateRow) error {
	a.verdict[[2]uint64{uint64(u.Client), u.Seq}] = u.Verdict
	return a.rows.Update(u)
}

// The conservation law: what was committed, what is in the open window or on its way, and what is
// in the error memories add up to all local work, through late and damaged updates, dropouts in
// every phase, and returns; with a pipeline too, where under a rule with h a refused update takes
// the one that was made after it along.
func TestNothingIsLost(t *testing.T) {
	for _, rule := range []string{
		"{kind: identity, feedback: none}",
		"{kind: topk, k: 3, values: fp32, feedback: ec}",
		"{kind: topk, k: 3, values: int8, feedback: ec}",
		"{kind: topk, k: 3, values: fp32, feedback: econtrol, eta: 0.1, memory: per-client}",
		"{kind: topk, k: 3, values: int4, feedback: econtrol, memory: per-client}",
		"{kind: sign, feedback: econtrol, eta: 0.05, memory: per-client, budget: 300B}",
	} {
		for _, policy := range policies {
			t.Run(rule+" "+policy[0], func(t *testing.T) {
				sets := slices.Concat(policy, []string{"compress=" + rule})
				if policy[0] == "aggregate={kind: co2, weights: share}" {
					sets = append(sets, "clients.link.up=100bit") // a paced client has two updates pending only on a slow link
				}
				conserves(t, sets)
			})
		}
	}
}

func conserves(t *testing.T, sets []string) *arrivals {
	cfg := load(t, "lossy.yaml", append(sets, "aggregate.max_norm=0")...)
	quadratic, err := cfg.OpenProblem(context.Background(), problem.Machine{})
	if err != nil {
		t.Fatal(err)
	}
	p := &ledgerOfWork{Problem: quadratic.(problem.Problem[float64]), done: map[[2]uint64][]float64{}}
	record := &arrivals{sent: map[[2]uint64][]byte{}, verdict: map[[2]uint64]string{}}
	damaged := 0
	opt := Options{Rows: record, tamperUpdate: func(client uint32, seq uint64, update []byte) []byte {
		if fleet.Round(0, client, seq)%7 == 0 {
			damaged++
			update[len(update)-1] ^= 1
		}
		return update
	}}
	r, err := newRun(context.Background(), cfg, opt, problem.Problem[float64](p))
	if err != nil {
		t.Fatal(err)
	}
	defer r.close()
	r.opt.Log = record.keep
	if err := r.startRun(); err != nil {
		t.Fatal(err)
	}
	if err := r.runEventLoop(context.Background()); err != nil {
		t.Fatal(err)
	}
	r.pool.close()
	n := r.replica.Ledger.Counts()
	alone := r.config.Local.Pipeline > 0 && !r.codec.Ordered() // a refused update, which takes none along
	if damaged == 0 || n.Refused == 0 || r.replica.Journal.Returned <= n.Refused && !alone ||
		aggregate.Policies.NameOf(cfg.Aggregate.Policy) == "fedavg" && n.Late == 0 {
		t.Fatalf("nothing went wrong in this run: %d damaged, %+v, %d taken back", damaged, n, r.replica.Journal.Returned)
	}
	cancelled := record.cancelled(t, cfg, p)
	if (len(cancelled) > 0) != (cfg.Staleness.Cutoff > 0) {
		t.Fatalf("%d rounds were cancelled", len(cancelled))
	}
	for client := range cfg.Clients.Count {
		account(t, r, record, client, p.of(client, cancelled))
	}
	return record
}

// cancelled replays the run to find the rounds that were cancelled.
func (a *arrivals) cancelled(t *testing.T, cfg config.Config, p problem.Problem[float64]) map[[2]uint64]bool {
	start, err := problem.Initial(p)
	if err != nil {
		t.Fatal(err)
	}
	m, err := ledger.NewMachine(cfg.Ledger(), cfg.Compress, cfg.Outer.Optimiser, start)
	if err != nil {
		t.Fatal(err)
	}
	found := map[[2]uint64]bool{}
	for log := a.log; len(log) > 0; {
		c, update, rest, err := ledger.NextEntry(log)
		if err != nil {
			t.Fatal(err)
		}
		for _, o := range m.Apply(c, update).Cancel {
			found[[2]uint64{uint64(o.Client), o.Seq}] = true
		}
		log = rest
	}
	return found
}

// account compares one client's work with where it went.
func account(t *testing.T, r *run[float64], a *arrivals, client int, work []float64) {
	found := make([]float64, len(work))
	mirror := r.codec.NewMirror()
	add := func(update []byte, weight float64) {
		for len(update) > 0 {
			f, rest, err := r.codec.Parse(update)
			if err != nil {
				t.Fatal(err)
			}
			if r.codec.Mirrored() {
				r.codec.Advance(mirror, found, weight, f)
			} else {
				r.codec.Add(found, weight, f)
			}
			update = rest
		}
	}
	var seqs []uint64
	for key := range a.sent {
		if key[0] == uint64(client) {
			seqs = append(seqs, key[1])
		}
	}
	slices.Sort(seqs)
	for _, seq := range seqs {
		key := [2]uint64{uint64(client), seq}
		switch a.verdict[key] {
		case "admitted", "": // an update without a row is in the open window
			add(a.sent[key], 1)
		case "late":
			if r.codec.Owes() {
				add(a.sent[key], 0)
			} else { // it was forgotten
				add(a.sent[key], 1)
			}
		}
	}
	var plain *flight[float64]
	var piped *pipeline[float64]
	switch kind := r.rounds.(type) {
	case *plainRounds[float64]:
		plain = kind.flights[client]
	case *pipelinedRounds[float64]:
		piped = kind.pipelines[client]
	}
	if f := plain; f != nil && f.state == done {
		add(f.update.Append(nil), 1) // the outbox
	}
	if piped != nil {
		for _, u := range piped.Pending {
			add(u.Frames, 1) // nothing is left of those that the ledger has
		}
		if f := piped.activeRound; f != nil && f.state == done {
			vec.Add(found, f.rawUpdate) // this machine was faster than the client's
		}
	}
	var m *compress.Memory[float64]
	switch f := plain; {
	case f != nil:
		m = f.feedbackMemory
	case piped != nil:
		m = piped.Memory
	default:
		m = r.clients.feedbackMemories.Take(uint32(client))
	}
	if m != nil && m.Owed() != nil {
		vec.Add(found, m.Owed())
	}
	norm := math.Sqrt(vec.Norm2(work))
	for j := range work {
		if math.Abs(found[j]-work[j]) > 1e-9*norm {
			t.Fatalf("client %d did %v in coordinate %d, %v is accounted for", client, work[j], j, found[j])
		}
	}
}

func (a *arrivals) keep(c ledger.Command, update []byte) error {
	a.log = ledger.AppendEntry(a.log, &c, update)
	if len(update) > 0 {
		a.sent[[2]uint64{uint64(c.Client), c.Seq}] = slices.Clone(update)
	}
	return nil
}
