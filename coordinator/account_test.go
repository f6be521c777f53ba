package coordinator

import (
	"context"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"weir/client"
	"weir/compress"
	"weir/coordinator/replay"
	"weir/fleet"
	"weir/ledger"
	"weir/problem"
	"weir/record"
	"weir/replica"
	"weir/vec"
	"weir/worker"
)

// updateAudit sums each client's local work that has reached its state file.
type updateAudit struct {
	l     *lab
	codec *compress.Codec[float64]
	p     problem.Problem[float64]

	mu    sync.Mutex
	done  [][]float64            // by client
	under map[uint32]pendingWork // by client: its newest work, which may not have reached the file
	works map[uint64][]float64   // by a round's seed: its newest work
}

type pendingWork struct {
	seed  uint64
	delta []float64
}

func newUpdateAudit(l *lab) *updateAudit {
	l.t.Helper()
	opened, err := l.cfg.OpenProblem(context.Background(), problem.Machine{})
	if err != nil {
		l.t.Fatal(err)
	}
	b := &updateAudit{l: l, p: opened.(problem.Problem[float64]), under: map[uint32]pendingWork{}, works: map[uint64][]float64{}}
	if b.codec, err = compress.NewCodec[float64](l.cfg.Compress, b.p.Describe().Dim, l.cfg.Seed); err != nil {
		l.t.Fatal(err)
	}
	for range b.p.Describe().Clients() {
		b.done = append(b.done, make([]float64, b.p.Describe().Dim))
	}
	l.serve = b.serve
	return b
}

// counted is the problem of one life of a worker.
type counted struct {
	problem.Problem[float64]
	b *updateAudit
}

func (c counted) Operator() problem.Operator[float64] { return c }

func (c counted) Work(ctx context.Context, r problem.Round, x, delta []float64) (problem.Report, error) {
	report, err := c.Problem.Operator().Work(ctx, r, x, delta)
	c.b.mu.Lock()
	defer c.b.mu.Unlock()
	client := uint32(r.Client)
	if last, ok := c.b.under[client]; ok { // a client begins nothing before its last work is in its file
		vec.Add(c.b.done[client], last.delta)
	}
	c.b.under[client] = pendingWork{r.Seed, append([]float64(nil), delta...)}
	c.b.works[r.Seed] = c.b.under[client].delta
	return report, err
}

// serve is one life of a worker.
func (b *updateAudit) serve(ctx context.Context, cfg worker.Config) error {
	err := worker.Serve(ctx, cfg, problem.Problem[float64](counted{b.p, b}))
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, client := range cfg.Clients {
		last, ok := b.under[client]
		delete(b.under, client)
		kept, err := worker.ReadClientState(cfg, b.codec, client)
		if err != nil {
			b.l.t.Error(err)
		}
		if ok && kept != nil && b.holds(kept, client, last.seed) {
			vec.Add(b.done[client], last.delta)
		}
	}
	return err
}

// holds says whether the work of a round, known by its seed, is in a client's file.
func (b *updateAudit) holds(k *client.Client[float64], id uint32, seed uint64) bool {
	for seq := uint64(1); seq <= k.Over; seq++ {
		if fleet.Round(b.l.cfg.Seed, id, seq) == seed {
			return true
		}
	}
	for _, u := range k.Pending {
		if fleet.Round(b.l.cfg.Seed, id, u.Seq) == seed {
			return true
		}
	}
	return false
}

// decidedUpdate is one update that the log decided on.
type decidedUpdate struct {
	client  uint32
	seq     uint64
	verdict ledger.Verdict
	reason  ledger.Reason
	version uint64 // that it is in; 0 for none
	update  []byte
}

// replayed returns the state and the decisions that follow from the recorded logs.
func (b *updateAudit) replayed() (*replica.State[float64], []decidedUpdate) {
	l := b.l
	l.t.Helper()
	s, err := replica.New[float64](l.cfg, nil)
	if err != nil {
		l.t.Fatal(err)
	}
	var all []decidedUpdate
	var frames []byte
	last := int64(0)
	err = replay.Read(l.logs(), func(index uint64, entry []byte) error {
		k, body, err := replica.OpenEntry(entry)
		if err != nil {
			return err
		}
		var update []byte
		switch k {
		case replica.FrameEntry:
			p, err := replica.DecodeFrame(body)
			if err != nil {
				return err
			}
			if compress.FragmentOf(p.Bytes) == 0 {
				frames = nil
			}
			frames = append(frames, p.Bytes...)
		case replica.AdmissionEntry:
			a, err := replica.DecodeAdmission(body)
			if err != nil {
				return err
			}
			update = append(frames, a.Frame...)
			frames = nil
			if a.Command.Time < last {
				l.t.Errorf("entry %d: time fell from %d to %d", index, last, a.Command.Time)
			}
			last = a.Command.Time
		case replica.CommandEntry:
			c, _, err := ledger.DecodeCommand(body)
			if err != nil {
				return err
			}
			if c.Time < last {
				l.t.Errorf("entry %d: time fell from %d to %d", index, last, c.Time)
			}
			last = c.Time
		}
		return s.ApplyLogged(replica.Logged{Bytes: entry}, func(e *replica.Effect) error {
			if e.Kind == replica.AdmissionEntry && e.Decision != nil {
				d := e.Decision
				all = append(all, decidedUpdate{
					client: e.Command.Client, seq: e.Command.Seq, verdict: d.Verdict, reason: d.Reason, update: update,
				})
			}
			if e.Decision == nil || e.Decision.Commit == nil {
				return nil
			}
			for _, u := range e.Decision.Commit.Updates {
				for i := range all {
					if a := &all[i]; a.client == u.Client && a.seq == u.Seq && a.verdict == ledger.Admitted {
						if a.version > 0 {
							l.t.Errorf("client %d: update %d is in version %d and in version %d", u.Client, u.Seq, a.version,
								e.Decision.Commit.Version)
						}
						a.version = e.Decision.Commit.Version
					}
				}
			}
			return nil
		})
	})
	if err != nil {
		l.t.Fatal(err)
	}
	return s, all
}

