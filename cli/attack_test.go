package cli

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"go.uber.org/zap"

	"weir/cli/bench"
	"weir/cli/local"
	"weir/compress"
	"weir/config"
	"weir/coordinator/web"
	"weir/internal/build"
	"weir/internal/suite"
	"weir/keys"
	"weir/problem"
	"weir/problem/none"
	"weir/protocol"
	"weir/transport"
)

// besieged is a run whose model takes several messages.
const besieged = `
seed: 11
problem: {kind: none, dim: 200000}
clients: {count: 6, concurrency: 0, speed: {kind: fixed, median: 20ms}, link: {}}
compress: {kind: topk, density: 0.002, values: int8, feedback: ec}
aggregate: {kind: fedasync, alpha: 1, weights: identical}
staleness: {kind: constant}
evaluate: {every: 1000000}
stop: {versions: 100000000}
`

// withheld is a run whose updates take four messages each. All of mallory's clients together may
// not have their updates in a node's memory.
const withheld = `
seed: 11
problem: {kind: none, dim: 200000}
clients: {count: 204, concurrency: 0, speed: {kind: fixed, median: 500ms}, link: {}}
aggregate: {kind: fedasync, alpha: 1, weights: identical}
staleness: {kind: constant}
evaluate: {every: 1000000}
stop: {versions: 100000000}
`

// One worker has good keys and does its worst. The others' updates are still committed, no node
// grows without bound, and it speaks for nobody but its own clients. The full form makes each
// attack by itself for longer, and prints how the others fare, against the time before and after
// it.
func TestAttacks_Long(t *testing.T) {
	suite.Long(t)
	s := besiege(t, besieged, 6)
	if suite.IsFull() {
		aside(t)
		for _, a := range slices.Concat(masquerades, floods) {
			s.suffer(a.name, fullAttackDuration, a.make)
		}
	} else {
		for name, all := range map[string][]attack{"all masquerades": masquerades, "all floods": floods} {
			s.suffer(name, time.Second, func(m *mallory) {
				for _, a := range all {
					a.make(m)
				}
			})
		}
	}
	if n := s.forged.Load(); n > 0 {
		t.Errorf("%d messages were published through nodes", n)
	}
	s.nothingTaken()
}

// A worker that begins updates and never ends them gets no more of a node's memory than its share,
// and leaves the others theirs. In the full form it takes all of its share, which slow machines may
// need minutes for.
func TestWithheldUpdates_Long(t *testing.T) {
	suite.Long(t)
	s := besiege(t, withheld, 204)
	if !suite.IsFull() {
		s.suffer("withheld updates", time.Second, (*mallory).withhold)
		s.nothingTaken()
		return
	}
	s.suffer("withheld updates", fullAttackDuration, (*mallory).withhold)
	size := s.under((*mallory).withhold, func(context.Context) {
		s.await("mallory to be refused more memory", func() bool { return s.refused("busy") })
	})
	if size > mostMemory && !raced {
		t.Errorf("a node has grown to %d MB", size>>20)
	}
	s.nothingTaken()
}

// No flood costs a leader its place. It tries each of the three that cost nodes most twenty times,
// which takes about six minutes.
func TestFloodsChangeNoLeader_Full(t *testing.T) {
	suite.Full(t)
	tries := suite.Repeats(20, 20)
	s := besiege(t, besieged, 6)
	aside(t)
	for _, a := range requests {
		changes := 0
		for range tries {
			s.take() // when it is banned no longer
			before := s.term()
			s.under(a.make, func(context.Context) { time.Sleep(3 * time.Second) })
			if s.term() != before {
				changes++
			}
		}
		t.Logf("%-28s %d tries, %d changes of leader", a.name, tries, changes)
		if changes > 0 {
			t.Errorf("a %s changes the leader", a.name)
		}
	}
}

// term is the leader's.
func (s *siege) term() (term uint64) {
	for _, n := range s.awaitLeader().Nodes {
		term = max(term, n.Term)
	}
	return term
}

// attack is one message, or a few. It is made again and again.
type attack struct {
	name string
	make func(*mallory)
}

