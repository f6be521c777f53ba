package worker

import (
	"context"
	"errors"
	"math"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"weir/compress"
	"weir/config"
	"weir/problem"
	"weir/problem/program"
	"weir/transport"
	"weir/transport/transporttest"
	"weir/vec"
)

// countingScript is an asynchronous script whose state counts its rounds.
type countingScript struct {
	toyProblem
	*testCluster
	codec  *compress.Codec[float64]
	starts []int     // the count with which each attempt at a round began
	work   []float64 // the sum of all attempts' updates
}

func (s *countingScript) Describe() *problem.Description {
	d := s.toyProblem.Describe()
	d.Timeline = &problem.Timeline{}
	return d
}

func (s *countingScript) Operator() problem.Operator[float64] { return s }

func (s *countingScript) Work(ctx context.Context, r problem.Round, x, delta []float64) (problem.Report, error) {
	report, err := s.toyProblem.Work(ctx, r, x, delta)
	if err == nil {
		s.starts, report.State = append(s.starts, len(r.State)), make([]byte, len(r.State)+1)
		vec.Add(s.work, delta)
	}
	return report, err
}

// withCountingScript calls test with a run of four compressed rounds.
func withCountingScript(t *testing.T, test func(t *testing.T, s *countingScript)) {
	const dim = minDeferredModelBytes / 8
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t, func(c *config.Config) {
			alone(c)
			c.Compress.Compressor = compress.TopK{Share: compress.Share{Density: 0.5, Values: compress.Int2}}
			c.Compress.Feedback, c.Stop.Versions = compress.EC{Beta: 1}, 4
		})
		r := &testCluster{cfg: cfg, network: transporttest.NewMemory(1, transporttest.Faults{}), dir: t.TempDir()}
		r.leader = newFakeLeader(t, cfg, make([]float64, dim), r.network, 1)
		defer r.leader.close()
		r.cfg.Problem.Config = program.Config{Prepared: true}
		codec, err := compress.NewCodec[float64](cfg.Compress, dim, cfg.Seed)
		if err != nil {
			t.Fatal(err)
		}
		test(t, &countingScript{
			toyProblem:  toyProblem{clients: 1, dim: dim, takes: 100 * time.Millisecond},
			testCluster: r, codec: codec, work: make([]float64, dim),
		})
	})
}

// runWorker runs a worker, which calls at with each crash point and the number of attempts so far.
func (s *countingScript) runWorker(ctx context.Context, t *testing.T, at func(p crashPoint, attempts int) (crashes bool)) error {
	conn := s.network.Connect("w")
	defer conn.Close()
	return runWorker(ctx, Config{
		Name: "w", Dir: s.dir, Run: s.cfg, Subjects: transport.NewSubjects(s.cfg.Name), Conn: conn, Cores: 1, Log: logger(t),
		Clients: []uint32{0}, Drain: time.Minute, shouldCrash: func(p crashPoint, _ uint32) bool { return at(p, len(s.starts)) },
	}, problem.Problem[float64](s))
}

func (s *countingScript) readState(t *testing.T) *savedClient[float64] {
	state, err := loadState(s.codec, s.dir, string(s.cfg.Shared()), 0)
	if err != nil {
		t.Fatal(err)
	}
	return state
}

func TestAnAsynchronousRoundWritesNoVector(t *testing.T) {
	withCountingScript(t, func(t *testing.T, s *countingScript) {
		checkSize := func(p crashPoint, attempts int) bool {
			if info, err := os.Stat(statePath(s.dir, 0)); p == afterSave && (err != nil || info.Size() > minDeferredModelBytes/64) {
				t.Errorf("round %d: %v, %v", attempts, info, err)
			}
			return false
		}
		if err := s.runWorker(t.Context(), t, checkSize); err != nil {
			t.Fatal(err)
		}
		checkSize(afterSave, 0) // nor does the end of the run
		s.wantRounds(t, 4)
	})
}

func TestAPauseKeepsTheDeferredResidual(t *testing.T) {
	withCountingScript(t, func(t *testing.T, s *countingScript) {
		ctx, pause := context.WithCancel(t.Context())
		defer pause()
		err := s.runWorker(ctx, t, func(p crashPoint, attempts int) bool {
			if p == afterTraining && attempts == 2 {
				pause()
			}
			return false
		})
		if !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		found := make([]float64, len(s.work))
		copy(found, s.readState(t).Memory.Owed())
		s.leader.do(func() {
			for _, a := range s.leader.admits {
				(&faultScenario{t: t, codec: s.codec}).addUpdate(found, nil, a.update, 1)
			}
		})
		if !slices.EqualFunc(found, s.work, func(a, b float64) bool { return math.Abs(a-b) < 1e-9 }) {
			t.Error("the admitted updates and the saved residual do not add up to the work")
		}
	})
}

// The crash follows a pause, whose residual it must not bring back.
func TestACrashCountsNoRoundTwice(t *testing.T) {
	for point, want := range map[crashPoint][]int{
		afterEncoding: {0, 1, 1, 2, 3},
		afterSave:     {0, 1, 1, 2, 3},
		afterOutcome:  {0, 1, 2, 3},
	} {
		withCountingScript(t, func(t *testing.T, s *countingScript) {
			ctx, pause := context.WithCancel(t.Context())
			defer pause()
			_ = s.runWorker(ctx, t, func(crashPoint, int) bool { pause(); return false })
			err := s.runWorker(t.Context(), t, func(p crashPoint, attempts int) bool { return p == point && attempts == 2 })
			if !errors.Is(err, errSimulatedCrash) {
				t.Fatal(err)
			}
			if hasResidual := s.readState(t).Memory.Owed() != nil; hasResidual != (point == afterEncoding) {
				t.Errorf("crash point %d: a residual is saved: %t", point, hasResidual)
			}
			if err := s.runWorker(t.Context(), t, func(crashPoint, int) bool { return false }); err != nil {
				t.Fatal(err)
			}
			if !slices.Equal(s.starts, want) {
				t.Errorf("crash point %d: the attempts began with the counts %v, want %v", point, s.starts, want)
			}
		})
	}
}

func TestADamagedRoundStartIsRefused(t *testing.T) {
	dir := t.TempDir()
	if err := (roundStart{7, []byte("state")}).save(dir, 0); err != nil {
		t.Fatal(err)
	}
	whole, _ := os.ReadFile(roundStartPath(dir, 0))
	for length := range len(whole) + 1 {
		if err := os.WriteFile(roundStartPath(dir, 0), whole[:length], 0o600); err != nil {
			t.Fatal(err)
		}
		r, err := loadRoundStart(dir, 0)
		if (err == nil) != (length == len(whole)) || err == nil && (r.seq != 7 || string(r.state) != "state") {
			t.Errorf("%d of %d bytes: %v, %v", length, len(whole), r, err)
		}
	}
}
