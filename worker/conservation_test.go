package worker

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"weir/aggregate"
	"weir/client"
	"weir/compress"
	"weir/config"
	"weir/fleet"
	"weir/ledger"
	"weir/problem"
	"weir/transport"
	"weir/transport/transporttest"
	"weir/vec"
)

// faultScenario is one run in which much goes wrong: frames, notes and answers are lost, doubled
// and late, leaders change, updates arrive damaged, workers are killed between any two steps and
// come back with their folders.
type faultScenario struct {
	t       *testing.T
	cfg     config.Config
	seed    uint64
	network *transporttest.Memory
	leader  *fakeLeader
	codec   *compress.Codec[float64]
	dirs    map[string]string

	mu      sync.Mutex
	mortal  bool
	steps   map[string]uint64    // how often each was reached
	died    map[crashPoint]int   // how often a worker was killed there
	latest  map[uint32][]float64 // by client: what its work under way came to
	done    map[uint32][]float64 // by client: the sum of all work that reached its file
	restart int

	attempts map[uint64][][]float64 // by a round's seed: the work of each attempt at it
}

// chances are how likely a worker is killed at a step.
var chances = map[crashPoint]float64{afterTraining: .03, afterEncoding: .03, afterSave: .05, afterPublish: .02, afterOutcome: .03}

// shouldCrash decides the fate of a worker at a step, by chance but always the same, and keeps
// account of the work.
func (f *faultScenario) shouldCrash(at crashPoint, client uint32) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if at == afterSave {
		vec.Add(f.done[client], f.latest[client])
	}
	key := fmt.Sprint(at, client)
	f.steps[key]++
	random := rand.New(rand.NewPCG(f.seed, uint64(at)<<48|uint64(client)<<32|f.steps[key]))
	if !f.mortal || random.Float64() >= chances[at] {
		return false
	}
	f.died[at]++
	return true
}

func (f *faultScenario) worked(r problem.Round, delta []float64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.latest[uint32(r.Client)] = slices.Clone(delta)
	f.attempts[r.Seed] = append(f.attempts[r.Seed], f.latest[uint32(r.Client)])
}

// work hosts clients until the run stops, whatever happens to the worker.
func (f *faultScenario) work(name string, clients []uint32) {
	random := rand.New(rand.NewPCG(f.seed, hashName(name)))
	p := &toyProblem{clients: f.cfg.Clients.Count, dim: f.codec.Dim(), takes: 300 * time.Millisecond, worked: f.worked}
	for starts := 0; ; starts++ {
		ctx, cancel := context.WithTimeout(f.t.Context(), 5*time.Second+time.Duration(random.ExpFloat64()*float64(20*time.Second)))
		conn := f.network.Connect(name)
		cfg := Config{
			Name: name, Clients: clients, Dir: f.dirs[name], Run: f.cfg, Subjects: transport.NewSubjects(f.cfg.Name), Conn: conn, Cores: 2,
			Log: logger(f.t), shouldCrash: f.shouldCrash,
			processID: fmt.Sprint(name, starts),
		}
		w, err := newWorker(cfg, problem.Problem[float64](p))
		if err == nil {
			err = w.run(ctx)
		}
		conn.Close()
		cancel()
		switch {
		case err == nil:
			return
		case !errors.Is(err, errSimulatedCrash) && !errors.Is(err, context.DeadlineExceeded):
			f.t.Errorf("worker %s: %v", name, err)
			return
		}
		f.mu.Lock()
		f.restart++
		f.mu.Unlock()
		time.Sleep(time.Duration(random.ExpFloat64() * float64(2*time.Second)))
	}
}

// disturb has the nodes take turns in leading, and cuts workers off for longer and shorter than
// their lease, until stop.
func (f *faultScenario) disturb(stop <-chan struct{}) {
	random := rand.New(rand.NewPCG(f.seed, 2))
	pause := func(mean time.Duration) bool {
		select {
		case <-stop:
			return false
		case <-time.After(mean/4 + time.Duration(random.ExpFloat64()*float64(mean))):
			return true
		}
	}
	for pause(4 * time.Second) {
		if random.IntN(2) == 0 {
			f.leader.do(f.leader.takeOver)
			continue
		}
		var node string
		f.leader.do(func() { node = f.leader.node })
		worker := []string{"a", "b"}[random.IntN(2)]
		if random.IntN(2) == 0 {
			f.network.Partition(worker, node)
		} else {
			f.network.PartitionOneWay(node, worker) // its frames arrive, and it hears nothing of them
		}
		goesOn := pause(4 * time.Second)
		f.network.Heal(worker, node)
		if !goesOn {
			return
		}
	}
}

