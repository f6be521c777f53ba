package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"text/tabwriter"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"weir/aggregate"
	"weir/cli/console"
	"weir/cli/local"
	"weir/client"
	"weir/compress"
	"weir/config"
	"weir/coordinator"
	"weir/internal/build"
	"weir/internal/supervise"
	"weir/internal/words"
	"weir/ledger"
	"weir/problem/none"
	"weir/protocol"
	"weir/transport"
	"weir/worker"
)

// IngestCmd is the command weir bench ingest.
type IngestCmd struct {
	JSON   bool          `name:"json" help:"Print the results as JSON."`
	Nodes  []int         `default:"3,1" help:"Cluster sizes to measure, in coordinator nodes (default ${default})."`
	Length time.Duration `default:"5s" help:"Duration of each case (default ${default})."`
	Clip   bool          `help:"Clip every update to the median norm (aggregate.combine: clip)."`
}

// Help returns the command's long help text.
func (IngestCmd) Help() string {
	return `Starts coordinator nodes, each in its own process, and eight clients that do no training. Each client sends its next
update as soon as the ledger expects it, and pipelines one more. An update counts when it is committed: verified, written to
the disks of a majority, applied, and acknowledged to its client.

Latency is measured from the first byte of an update to that acknowledgement. The column cpu is the CPU time of all nodes per
update, excluding the clients; it is less sensitive to other load on the machine. Memory is the resident size of the largest
node at the end, and with --json also halfway: it should not grow with the length of the run.

Example:
  weir bench ingest --json`
}

// ingestCase describes the updates that the clients send.
type ingestCase struct {
	name           string
	parameterCount int
	setCompression func(*compress.Config)
}

var ingestCases = []ingestCase{
	{"10,000 parameters, dense", 10_000, func(*compress.Config) {}},
	{"1,000,000 parameters, top-k 1% in 8 bits", 1_000_000, func(c *compress.Config) {
		c.Compressor = compress.TopK{Share: keepOnePercent(compress.Int8)}
	}},
	{"1,000,000 parameters, dense", 1_000_000, func(*compress.Config) {}},
	{"25,000,000 parameters, top-k 1% in 8 bits", 25_000_000, func(c *compress.Config) {
		c.Compressor = compress.TopK{Share: keepOnePercent(compress.Int8)}
	}},
}

// ingestResult is the result of one case.
type ingestResult struct {
	Name             string  `json:"name"`
	Parameters       int     `json:"parameters"`
	Nodes            int     `json:"nodes"`
	Clients          int     `json:"clients"`
	UpdatesPerSecond float64 `json:"updates_per_second"`
	BytesPerSecond   float64 `json:"bytes_per_second"` // counts the bytes of frames
	P50              float64 `json:"p50_ms"`
	P99              float64 `json:"p99_ms"`
	CPU              float64 `json:"cpu_ms"` // CPU time of all nodes per update
	Updates          int     `json:"updates"`
	Resent           int     `json:"resent"` // updates that were lost in transit: 0, unless the machine stalled
	// The memory of the largest node halfway through and at the end, and its computed upper bound.
	MemoryHalf uint64 `json:"memory_half_bytes"`
	MemoryEnd  uint64 `json:"memory_end_bytes"`
	MemoryMost int64  `json:"memory_most_bytes"`
}

const ingestClientCount = 8

// config returns a run that accepts every update. A window closes after as many updates as there
// are clients.
func (k ingestCase) config() config.Config {
	c := config.Default()
	c.Name = "ingest"
	c.Problem = config.Problem{Config: none.Config{Dim: k.parameterCount}}
	c.Clients.Count, c.Clients.Concurrency = ingestClientCount, 0
	c.Local.Pipeline = 1
	c.Aggregate.Policy, c.Aggregate.Weights, c.Aggregate.Memory = aggregate.FedBuff{Size: ingestClientCount}, aggregate.Identical{},
		aggregate.NoMemory{}
	c.Compress.Feedback = compress.EC{Beta: 1}                       // the default rule needs an update memory
	c.Evaluate.Every.Versions, c.Evaluate.By = 1_000_000_000, "node" // the load generator cannot evaluate
	c.Coordinator.CheckpointEvery = 1000
	c.Stop.Versions = 1_000_000_000
	k.setCompression(&c.Compress)
	return c
}