// logs are the folders of the nodes' recorded logs.
func (l *lab) logs() (folders []string) {
	for _, id := range l.ids {
		folders = append(folders, filepath.Join(l.dir, id, "ledger"))
	}
	return folders
}

// checkConservation checks the conservation law for every client: what was decoded, its error memory and its
// outbox add up to all its work; and that nothing was decoded twice.
func (b *updateAudit) checkConservation(all []decidedUpdate, hosted map[string][]uint32) {
	b.l.t.Helper()
	for name, clients := range hosted {
		for _, client := range clients {
			b.account(all, client, b.l.worker(name, nil, clients...))
		}
	}
}

func (b *updateAudit) account(all []decidedUpdate, client uint32, cfg worker.Config) {
	t, codec := b.l.t, b.codec
	found := make([]float64, codec.Dim())
	mirror := codec.NewMirror()
	add := func(update []byte, weight float64) {
		for len(update) > 0 {
			f, rest, err := codec.Parse(update)
			if err != nil {
				t.Fatal(err)
			}
			if codec.Mirrored() {
				codec.Advance(mirror, found, weight, f)
			} else {
				codec.Add(found, weight, f)
			}
			update = rest
		}
	}
	decoded := map[uint64]bool{}
	for _, a := range all {
		if a.client != client || !a.verdict.Decoded() {
			continue
		}
		if decoded[a.seq] {
			t.Errorf("client %d: update %d was decoded twice", client, a.seq)
		}
		decoded[a.seq] = true
		weight := 1.0
		if a.verdict == ledger.Late {
			weight = 0
		}
		add(a.update, weight)
	}
	k, err := worker.ReadClientState(cfg, codec, client)
	if err != nil || k == nil {
		t.Fatalf("client %d: %v, %v", client, k, err)
	}
	for _, u := range k.Pending {
		if !decoded[u.Seq] {
			add(u.Frames, 1)
		}
	}
	if owed := k.Memory.Owed(); owed != nil {
		vec.Add(found, owed)
	}
	if slices.ContainsFunc(all, func(a decidedUpdate) bool { return a.client == client && a.reason == ledger.TooLarge }) {
		return // it has forgotten what it owed
	}
	if b.l.cfg.Staleness.Cutoff > 0 { // rounds that were cancelled are in the books, and nowhere else
		return
	}
	done := b.done[client]
	if !codec.Owes() { // without error feedback, a round that was not decoded is dropped
		done = make([]float64, len(found))
		for _, u := range k.Pending {
			decoded[u.Seq] = true
		}
		for seq := range decoded {
			vec.Add(done, b.works[fleet.Round(b.l.cfg.Seed, client, seq)])
		}
	}
	norm := math.Sqrt(vec.Norm2(done))
	for j, want := range done {
		if math.Abs(found[j]-want) > 1e-9*norm {
			t.Errorf("client %d did %v in coordinate %d, %v is accounted for", client, want, j, found[j])
			return
		}
	}
}

// checkRecordsEqual checks that all nodes end with the same record and the same model, which is that of s.
func (b *updateAudit) checkRecordsEqual(s *replica.State[float64]) record.Summary {
	l := b.l
	l.t.Helper()
	want := l.summary(l.ids[0])
	if digest := s.Model.Digest(); digest != want.ModelDigest {
		l.t.Errorf("the log leads to %.12s, %s ends with %.12s", digest, l.ids[0], want.ModelDigest)
	}
	if err := l.compareFolders(l.ids); err != nil {
		l.t.Error(err)
	}
	return want
}

// file is what a file of a node's record holds.
func (l *lab) file(id, name string) string {
	l.t.Helper()
	b, err := os.ReadFile(filepath.Join(l.dir, id, "run", name))
	if err != nil {
		l.t.Fatal(err)
	}
	return string(b)
}

func read(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}