func (f *faultScenario) live() {
	var workers sync.WaitGroup
	workers.Go(func() { f.work("a", []uint32{0, 2}) })
	workers.Go(func() { f.work("b", []uint32{1}) })
	stop := make(chan struct{})
	var disturber sync.WaitGroup
	disturber.Go(func() { f.disturb(stop) })
	time.Sleep(2 * time.Minute)
	close(stop)
	disturber.Wait()
	f.mu.Lock()
	f.mortal = false
	f.mu.Unlock()
	f.network.SetFaults(transporttest.Faults{Latency: 20 * time.Millisecond})
	time.Sleep(time.Second)
	f.leader.do(func() { f.leader.tell(ledger.Command{Kind: ledger.Stop, Why: "enough"}) })
	workers.Wait()
}

func (f *faultScenario) addUpdate(sum []float64, mirror *compress.Mirror[float64], update []byte, weight float64) {
	for len(update) > 0 {
		frame, rest, err := f.codec.Parse(update)
		if err != nil {
			f.t.Fatal(err)
		}
		if f.codec.Mirrored() {
			f.codec.Advance(mirror, sum, weight, frame)
		} else {
			f.codec.Add(sum, weight, frame)
		}
		update = rest
	}
}

// found adds up where a client's work went: what was decoded with a weight, and what its file
// holds; nil is no file.
func (f *faultScenario) found(client uint32, s *savedClient[float64]) []float64 {
	found := make([]float64, f.codec.Dim())
	mirror := f.codec.NewMirror()
	add := func(update []byte, weight float64) { f.addUpdate(found, mirror, update, weight) }
	decoded := map[uint64]bool{}
	for _, a := range f.leader.admits {
		if a.client != client {
			continue
		}
		if decoded[a.seq] {
			f.t.Errorf("client %d: update %d was decoded twice", client, a.seq)
		}
		decoded[a.seq] = true
		weight := 1.0
		if a.verdict == ledger.Late && f.codec.Owes() && (s == nil || !s.sent(a)) { // else it has yet to go back into the memory
			weight = 0
		}
		add(a.update, weight)
	}
	if s == nil {
		return found
	}
	for _, u := range s.Pending {
		if !decoded[u.Seq] {
			add(u.Frames, 1)
		}
	}
	if owed := s.Memory.Owed(); owed != nil {
		vec.Add(found, owed)
	}
	return found
}

// sent says whether a decoded update is in a client's outbox.
func (s *savedClient[T]) sent(a admit) bool {
	return slices.ContainsFunc(s.Pending, func(u *client.Update) bool { return u.Seq == a.seq && bytes.Equal(u.Frames, a.update) })
}

// state is what a client's file holds; nil if it is older than what the ledger has decoded, since
// nothing in it counts then.
func (f *faultScenario) state(client uint32, dir string) *savedClient[float64] {
	s, err := loadState(f.codec, dir, string(f.cfg.Shared()), client)
	if err != nil {
		f.t.Fatal(err)
	}
	if s == nil || slices.ContainsFunc(f.leader.admits, func(a admit) bool { return a.client == client && a.seq > s.Over && !s.sent(a) }) {
		return nil
	}
	return s
}

// account compares one client's work with where it went.
func (f *faultScenario) account(client uint32, dir string) {
	if !f.codec.Owes() {
		f.checkOwnWork(client)
		return
	}
	found := f.found(client, f.state(client, dir))
	norm := math.Sqrt(vec.Norm2(f.done[client]))
	for j, want := range f.done[client] {
		if math.Abs(found[j]-want) > 1e-9*norm {
			f.t.Errorf("client %d did %v in coordinate %d, %v is accounted for", client, want, j, found[j])
			return
		}
	}
}

// checkOwnWork is the law without error feedback: an update is the work of its own round, and of no other.
func (f *faultScenario) checkOwnWork(client uint32) {
	f.found(client, nil) // fails if an update was decoded twice
	for _, a := range f.leader.admits {
		if a.client != client {
			continue
		}
		sent := make([]float64, f.codec.Dim())
		f.addUpdate(sent, nil, a.update, 1)
		isSent := func(work []float64) bool { return slices.Equal(work, sent) }
		if !slices.ContainsFunc(f.attempts[fleet.Round(f.cfg.Seed, client, a.seq)], isSent) {
			f.t.Errorf("client %d: update %d is not the work of its round", client, a.seq)
		}
	}
}