var masquerades = []attack{
	{"deputy", (*mallory).deputy},
	{"takeover", (*mallory).takeover},
}

// requests are what nodes have to look at, or to answer.
var requests = []attack{
	{"flood of hellos", hellos("")},
	{"flood of fetches", func(m *mallory) { m.ask(m.subjects.Fetch(), m.inbox, protocol.Encode(protocol.Want{})) }},
	{"flood of junk updates", func(m *mallory) { m.send(m.subjects.Update(4, mallorysProcess), junk) }},
}

var floods = slices.Concat(requests, []attack{
	{"alias bomb", hellos(bomb)},
	{"flat list of 900 kB", hellos("a: [" + strings.Repeat("0,", 450_000) + "0]")},
	{"100 kB of brackets", hellos(strings.Repeat("[", 100_000))},
	{"100 kB of brackets as JSON", func(m *mallory) { m.send(m.subjects.Hello(), brackets) }},
	{"flood of forbidden messages", func(m *mallory) { m.send(m.subjects.Beat(), junk) }},
	{"flood to nobody", func(m *mallory) {
		m.send(transport.NewSubjects("run").WithRun("other").WithSender("mallory").Hello(), junk)
	}},
	{"stalled readers", (*mallory).stall},
})

// aside lowers the priority of this process until the test ends, so that mallory takes no time from
// the cluster: as if on another machine. The processes of later tests would inherit the priority,
// and only root can raise it again.
func aside(t *testing.T) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Log("mallory takes time from the cluster: the test does not run as root")
		return
	}
	setNiceValue(t, "19")
	t.Cleanup(func() { setNiceValue(t, "0") })
}

// setNiceValue sets the nice value of every thread of this process.
func setNiceValue(t *testing.T, value string) {
	t.Helper()
	threads, err := os.ReadDir("/proc/self/task")
	if err != nil {
		t.Log("the priority is unchanged: ", err)
		return
	}
	args := []string{"-n", value, "-p"}
	for _, thread := range threads {
		args = append(args, thread.Name())
	}
	if out, err := exec.Command("renice", args...).CombinedOutput(); err != nil {
		t.Logf("renice: %v: %s", err, out)
	}
}

// siege is a cluster with keys, two workers, and mallory, who has good keys too.
type siege struct {
	*machines
	config config.Config
	folder *keys.Folder
	run    transport.Subjects
	forged atomic.Int64 // messages on subjects where mallory may not publish
	own    []uint32     // mallory's clients
	begun  sync.Map     // the rounds whose updates it has begun
}

// besiege starts a run in which clients 0 to 3 are honest, and the others mallory's.
func besiege(t *testing.T, run string, clients int) *siege {
	t.Helper()
	s := &siege{machines: newMachines(t)}
	for client := 4; client < clients; client++ {
		s.own = append(s.own, uint32(client))
	}
	text, err := local.NewClusterFile(3, 3, 6)
	if err != nil {
		t.Fatal(err)
	}
	s.write("run.yaml", run)
	s.write("cluster.yaml", strings.Replace(string(text), "worker-3, clients: 4-5", fmt.Sprintf("mallory, clients: 4-%d", clients-1), 1))
	s.write("mallory.log", "") // it is told of no update
	if s.config, err = config.Load(s.path("run.yaml"), nil); err != nil {
		t.Fatal(err)
	}
	s.read()
	if _, err := keys.Make(s.path("keys"), s.cluster, time.Hour); err != nil {
		t.Fatal(err)
	}
	if s.keys, err = keys.Load(s.path("keys", "operator")); err != nil {
		t.Fatal(err)
	}
	if s.folder, err = keys.Load(s.path("keys", "mallory")); err != nil {
		t.Fatal(err)
	}
	s.start(s.nodes...)
	s.start("worker-1", "worker-2")
	s.await("the problem, which mallory would not describe", func() bool {
		return slices.ContainsFunc(s.nodes, func(name string) bool {
			return strings.Contains(s.log(name), "received the problem description")
		})
	})
	s.take() // the run begins with all of its clients
	s.listen()
	s.await("the run to begin", func() bool { return len(s.told()) > 10 })
	return s
}

