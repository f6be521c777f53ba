package replica

import (
	"bytes"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"weir/compress"
	"weir/config"
	"weir/ledger"
	"weir/problem/none"
)

// twins are two states of one run: one gets every update, the other their sums.
type twins struct {
	t             *testing.T
	cfg           config.Config
	plain, folded *State[float32]
	rows          [2]memoryRows
	memories      map[uint32]*compress.Memory[float32]
}

func newTwins(t *testing.T, dim int, sets string) *twins {
	cfg, err := config.New(append(strings.Fields(sets), "clients.count=6", "problem.kind=none", "stop.versions=1000")...)
	if err != nil {
		t.Fatal(err)
	}
	w := &twins{t: t, cfg: cfg, memories: map[uint32]*compress.Memory[float32]{}}
	w.plain, _ = New[float32](cfg, &w.rows[0])
	w.folded, _ = New[float32](cfg, &w.rows[1])
	entries, err := Opening(none.New(6, dim))
	if err != nil {
		t.Fatal(err)
	}
	for i := range uint32(6) {
		samples := uint64(i) + 1
		if cfg.Name == "dominant" && i == 0 {
			samples = 100
		}
		entries = append(entries, Command{Kind: ledger.Register, Client: i, Samples: samples, Cycle: 1e9})
	}
	for _, s := range []*State[float32]{w.plain, w.folded} {
		w.apply(s, s.Identity())
		w.apply(s, append(entries, Command{Kind: ledger.Start})...)
	}
	return w
}

func (w *twins) apply(s *State[float32], entries ...Entry) (last Effect) {
	w.t.Helper()
	for _, e := range entries {
		var err error
		if last, err = s.Apply(e.Append(nil)); err != nil {
			w.t.Fatal(err)
		}
	}
	return last
}

// next makes the update of an awaited client. Some are far too large.
func (w *twins) next(random *rand.Rand) Admission {
	client := random.Uint32N(6)
	for !w.plain.Ledger.Standing(client).Awaited {
		if client = random.Uint32N(6); random.IntN(50) == 0 && w.plain.Ledger.Due() < math.MaxInt64 {
			return Admission{Command: ledger.Command{Kind: ledger.Tick, Time: w.plain.Ledger.Due()}}
		}
	}
	id, x := compress.ID{Client: client, Seq: w.plain.Ledger.Standing(client).Seq, Base: w.plain.Clients[client].Base}, make([]float32,
		w.plain.Problem.Dim)
	none.Noise(x, random.Uint64())
	codec := w.plain.Model.Codec()
	if w.memories[client] == nil {
		w.memories[client] = codec.NewMemory(0)
	}
	if !codec.Ordered() && random.IntN(20) == 0 {
		x[0] = 1e6
	}
	frames, _, err := codec.NewEncoder().Encode(nil, id, w.memories[client], x)
	if err != nil {
		w.t.Fatal(err)
	}
	now := w.plain.Time + random.Int64N(3e8)
	return Admission{Frame: frames, Command: ledger.Command{
		Kind: ledger.Admit, Time: now, Client: client, Seq: id.Seq, Base: id.Base, Samples: 4, Loss: random.Float64(), Cosine: math.NaN(),
	}}
}

// restart replaces the pre-aggregated state by one from its snapshot.
func (w *twins) restart() {
	head, err := w.folded.Snapshot()
	model := w.folded.Model.AppendSnapshot(nil)
	if w.folded, _ = New[float32](w.cfg, nil); err != nil || w.folded.Restore(&head, bytes.NewReader(model)) != nil ||
		w.folded.Journal.Record(&w.rows[1]) != nil {
		w.t.Fatal("no snapshot", err)
	}
}

// However updates are pre-aggregated, and wherever a snapshot falls, state and record are those of the
// plain log.
func TestPreAggregationChangesNoBit(t *testing.T) {
	for sets, dim := range map[string]int{
		"seed=1":                70_000, // the default, with its memory; a sum has several frames
		"aggregate.kind=fedavg": 50,
		"name=dominant aggregate.kind=fedbuff aggregate.memory=mean aggregate.size=4":   50, // client 0 counts as slow, and is logged alone
		"aggregate.combine=clip aggregate.size=3 aggregate.separation=2":                50,
		"aggregate.kind=fedavg aggregate.memory=mean outer.kind=adam":                   50,
		"aggregate.kind=fedbuff aggregate.size=4 clients.concurrency=5 staleness.max=1": 50,
		"aggregate.window=auto": 50,
		"aggregate.window=1s aggregate.memory=mean staleness.kind=gap":                    50,
		"aggregate.kind=fedfix aggregate.window=1s staleness.kind=gap":                    50,
		"aggregate.kind=fedbuff aggregate.size=5 compress.kind=topk compress.feedback=ec": 1 << 18, // sparse updates wait for their version
	} {
		t.Run(sets, func(t *testing.T) {
			w, random := newTwins(t, dim, sets), rand.New(rand.NewPCG(1, 0))
			var f Folder[float32]
			sums := 0
			for range 25 {
				w.folded.Fork(&f)
				var plain []Entry
				n := 0
				for more := true; more; {
					a := w.next(random)
					var e Entry = &a
					var d *ledger.Decision
					if a.Command.Kind == ledger.Tick {
						e = Command(a.Command)
					} else {
						d = f.Add(a, [][]byte{a.Frame})
					}
					w.apply(w.plain, e)
					if more = d != nil && d.Commit == nil && random.IntN(6) > 0; d == nil {
						plain = append(plain, e)
					} else {
						n++
					}
				}
				if entries, err := f.Entries(); n > 0 && err == nil {
					sums += n - 1
					w.apply(w.folded, entries[:len(entries)-1]...)
					if random.IntN(4) == 0 {
						w.restart()
					}
					w.apply(w.folded, entries[len(entries)-1])
					if again := w.apply(w.folded, entries...); !again.Cut {
						t.Fatal("a sum counts twice")
					}
				}
				w.apply(w.folded, plain...)
				if w.plain.machine.Digest() != w.folded.machine.Digest() || !cmp.Equal(w.plain.Clients, w.folded.Clients, same) {
					t.Fatalf("the states differ at version %d", w.plain.Ledger.Version())
				}
			}
			if diff := cmp.Diff(w.rows[0], w.rows[1], same, cmp.AllowUnexported(memoryRows{})); diff != "" || sums < 10 ||
				w.plain.Ledger.Version() < 5 {
				t.Errorf("%d updates saved in %d versions; the records: %s", sums, w.plain.Ledger.Version(), diff)
			}
		})
	}
}

// What is read as pre-aggregated updates is written as it was.
func FuzzFolded(f *testing.F) {
	f.Add((&Folded{Mark: 1, Updates: []FoldedUpdate{{Admission: Admission{Command: ledger.Command{Kind: ledger.Admit}}}}}).Append(nil)[1:])
	f.Fuzz(func(t *testing.T, b []byte) {
		if folded, err := decodeFolded(b); err == nil {
			if again, err := decodeFolded(folded.Append(nil)[1:]); err != nil || len(again.Updates) != len(folded.Updates) {
				t.Errorf("%d updates are read again as %d: %v", len(folded.Updates), len(again.Updates), err)
			}
		}
	})
}