// Run measures every case.
func (c *IngestCmd) Run(ctx context.Context, term console.Terminal) error {
	var results []ingestResult
	for _, nodes := range c.Nodes {
		for _, k := range ingestCases {
			fmt.Fprintf(term.Err, "%s, %d nodes\n", k.name, nodes)
			r, err := c.measure(ctx, k, nodes)
			if err != nil {
				return fmt.Errorf("%s, %d nodes: %w", k.name, nodes, err)
			}
			results = append(results, r)
		}
	}
	if c.JSON {
		return console.PrintJSON(term.Out, results)
	}
	table := tabwriter.NewWriter(term.Out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(table, "nodes\tupdates/s\tframes/s\tp50\tp99\tcpu\tmemory\t  case\t")
	for _, r := range results {
		fmt.Fprintf(table, "%d\t%.0f\t%s\t%.1fms\t%.1fms\t%.2fms\t%s\t  %s\t\n", r.Nodes, r.UpdatesPerSecond,
			words.Bytes(uint64(r.BytesPerSecond)), r.P50, r.P99, r.CPU, words.Bytes(r.MemoryEnd), r.Name)
	}
	return table.Flush()
}

// measure runs one case on a new cluster.
func (c *IngestCmd) measure(ctx context.Context, k ingestCase, nodes int) (ingestResult, error) {
	dir, err := os.MkdirTemp("", "weir-ingest-*")
	if err != nil {
		return ingestResult{}, err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // a temporary folder
	cfg := k.config()
	if c.Clip {
		cfg.Aggregate.Combine = aggregate.Clip{}
	}
	if err := cfg.Validate(); err != nil {
		return ingestResult{}, err
	}
	ctx, end := context.WithCancel(ctx)
	group, ctx := errgroup.WithContext(ctx)
	defer group.Wait() //nolint:errcheck // a failure cancels ctx, whose cause is returned below
	defer end()
	supervisor, err := supervise.NewGroup(filepath.Join(dir, "logs"))
	if err != nil {
		return ingestResult{}, err
	}
	cluster, err := startNodes(ctx, group, supervisor, dir, cfg, nodes, 1)
	if err != nil {
		return ingestResult{}, err
	}
	conn, err := transport.Dial(ctx, transport.DialConfig{Cluster: cluster, Name: "worker-1", Log: zap.NewNop()})
	if err != nil {
		return ingestResult{}, err
	}
	defer conn.Close()
	l, err := newLoadGenerator(conn, cluster.Run, cfg)
	if err != nil {
		return ingestResult{}, err
	}
	l.maxNodeMemory = func() uint64 { return maxResidentBytes(supervisor.PIDs()) }
	l.nodeCPUTime = func() time.Duration { return totalCPUTime(supervisor.PIDs()) }
	r, err := l.run(ctx, c.Length)
	r.Name, r.Parameters, r.Nodes, r.Clients = k.name, k.parameterCount, nodes, ingestClientCount
	r.MemoryMost = coordinator.MaxMemoryBytes(cfg, k.parameterCount)
	return r, err
}

// maxResidentBytes returns the resident memory of the largest of these processes.
func maxResidentBytes(pids map[string]int) (bytes uint64) {
	for _, pid := range pids {
		bytes = max(bytes, ProcessMemory(pid, "VmRSS:"))
	}
	return bytes
}

// totalCPUTime returns the CPU time that these processes have used together.
func totalCPUTime(pids map[string]int) (used time.Duration) {
	for _, pid := range pids {
		used += cpuTime(pid)
	}
	return used
}

// startNodes starts a coordinator with this number of nodes.
func startNodes(ctx context.Context, group *errgroup.Group, supervisor *supervise.Group, dir string, cfg config.Config,
	nodes, workers int,
) (config.Cluster, error) {
	text, err := local.NewClusterFile(nodes, workers, cfg.Clients.Count)
	if err != nil {
		return config.Cluster{}, err
	}
	clusterPath, configPath := filepath.Join(dir, "cluster.yaml"), filepath.Join(dir, "config.yaml")
	if err := os.WriteFile(clusterPath, text, 0o666); err != nil {
		return config.Cluster{}, err
	}
	if err := os.WriteFile(configPath, cfg.YAML(), 0o666); err != nil {
		return config.Cluster{}, err
	}
	cluster, err := config.LoadCluster(clusterPath)
	if err != nil {
		return cluster, err
	}
	if cluster, err = cluster.For(cfg); err != nil {
		return cluster, err
	}
	for _, n := range cluster.Nodes {
		group.Go(func() error {
			return supervisor.Run(ctx, n.ID, 0, "coordinator", "--config", configPath, "--cluster", clusterPath, "--id", n.ID,
				"--dir", filepath.Join(dir, n.ID))
		})
	}
	return cluster, nil
}

// loadGenerator hosts eight clients that send updates as fast as the protocol allows.
type loadGenerator struct {
	conn                transport.Conn
	subjects            transport.Subjects
	configDigest        string
	clients             [ingestClientCount]loadClient
	leaderNotifications chan protocol.Notes

	maxNodeMemory func() uint64        // returns the bytes resident in the largest node
	nodeCPUTime   func() time.Duration // returns the CPU time used by all nodes

	measuring        bool
	committedUpdates int
	resentUpdates    int
	committedBytes   int
	latencies        []time.Duration
}

// loadClient does no training: it sends the same update repeatedly, under new sequence numbers.
type loadClient struct {
	client.Client[float32]
	encodedUpdate []byte
	lastSentSeq   uint64 // sequence number of the last update sent
}

func newLoadGenerator(conn transport.Conn, run string, cfg config.Config) (*loadGenerator, error) {
	l := &loadGenerator{
		conn: conn, subjects: transport.NewSubjects(run).WithSender("worker-1"), configDigest: cfg.Digest(),
		leaderNotifications: make(chan protocol.Notes, 1024),
	}
	dim := cfg.Problem.Config.(none.Config).Dim
	codec, err := compress.NewCodec[float32](cfg.Compress, dim, cfg.Seed)
	if err != nil {
		return nil, err
	}
	noise := make([]float32, dim)
	for i := range l.clients {
		none.Noise(noise, uint64(i))
		update, _, err := codec.NewEncoder().Encode(nil, compress.ID{Client: uint32(i)}, codec.NewMemory(0), noise)
		if err != nil {
			return nil, err
		}
		l.clients[i] = loadClient{Client: client.Client[float32]{Codec: codec, Pipeline: cfg.Local.Pipeline}, encodedUpdate: update}
	}
	return l, nil
}

// ingestProcessName is the process name under which the load generator joins the run.
const ingestProcessName = "bench"

// ingestWarmUpDuration is how long a case runs before the measurement begins.
const ingestWarmUpDuration = time.Second

func (l *loadGenerator) run(ctx context.Context, length time.Duration) (ingestResult, error) {
	leader, err := l.subjects.AwaitHeartbeat(ctx, l.conn)
	if err != nil {
		return ingestResult{}, err
	}
	l.subjects = l.subjects.WithRun(leader.Run)
	subscription, err := l.conn.Subscribe(l.subjects.Worker("worker-1", ingestProcessName), "", func(m transport.Message) {
		var notes protocol.Notes
		if protocol.Decode(m.Data, &notes) == nil {
			l.leaderNotifications <- notes
		}
	})
	if err != nil {
		return ingestResult{}, err
	}
	defer subscription.Close()
	hello := time.NewTicker(protocol.HelloEvery)
	defer hello.Stop()
	if err := l.join(ctx); err != nil {
		return ingestResult{}, err
	}
	if err := l.describeProblem(ctx); err != nil {
		return ingestResult{}, err
	}
	began, used := time.Now(), time.Duration(0)
	start, half, end := time.After(ingestWarmUpDuration), time.After(ingestWarmUpDuration+length/2), time.After(ingestWarmUpDuration+length)
	var memoryHalf uint64
	for {
		select {
		case <-ctx.Done():
			return ingestResult{}, context.Cause(ctx)
		case notes := <-l.leaderNotifications:
			for _, n := range notes.Clients {
				l.handleLeaderNotification(n)
			}
		case <-hello.C:
			// No answer means that a leader election is in progress, which is not an error.
			err := l.sendHeartbeat(ctx)
			if err != nil && !errors.Is(err, transport.ErrNoResponders) && !errors.Is(err, context.DeadlineExceeded) {
				return ingestResult{}, err
			}
		case <-start:
			l.measuring, began, used = true, time.Now(), l.nodeCPUTime()
		case <-half:
			memoryHalf = l.maxNodeMemory()
		case <-end:
			r := l.summarize(time.Since(began))
			r.CPU = float64(l.nodeCPUTime()-used) / 1e6 / float64(max(1, r.Updates))
			r.MemoryHalf, r.MemoryEnd = memoryHalf, l.maxNodeMemory()
			return r, nil
		}
	}
}

// join sends heartbeats until a leader answers.
func (l *loadGenerator) join(ctx context.Context) error {
	for ctx.Err() == nil {
		if l.sendHeartbeat(ctx) == nil {
			return nil
		}
		time.Sleep(50 * time.Millisecond)
	}
	return context.Cause(ctx)
}

// describeProblem waits for the leader to request the problem description, and sends it.
func (l *loadGenerator) describeProblem(ctx context.Context) error {
	for asked := false; !asked; {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case notes := <-l.leaderNotifications:
			asked = notes.Task.Describe
		}
	}
	result := protocol.Result{Process: ingestProcessName, Task: protocol.Task{Describe: true}}
	x := make([]float32, l.clients[0].Codec.Dim())
	for {
		err := worker.SendDescription(ctx, l.conn, l.subjects.Result(), none.New(ingestClientCount, len(x)).Describe(), x, result)
		if !errors.Is(err, transport.ErrNoResponders) {
			return err
		}
		time.Sleep(50 * time.Millisecond) // a leader election is in progress
	}
}

func (l *loadGenerator) sendHeartbeat(ctx context.Context) error {
	h := protocol.Hello{Worker: "worker-1", Process: ingestProcessName, Config: l.configDigest, Release: build.Number}
	for i := range l.clients {
		h.Clients = append(h.Clients, protocol.Member{Client: uint32(i), Samples: 1, Cycle: int64(10 * time.Millisecond)})
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	answer, err := l.conn.Request(ctx, l.subjects.Hello(), protocol.Encode(h))
	if err != nil {
		return err
	}
	var s protocol.Sync
	if err := protocol.Decode(answer, &s); err != nil {
		return err
	}
	if s.Refused != "" {
		return fmt.Errorf("the leader rejected the benchmark's worker: %s", s.Refused)
	}
	for _, n := range s.Clients {
		l.handleLeaderNotification(n)
	}
	return nil
}

// handleLeaderNotification counts a client's committed updates, and sends the updates that the note
// allows.
func (l *loadGenerator) handleLeaderNotification(n protocol.Note) {
	k := &l.clients[n.Client]
	k.Learn(n)
	for s, _ := k.Settle(); s != nil; s, _ = k.Settle() { // refused updates lower the measured rate
		if l.measuring && s.Outcome.Verdict == ledger.Admitted {
			l.committedUpdates++
			l.latencies = append(l.latencies, time.Since(time.Unix(0, s.Update.Ready)))
			l.committedBytes += len(s.Update.Frames)
		}
	}
	for seq, ok := k.Begin(); ok; seq, ok = k.Begin() {
		k.Made(&client.Update{Seq: seq, Base: k.Base, Frames: k.encodedUpdate})
	}
	if u := k.Due(); u != nil && u.Seq <= k.lastSentSeq && time.Since(time.Unix(0, u.Ready)) > protocol.ResendAfter {
		l.resentUpdates++
		k.lastSentSeq = u.Seq - 1
	}
	for u := k.ToSend(k.lastSentSeq); u != nil; u = k.ToSend(k.lastSentSeq) {
		k.lastSentSeq = u.Seq
		l.sendUpdate(n.Client, u)
	}
}

func (l *loadGenerator) sendUpdate(id uint32, u *client.Update) {
	u.Ready = time.Now().UnixNano()
	report := protocol.Report{Contraction: 0.1}
	report.Samples, report.Steps = 1, 1
	for i, frame := range u.Split() {
		compress.Readdress(frame, u.Seq, u.Base, 0)
		m := protocol.Frame{Bytes: frame}
		if i == 0 {
			m.Report = &report
		}
		// A failed publish needs no handling: it stalls the client, which shows in the result.
		_ = l.conn.Publish(l.subjects.Update(id, ingestProcessName), protocol.AppendFrame(nil, m))
	}
}

func (l *loadGenerator) summarize(took time.Duration) ingestResult {
	slices.SortFunc(l.latencies, func(a, b time.Duration) int { return cmp.Compare(a, b) })
	at := func(q float64) float64 {
		if len(l.latencies) == 0 {
			return 0
		}
		return l.latencies[int(q*float64(len(l.latencies)-1))].Seconds() * 1e3
	}
	return ingestResult{
		UpdatesPerSecond: float64(l.committedUpdates) / took.Seconds(), BytesPerSecond: float64(l.committedBytes) / took.Seconds(),
		P50: at(0.5), P99: at(0.99), Updates: l.committedUpdates, Resent: l.resentUpdates,
	}
}