// rules are feedback rules and compressors under which all that is worked is sent in the end.
var rules = map[string]func(*compress.Config){
	"none": func(*compress.Config) {},
	"ec": func(c *compress.Config) {
		c.Compressor, c.Feedback = compress.TopK{Share: compress.Share{K: 3, Values: compress.Int8}}, compress.EC{Beta: 1}
	},
	"ef21":  func(c *compress.Config) { c.Feedback = compress.EF21{ServerMemory: compress.PerClient} },
	"ef21m": func(c *compress.Config) { c.Feedback = compress.EF21M{Momentum: 1, ServerMemory: compress.PerClient} },
	"econtrol": func(c *compress.Config) {
		c.Compressor, c.Feedback = compress.TopK{Share: compress.Share{K: 3, Values: compress.FP32}},
			compress.EControl{Eta: 0.1, ServerMemory: compress.PerClient}
	},
	"auto": func(c *compress.Config) {
		c.Compressor, c.Feedback = compress.Sign{}, compress.EControl{ServerMemory: compress.PerClient}
	},
}

// The conservation law under everything that may go wrong, and each update applied once: what was
// committed, what the error memories on disk hold and what lies in the outboxes add up to all work
// that ever reached a client's file.
func TestNothingIsLostAndNothingTwice(t *testing.T) {
	for name, rule := range rules {
		for pipeline := range 2 {
			t.Run(fmt.Sprintf("%s pipeline %d", name, pipeline), func(t *testing.T) {
				t.Parallel() // it mostly waits for the disk
				for seed := range *lives {
					conservesEventfully(t, seed, rule, pipeline, 20)
				}
			})
		}
	}
	for _, name := range []string{"none", "econtrol"} {
		t.Run(name+" in several frames", func(t *testing.T) {
			t.Parallel()
			conservesEventfully(t, 2, rules[name], 1, 70_000)
		})
	}
}

var lives = flag.Uint64("lives", 2, "lives of a worker under each rule, half of them in rounds, in the test that nothing is lost")

// conservesEventfully checks lives until one has had enough commits and faults. Their numbers
// depend on the order of goroutines too; the law must hold in every scenario.
func conservesEventfully(t *testing.T, seed uint64, rule func(*compress.Config), pipeline, dim int) {
	for range 5 {
		var eventful bool
		synctest.Test(t, func(t *testing.T) { eventful = conserves(newFaultScenario(t, seed, rule, pipeline, dim)) })
		if eventful {
			return
		}
	}
	t.Errorf("seed %d: too little went wrong or right in five lives", seed)
}

func conserves(f *faultScenario) (eventful bool) {
	defer f.leader.close()
	f.live()
	f.leader.do(func() {
		for client, name := range []string{"a", "b", "a"} {
			f.account(uint32(client), f.dirs[name])
		}
		n := f.leader.counts
		f.t.Logf("seed %d: %+v, %d leaders, killed %v, %d restarts", f.seed, n, f.leader.term, f.died, f.restart)
		eventful = n.committed >= 10 && n.refused > 0 && n.void > 0 && f.restart >= 5 &&
			(n.late > 0 || !aggregate.Rounds(f.cfg.Aggregate.Policy))
	})
	return eventful
}

// newFaultScenario is a run that workers may join, with a leader that damages updates and has
// little patience.
func newFaultScenario(t *testing.T, seed uint64, rule func(*compress.Config), pipeline, dim int) *faultScenario {
	cfg := testConfig(t, func(c *config.Config) {
		rule(&c.Compress)
		c.Local.Pipeline = pipeline
		c.Stop.Versions = 0
		c.Staleness.Max = 2
		c.Aggregate.MaxNorm = aggregate.NormBound{} // what a dozen late updates return may be too large, and is then forgotten
		if seed%2 == 1 {
			c.Aggregate.Policy = aggregate.FedAvg{Deadline: config.Duration(time.Second)}
		}
	})
	codec, err := compress.NewCodec[float64](cfg.Compress, dim, cfg.Seed)
	if err != nil {
		t.Fatal(err)
	}
	network := transporttest.NewMemory(seed,
		transporttest.Faults{Latency: 20 * time.Millisecond, Jitter: 80 * time.Millisecond, Loss: .1, Duplicate: .1})
	f := &faultScenario{
		t: t, cfg: cfg, seed: seed, network: network, codec: codec, mortal: true,
		dirs: map[string]string{"a": t.TempDir(), "b": t.TempDir()}, steps: map[string]uint64{}, died: map[crashPoint]int{},
		latest: map[uint32][]float64{}, done: map[uint32][]float64{}, attempts: map[uint64][][]float64{},
	}
	for i := range cfg.Clients.Count {
		f.done[uint32(i)] = make([]float64, dim)
	}
	x := make([]float64, dim)
	fill(x, 1)
	f.leader = newFakeLeader(t, cfg, x, network, seed)
	f.leader.lease, f.leader.damaged = 3*time.Second, .1
	return f
}
