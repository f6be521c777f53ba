package worker

import (
	"context"
	"math/rand/v2"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"

	"weir/aggregate"
	"weir/compress"
	"weir/config"
	"weir/internal/suite"
	"weir/problem"
	"weir/transport"
	"weir/transport/transporttest"
	"weir/vec"
)

func TestMain(m *testing.M) {
	suite.Isolate()
	goleak.VerifyTestMain(m)
}

// toyProblem is a problem whose work is quick and never the same: delta = (x - c_i)/10 + noise of
// the round.
type toyProblem struct {
	clients, dim int
	takes        time.Duration
	more         time.Duration                          // that each client takes than the one before
	begins       func(r problem.Round)                  // may be nil
	worked       func(r problem.Round, delta []float64) // may be nil
	spoil        func(client int, report *problem.Report, delta []float64)
}

func (p *toyProblem) Describe() *problem.Description {
	d := &problem.Description{Dim: p.dim}
	for i := range p.clients {
		d.Samples = append(d.Samples, 1+i)
	}
	return d
}

func (p *toyProblem) Start(x []float64) error {
	fill(x, 1)
	return nil
}

func (p *toyProblem) Operator() problem.Operator[float64] { return p }

func (p *toyProblem) Evaluate(context.Context, []float64, problem.Each) (problem.Metrics, error) {
	return nil, nil
}

func (p *toyProblem) Work(ctx context.Context, r problem.Round, x, delta []float64) (problem.Report, error) {
	takes := p.takes + time.Duration(r.Client)*p.more
	if p.begins != nil {
		p.begins(r)
	}
	if r.Epochs > 0 {
		takes = time.Duration(float64(takes) * r.Epochs)
	}
	if err := sleep(ctx, takes); err != nil {
		return problem.Report{}, err
	}
	noise := rand.New(rand.NewPCG(r.Seed, 0))
	for j := range delta {
		delta[j] = (x[j]-float64(r.Client))/10 + noise.NormFloat64()/10
	}
	if p.worked != nil {
		p.worked(r, delta)
	}
	report := problem.Report{Loss: vec.Norm2(x), Steps: 1, Samples: 1 + r.Client}
	if p.spoil != nil {
		p.spoil(r.Client, &report, delta)
	}
	return report, nil
}

func fill(x []float64, v float64) {
	for i := range x {
		x[i] = v
	}
}

// testConfig is a run with what most tests need.
func testConfig(t testing.TB, set func(*config.Config)) config.Config {
	t.Helper()
	cfg := config.Default()
	cfg.Name = "test"
	cfg.Clients.Count, cfg.Clients.Concurrency = 3, 3
	cfg.Compress, cfg.Aggregate = compress.DefaultConfig(), aggregate.DefaultConfig()
	cfg.Aggregate.Policy, cfg.Aggregate.Weights = aggregate.FedBuff{Size: 2}, aggregate.Share{}
	cfg.Stop.Versions = 10
	if set != nil {
		set(&cfg)
	}
	return cfg
}

// logger shows what workers say if WORKER_LOG is set.
func logger(t *testing.T) *zap.Logger {
	if os.Getenv("WORKER_LOG") == "" {
		return zap.NewNop()
	}
	return zaptest.NewLogger(t)
}

// testCluster is a run in virtual time: a network, a leader, a problem.
type testCluster struct {
	cfg     config.Config
	network *transporttest.Memory
	leader  *fakeLeader
	toy     *toyProblem
	dir     string
}

// inRun sets up a run and hands it to test.
func inRun(t *testing.T, set func(*config.Config), test func(t *testing.T, r *testCluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r := &testCluster{cfg: testConfig(t, set), network: transporttest.NewMemory(1, transporttest.Faults{}), dir: t.TempDir()}
		r.toy = &toyProblem{clients: r.cfg.Clients.Count, dim: 20}
		x := make([]float64, r.toy.dim)
		fill(x, 1) // as toyProblem.Start does
		r.leader = newFakeLeader(t, r.cfg, x, r.network, 1)
		defer r.leader.close()
		test(t, r)
	})
}

// alone has one client, whose every update is a version.
func alone(c *config.Config) {
	c.Clients.Count, c.Clients.Concurrency, c.Aggregate.Policy = 1, 1, aggregate.FedBuff{Size: 1}
}

// host hosts all clients on one worker until it ends; adapt may change it.
func (r *testCluster) host(ctx context.Context, t *testing.T, adapt func(*Config)) error {
	t.Helper()
	conn := r.network.Connect("w")
	defer conn.Close()
	cfg := Config{
		Name: "w", Dir: r.dir, Run: r.cfg, Subjects: transport.NewSubjects(r.cfg.Name), Conn: conn, Cores: 2, Log: logger(t),
	}
	for i := range r.cfg.Clients.Count {
		cfg.Clients = append(cfg.Clients, uint32(i))
	}
	if adapt != nil {
		adapt(&cfg)
	}
	if err := cfg.Validate(); err != nil {
		t.Error(err)
	}
	return runWorker(ctx, cfg, problem.Problem[float64](r.toy))
}

// wantRounds wants the rounds of every client to be decoded from 1 to the last, each once.
func (r *testCluster) wantRounds(t *testing.T, last uint64) {
	t.Helper()
	r.leader.do(func() {
		next := map[uint32]uint64{}
		for _, a := range r.leader.admits {
			next[a.client]++
			if a.seq != next[a.client] {
				t.Errorf("round %d of client %d comes after %d", a.seq, a.client, next[a.client]-1)
			}
		}
		for id := range r.leader.clients {
			if next[uint32(id)] < last {
				t.Errorf("client %d did %d rounds, want %d", id, next[uint32(id)], last)
			}
		}
	})
}

// One worker, one client, nothing goes wrong.
func TestAClientWorksUntilTheRunStops(t *testing.T) {
	inRun(t, alone, func(t *testing.T, r *testCluster) {
		r.toy.takes = time.Second
		if err := r.host(t.Context(), t, nil); err != nil {
			t.Fatal(err)
		}
		r.wantRounds(t, 10)
		r.leader.do(func() {
			for i, a := range r.leader.admits {
				if a.base != uint64(i) || a.at < time.Duration(i+1)*time.Second || a.at > time.Duration(i+2)*time.Second {
					t.Errorf("round %d from version %d after %v", a.seq, a.base, a.at)
				}
			}
		})
	})
}