// listen counts what is published where mallory may not.
func (s *siege) listen() {
	s.t.Helper()
	victim, err := keys.Load(s.path("keys", "worker-1"))
	if err != nil {
		s.t.Fatal(err)
	}
	conn, err := transport.Dial(s.t.Context(), transport.DialConfig{Cluster: s.cluster, Name: "worker-1", Keys: victim, Log: zap.NewNop()})
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { conn.Close() })
	if _, err := conn.Subscribe(s.run.Worker("worker-1", "p"), "", func(transport.Message) { s.forged.Add(1) }); err != nil {
		s.t.Fatal(err)
	}
}

// suffer measures how the others' updates are committed before, during and after an attack.
func (s *siege) suffer(name string, length time.Duration, attack func(*mallory)) {
	s.t.Helper()
	s.take()
	first := s.awaitLeader()
	calm := s.rate(length)
	before := s.awaitLeader()
	var during float64
	var last web.Status
	slowest := make(chan time.Duration, 1)
	size := s.under(attack, func(ctx context.Context) {
		go func() { slowest <- s.probe(ctx) }()
		during = s.rate(length)
		last = s.awaitLeader()
	})
	took := <-slowest
	s.await("the others' commits after "+name, func() bool { return s.rate(length/4+50*time.Millisecond) > 0 })
	after := s.rate(length)
	s.t.Logf("%-28s others commit %4.0f/s, then %4.0f/s (%3.0f%%), then %4.0f/s; slowest answer of a node %4d ms; largest node %3d MB; leader changed before and meanwhile: %v, %v",
		name, calm, during, 100*2*during/(calm+after), after, took.Milliseconds(), size>>20, first.Leader != before.Leader,
		last.Leader != before.Leader)
	if size > mostMemory && !raced {
		s.t.Errorf("%s: a node has grown to %d MB", name, size>>20)
	}
	for _, n := range s.nodes {
		if s.hasEnded(n) {
			s.t.Fatalf("%s: %s has ended: %s", name, n, s.log(n))
		}
	}
}

// under has mallory attack with four connections while something else happens, and returns the
// memory of the largest node at the end of that.
func (s *siege) under(attack func(*mallory), do func(context.Context)) (largest uint64) {
	ctx, end := context.WithCancel(s.t.Context())
	var all sync.WaitGroup
	defer all.Wait()
	defer end()
	for range 4 {
		all.Go(func() {
			for ctx.Err() == nil {
				m := s.mallory()
				if m == nil { // handshakes are for everybody to waste, with keys or without
					time.Sleep(reconnects)
					continue
				}
				for ctx.Err() == nil && !m.IsClosed() && m.IsConnected() {
					attack(m)
				}
				m.Close()
			}
		})
	}
	do(ctx)
	for _, n := range s.nodes {
		largest = max(largest, bench.ProcessMemory(s.all[n].Process.Pid, "VmRSS:"))
	}
	return largest
}

// reconnects is how soon mallory tries again where it is not let in.
const reconnects = 250 * time.Millisecond

// mostMemory is more than a node of this run ever needs, and much less than what one worker could
// make it take without a bound.
const mostMemory = 500 << 20

// rate is how many updates a second the honest workers are told are committed.
func (s *siege) rate(over time.Duration) float64 {
	began, first := time.Now(), len(s.told())
	time.Sleep(over)
	return float64(len(s.told())-first) / time.Since(began).Seconds()
}

// refused says whether a node has refused anything for a reason.
func (s *siege) refused(reason string) bool {
	client := &http.Client{Timeout: time.Second, Transport: &http.Transport{TLSClientConfig: s.keys.ClientTLS(), DisableKeepAlives: true}}
	for _, n := range s.cluster.Nodes {
		request, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, "https://"+n.HTTPAddr()+"/metrics", http.NoBody)
		if err != nil {
			s.t.Fatal(err)
		}
		request.Header.Set("Authorization", "Bearer "+s.keys.Token)
		answer, err := client.Do(request)
		if err != nil {
			continue
		}
		text, err := io.ReadAll(answer.Body)
		answer.Body.Close()
		if err == nil && strings.Contains(string(text), `weir_refusals_total{reason="`+reason+`"}`) {
			return true
		}
	}
	return false
}

