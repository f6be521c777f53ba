package worker

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/suite"
	"weir/ledger"
	"weir/problem"
	"weir/transport"
)

// A worker that comes back with a folder as it was some time ago, from a copy or after a power cut,
// sends nothing twice: what its clients have in the model, in their memories and in their outboxes
// is all the work that was done, but for what the newer folder alone held.
func TestOldFolder(t *testing.T) {
	restores := suite.Repeats(4, 50)
	for _, rule := range []string{"none", "ec", "econtrol", "ef21m"} {
		for pipeline := range 2 {
			t.Run(fmt.Sprintf("%s pipeline %d", rule, pipeline), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					f := newFaultScenario(t, uint64(pipeline), rules[rule], pipeline, 20)
					defer f.leader.close()
					f.mortal = false
					f.restoreAgainAndAgain(restores)
				})
			})
		}
	}
}

func (f *faultScenario) restoreAgainAndAgain(restores int) {
	random := rand.New(rand.NewPCG(f.seed, 3))
	dir := f.dirs["a"]
	var copies []string
	outgrown := 0
	for i := range restores {
		killed := make(chan error, 1)
		death := time.Now().Add(time.Second + time.Duration(random.ExpFloat64()*float64(4*time.Second)))
		go func() { killed <- f.host(fmt.Sprint("a", i), death) }()
		time.Sleep(time.Duration(random.Float64() * float64(time.Until(death))))
		kept := f.t.TempDir()
		copyFolder(f.t, kept, dir)
		copies = append(copies, kept)
		if err := <-killed; !errors.Is(err, errSimulatedCrash) {
			f.t.Fatal(err)
		}
		f.leader.do(func() {
			f.leader.deadProcesses = append(f.leader.deadProcesses, fmt.Sprint("a", i))
			for id, s := range f.leader.clients {
				s.process = "" // what is on its way from the dead arrives nowhere
				s.gatherSeq, s.gathered, s.report, s.ahead = 0, nil, nil, nil
				f.account(uint32(id), dir)
			}
			clear(f.leader.verbatim) // rounds that the copy does not know are done again
			copyFolder(f.t, dir, copies[random.IntN(len(copies))])
			for id := range f.leader.clients {
				s := f.state(uint32(id), dir)
				if s == nil {
					outgrown++
				}
				f.done[uint32(id)] = f.found(uint32(id), s) // what only the newer folder held is lost
			}
		})
	}
	before := f.leader.counts.committed
	over := make(chan error, 1)
	go func() { over <- f.host("last", time.Now().Add(time.Hour)) }()
	time.Sleep(10 * time.Second)
	f.leader.do(func() { f.leader.tell(ledger.Command{Kind: ledger.Stop, Why: "enough"}) })
	if err := <-over; err != nil {
		f.t.Error(err)
	}
	f.leader.do(func() {
		for id := range f.leader.clients {
			f.account(uint32(id), dir)
		}
		f.t.Logf("%d files were older than the ledger; %+v", outgrown, f.leader.counts)
		if outgrown == 0 || f.leader.counts.committed < before+3 {
			f.t.Errorf("%d files were older than the ledger, %d updates were committed before the last restore and %d in the end", outgrown,
				before, f.leader.counts.committed)
		}
	})
}

// host hosts all clients until the process dies, at the first step after its death is due.
func (f *faultScenario) host(process string, death time.Time) error {
	conn := f.network.Connect("a")
	defer conn.Close()
	cfg := Config{
		Name: "a", Clients: []uint32{0, 1, 2}, Dir: f.dirs["a"], Run: f.cfg, Subjects: transport.NewSubjects(f.cfg.Name),
		Conn: conn, Cores: 2,
		Log: logger(f.t), processID: process,
		shouldCrash: func(at crashPoint, client uint32) bool { return f.shouldCrash(at, client) || time.Now().After(death) },
	}
	p := &toyProblem{clients: f.cfg.Clients.Count, dim: f.codec.Dim(), takes: 300 * time.Millisecond, worked: f.worked}
	w, err := newWorker(cfg, problem.Problem[float64](p))
	if err != nil {
		return err
	}
	return w.run(context.Background())
}

func copyFolder(t *testing.T, to, from string) {
	t.Helper()
	if err := os.RemoveAll(to); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(to, 0o755); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join(from, "*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		b, err := os.ReadFile(file)
		if err == nil {
			err = os.WriteFile(filepath.Join(to, filepath.Base(file)), b, 0o666)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
