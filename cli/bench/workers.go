package bench

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"text/tabwriter"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"weir/aggregate"
	"weir/cli/console"
	"weir/compress"
	"weir/config"
	"weir/internal/supervise"
	"weir/internal/words"
	"weir/problem"
	"weir/problem/none"
	"weir/transport"
	"weir/worker"
)

// WorkersCmd is the command weir bench workers.
type WorkersCmd struct {
	JSON       bool          `name:"json" help:"Print the results as JSON."`
	Workers    []int         `default:"64,256" help:"Numbers of workers to measure (default ${default})."`
	Parameters int           `default:"5000" help:"Size of the model (default ${default})."`
	Idle       time.Duration `default:"10s" help:"Duration of the idle phase (default ${default})."`
}

// Help returns the command's long help text.
func (WorkersCmd) Help() string {
	return `Starts three coordinator nodes, each in its own process, and real workers in this process. Each worker has one client, its
own folder and its own connections, without keys. The clients do no training, and send dense updates under FedAvg.

The column start is the time until all clients have begun a round. Idle is the leader's CPU time for each worker and second
while the rounds last. All rounds then end at once: version is the time until all clients have begun the next, and update the
leader's CPU time in it for each worker, beyond that of idling; both are means of eight versions. Failover is the time for a
version whose leader is killed as the rounds end. Lost counts the workers that a leader gave up, and should be 0. CPU time and
the leader's memory are measured only on Linux.

Example:
  weir bench workers --workers 64,256,1000`
}

// workersResult is the result for one number of workers.
type workersResult struct {
	Workers   int     `json:"workers"`
	Start     float64 `json:"start_seconds"`
	IdleCPU   float64 `json:"idle_cpu_ms"`   // of the leader, per worker and second
	UpdateCPU float64 `json:"update_cpu_ms"` // of the leader, per update
	Version   float64 `json:"version_seconds"`
	Failover  float64 `json:"failover_seconds"`
	Lost      int     `json:"lost_workers"`
	Memory    uint64  `json:"memory_bytes"` // the first leader's peak
}