// probe asks every node how it is, again and again, and returns the longest that an answer took.
func (s *siege) probe(ctx context.Context) (slowest time.Duration) {
	for _, n := range s.cluster.Nodes {
		asker := s.newStatusClient(n)
		defer asker.Close()
		asker.Status(ctx) //nolint:errcheck // connects
		for range 5 {
			began := time.Now()
			if _, err := asker.Status(ctx); err == nil {
				slowest = max(slowest, time.Since(began))
			}
		}
	}
	return slowest
}

// nothingTaken wants every client of the honest workers with its worker: their updates continue.
func (s *siege) nothingTaken() {
	s.t.Helper()
	before := s.told()
	s.await("updates of every client", func() bool {
		clients := map[uint64]bool{}
		for update := range s.told() {
			if _, known := before[update]; !known {
				clients[update[0]] = true
			}
		}
		return len(clients) == 4
	})
}

// mallory is a connection with a worker's good keys. Its clients are 4 and 5.
type mallory struct {
	*nats.Conn
	s        *siege
	subjects transport.Subjects
	inbox    string
}

const mallorysProcess = "m"

// mallory connects; nil when it is not let in now.
func (s *siege) mallory() *mallory {
	nkey, err := nats.NkeyOptionFromSeed(s.folder.Seed)
	if err != nil {
		panic(err)
	}
	conn, err := nats.Connect(strings.Join(s.cluster.NATSURLs(), ","), nats.Secure(s.folder.ClientTLS()), nkey,
		nats.CustomInboxPrefix("_INBOX.mallory"), nats.NoReconnect(), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	if err != nil {
		return nil
	}
	if s.run == (transport.Subjects{}) {
		s.run = transport.NewSubjects("run").WithRun(s.beat(conn).Run)
	}
	return &mallory{Conn: conn, s: s, subjects: s.run.WithSender("mallory"), inbox: "_INBOX.mallory.x"}
}

func (s *siege) beat(conn *nats.Conn) (b protocol.Beat) {
	beats, err := conn.SubscribeSync(transport.NewSubjects("run").Beat())
	if err != nil {
		panic(err)
	}
	m, err := beats.NextMsg(suite.HangTimeout)
	if err != nil {
		panic(err)
	}
	if err := protocol.Decode(m.Data, &b); err != nil {
		panic(err)
	}
	return b
}

func (m *mallory) send(subject string, b []byte) { pace(m.Publish(subject, b)) }

func (m *mallory) ask(subject, reply string, b []byte) { pace(m.PublishRequest(subject, reply, b)) }

// pace waits a little where the connection takes no more.
func pace(err error) {
	if err != nil {
		time.Sleep(time.Millisecond)
	}
}

// members are clients as honest workers name them.
func members(clients ...uint32) (all []protocol.Member) {
	for _, id := range clients {
		all = append(all, protocol.Member{Client: id, Samples: 1})
	}
	return all
}

// hellos sends a heartbeat with a configuration that is none.
func hellos(text string) func(*mallory) {
	hello := protocol.Encode(protocol.Hello{
		Release: build.Number, Worker: "mallory", Process: mallorysProcess, Config: text, Clients: members(4, 5),
	})
	return func(m *mallory) { m.ask(m.subjects.Hello(), m.inbox, hello) }
}

var brackets = []byte(strings.Repeat("[", 100_000))

// take has mallory take part, as soon as it is let in.
func (s *siege) take() {
	s.t.Helper()
	s.await("mallory to be let in", func() bool {
		m := s.mallory()
		if m == nil {
			return false
		}
		defer m.Close()
		return len(m.greet(s.config.Digest())) == len(s.own)
	})
}

// greet sends a heartbeat as honest workers do, and returns where mallory's clients stand.
func (m *mallory) greet(config string) []protocol.Note {
	h := protocol.Hello{Release: build.Number, Worker: "mallory", Process: mallorysProcess, Config: config, Clients: members(m.s.own...)}
	answer, err := m.Request(m.subjects.Hello(), protocol.Encode(h), time.Second)
	var sync protocol.Sync
	if err != nil || protocol.Decode(answer.Data, &sync) != nil {
		return nil
	}
	if sync.Refused != "" {
		m.s.t.Error(sync.Refused)
	}
	return sync.Clients
}

// takeover names the others' clients as its own.
func (m *mallory) takeover() {
	h := protocol.Hello{Release: build.Number, Worker: "mallory", Process: mallorysProcess, Clients: members(0, 1, 2, 3, 4, 5)}
	m.ask(m.subjects.Hello(), m.inbox, protocol.Encode(h))
}

// deputy has nodes answer where it may not publish itself.
func (m *mallory) deputy() {
	for _, reply := range []string{
		m.subjects.WithSender("worker-1").Update(0, "p"), m.subjects.WithSender("worker-1").Hello(), m.subjects.Beat(),
		m.subjects.Worker("worker-1", "p"),
	} {
		m.ask(m.subjects.Fetch(), reply, protocol.Encode(protocol.Want{}))
		m.ask(m.subjects.Hello(), reply,
			protocol.Encode(protocol.Hello{Release: build.Number, Worker: "mallory", Process: mallorysProcess, Clients: members(4)}))
	}
}

// stall asks for models and reads nothing.
func (m *mallory) stall() {
	if m.Stats().InMsgs == 0 {
		for range 8 {
			m.Subscribe("_INBOX.mallory.>", func(*nats.Msg) { time.Sleep(time.Hour) }) //nolint:errcheck // it may have been cut off
		}
	}
	for _, n := range m.s.nodes {
		m.ask(m.subjects.FetchFrom(n), m.inbox, protocol.Encode(protocol.Part{Whole: true}))
	}
	m.ask(m.subjects.Fetch(), m.inbox, protocol.Encode(protocol.Want{}))
}

// withhold sends all but the last frame of every update that is awaited, and now and then again.
func (m *mallory) withhold() {
	run := m.s.config
	codec, err := compress.NewCodec[float32](run.Compress, run.Problem.Config.(none.Config).Dim, run.Seed)
	if err != nil {
		panic(err)
	}
	idle := true
	for _, at := range m.greet("") {
		id := compress.ID{Client: at.Client, Seq: at.Seq, Base: at.Base}
		round := [2]uint64{uint64(at.Client), at.Seq}
		if _, again := m.s.begun.LoadOrStore(round, true); again || !at.Awaited {
			continue
		}
		idle = false
		update, _, err := codec.NewEncoder().Encode(nil, id, nil, slices.Repeat([]float32{1}, codec.Dim()))
		if err != nil {
			panic(err)
		}
		report := &protocol.Report{Report: problem.Report{Samples: 1}}
		for range codec.Fragments() - 1 {
			size := compress.SizeOf(update)
			m.send(m.subjects.Update(at.Client, mallorysProcess),
				protocol.AppendFrame(nil, protocol.Frame{Report: report, Bytes: update[:size]}))
			update, report = update[size:], nil
		}
		if m.Flush() != nil {
			break
		}
	}
	if idle { // some may have been lost
		time.Sleep(time.Second)
		m.s.begun.Clear()
	}
}

// junk is a frame's message without a frame.
var junk = append(binary.LittleEndian.AppendUint16(nil, 0), make([]byte, 1000)...)

// bomb is 480 bytes of YAML that are 9^9 values.
var bomb = func() string {
	text := "a: &a [x,x,x,x,x,x,x,x,x]\n"
	for c := 'b'; c <= 'i'; c++ {
		text += fmt.Sprintf("%c: &%c [%s]\n", c, c, strings.TrimSuffix(strings.Repeat("*"+string(c-1)+",", 9), ","))
	}
	return text
}()

const fullAttackDuration = 4 * time.Second