// Run measures every number of workers.
func (c *WorkersCmd) Run(ctx context.Context, term console.Terminal) error {
	if len(c.Workers) == 0 || slices.Min(c.Workers) < 1 || c.Parameters < 1 || c.Idle <= 0 {
		return console.Usagef("--workers, --parameters and --idle must be above 0")
	}
	var results []workersResult
	for _, workers := range c.Workers {
		fmt.Fprintln(term.Err, words.Count(workers, "worker"))
		r, err := c.measureCluster(ctx, workers)
		if err != nil {
			return fmt.Errorf("%s: %w", words.Count(workers, "worker"), err)
		}
		results = append(results, r)
	}
	if c.JSON {
		return console.PrintJSON(term.Out, results)
	}
	table := tabwriter.NewWriter(term.Out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(table, "workers\tstart\tidle\tupdate\tversion\tfailover\tlost\tmemory\t")
	for _, r := range results {
		fmt.Fprintf(table, "%d\t%.1fs\t%.2fms\t%.2fms\t%.1fs\t%.1fs\t%d\t%s\t\n",
			r.Workers, r.Start, r.IdleCPU, r.UpdateCPU, r.Version, r.Failover, r.Lost, words.Bytes(r.Memory))
	}
	return table.Flush()
}

// measureCluster starts a cluster, measures it, and removes it.
func (c *WorkersCmd) measureCluster(ctx context.Context, workers int) (r workersResult, err error) {
	cfg := ingestCase{parameterCount: c.Parameters, setCompression: func(c *compress.Config) { c.Feedback = compress.None{} }}.config()
	cfg.Name, cfg.Clients.Count, cfg.Local.Pipeline, cfg.Aggregate.Policy = "workers", workers, 0, aggregate.FedAvg{}
	if err := cfg.Validate(); err != nil {
		return r, err
	}
	dir, err := os.MkdirTemp("", "weir-workers-*")
	if err != nil {
		return r, err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // a temporary folder
	f := &workerFleet{run: cfg, dir: dir, gate: newRoundGate(none.New(workers, c.Parameters), workers)}
	if f.nodes, err = supervise.NewGroup(filepath.Join(dir, "logs")); err != nil {
		return r, err
	}
	ctx, end := context.WithCancelCause(ctx)
	var group errgroup.Group
	defer group.Wait() //nolint:errcheck // one node is killed on purpose
	defer end(nil)
	if f.cluster, err = startNodes(ctx, &group, f.nodes, dir, cfg, 3, workers); err != nil {
		return r, err
	}
	for _, w := range f.cluster.Workers {
		group.Go(func() error {
			err := f.runWorker(ctx, w)
			end(err)
			return err
		})
	}
	return f.measurePhases(ctx, c.Idle)
}

// workerFleet is a cluster whose workers run in this process.
type workerFleet struct {
	run     config.Config
	cluster config.Cluster
	dir     string
	nodes   *supervise.Group
	gate    *roundGate
}

func (f *workerFleet) runWorker(ctx context.Context, member config.Worker) (err error) {
	w := worker.Config{
		Name: member.ID, Clients: slices.Collect(member.Clients.All()), Dir: filepath.Join(f.dir, member.ID), Run: f.run,
		Subjects: transport.NewSubjects(f.cluster.Run), Cores: 1, Log: zap.NewNop(),
	}
	to := transport.DialConfig{Cluster: f.cluster, Name: w.Name, Log: w.Log}.WithSharedDetector()
	for _, conn := range []*transport.Conn{&w.Conn, &w.Bulk} {
		if *conn, err = transport.Dial(ctx, to); err != nil {
			return err
		}
		defer (*conn).Close()
	}
	return worker.Serve[float32](ctx, w, f.gate)
}

// measuredVersions is more than one, since a version of few workers takes only some ticks of the CPU clock.
const measuredVersions = 8

func (f *workerFleet) measurePhases(ctx context.Context, idle time.Duration) (r workersResult, err error) {
	r.Workers = len(f.cluster.Workers)
	if r.Start, err = f.gate.awaitRounds(ctx); err != nil {
		return r, err
	}
	leader, err := f.findLeader(ctx)
	if err != nil {
		return r, err
	}
	atStart := cpuTime(leader.Pid)
	select {
	case <-ctx.Done():
		return r, context.Cause(ctx)
	case <-time.After(idle):
	}
	afterIdling := cpuTime(leader.Pid)
	for range measuredVersions {
		f.gate.endRounds()
		seconds, err := f.gate.awaitRounds(ctx)
		if err != nil {
			return r, err
		}
		r.Version += seconds / measuredVersions
	}
	r.IdleCPU = 1e3 * (afterIdling - atStart).Seconds() / idle.Seconds() / float64(r.Workers)
	r.UpdateCPU = 1e3 * (cpuTime(leader.Pid) - afterIdling).Seconds() / float64(measuredVersions*r.Workers)
	r.UpdateCPU = max(0, r.UpdateCPU-r.IdleCPU*r.Version) // the heartbeats have continued meanwhile
	r.Memory = ProcessMemory(leader.Pid, "VmHWM:")
	if err := leader.Kill(); err != nil {
		return r, err
	}
	f.gate.endRounds()
	if r.Failover, err = f.gate.awaitRounds(ctx); err != nil {
		return r, err
	}
	r.Lost, err = f.countLostWorkers()
	return r, err
}

func (f *workerFleet) findLeader(ctx context.Context) (*os.Process, error) {
	ctx, cancel := context.WithTimeout(ctx, phaseTimeout)
	defer cancel()
	conn, err := transport.Dial(ctx, transport.DialConfig{Cluster: f.cluster, Name: "operator", Log: zap.NewNop()})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	heartbeat, err := transport.NewSubjects(f.cluster.Run).AwaitHeartbeat(ctx, conn)
	if err != nil {
		return nil, err
	}
	pid := f.nodes.PIDs()[heartbeat.Node]
	if pid == 0 {
		return nil, fmt.Errorf("the leader %s has exited", heartbeat.Node)
	}
	return os.FindProcess(pid)
}

func (f *workerFleet) countLostWorkers() (lost int, err error) {
	for _, n := range f.cluster.Nodes {
		log, err := os.ReadFile(filepath.Join(f.dir, "logs", n.ID+".log"))
		if err != nil {
			return 0, err
		}
		lost += bytes.Count(log, []byte("worker lost"))
	}
	return lost, nil
}

// phaseTimeout bounds the wait for all clients to begin a round.
const phaseTimeout = 5 * time.Minute

// roundGate is a problem whose rounds last until the benchmark ends them all together: a cyclic barrier.
type roundGate struct {
	problem.Problem[float32]
	clients int

	mu      sync.Mutex
	waiting map[int]bool // by client
	ended   chan struct{}
}

func newRoundGate(p problem.Problem[float32], clients int) *roundGate {
	return &roundGate{Problem: p, clients: clients, waiting: map[int]bool{}, ended: make(chan struct{})}
}

func (g *roundGate) Operator() problem.Operator[float32] { return g }

func (g *roundGate) Work(ctx context.Context, r problem.Round, x, delta []float32) (problem.Report, error) {
	g.mu.Lock()
	g.waiting[r.Client] = true
	ended := g.ended
	g.mu.Unlock()
	select {
	case <-ctx.Done():
		return problem.Report{}, ctx.Err()
	case <-ended:
		return g.Problem.Operator().Work(ctx, r, x, delta)
	}
}

func (g *roundGate) endRounds() {
	g.mu.Lock()
	defer g.mu.Unlock()
	close(g.ended)
	g.waiting, g.ended = map[int]bool{}, make(chan struct{})
}

// awaitRounds returns the seconds until all clients are in a round.
func (g *roundGate) awaitRounds(ctx context.Context) (float64, error) {
	for began := time.Now(); ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		g.mu.Lock()
		waiting := len(g.waiting)
		g.mu.Unlock()
		if waiting == g.clients {
			return time.Since(began).Seconds(), nil
		} else if time.Since(began) > phaseTimeout {
			return 0, fmt.Errorf("only %d clients have begun a round after %v: check ulimit -n, or try fewer workers", waiting, phaseTimeout)
		}
	}
	return 0, context.Cause(ctx)
}
