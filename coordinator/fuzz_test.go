package coordinator

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"weir/compress"
	"weir/config"
	"weir/coordinator/quorum"
	"weir/internal/build"
	"weir/ledger"
	"weir/problem"
	"weir/problem/none"
	"weir/protocol"
	"weir/replica"
	"weir/transport"
)

// sentMessage is a message that was published.
type sentMessage struct {
	subject string
	data    []byte
}

// outbox is a connection that keeps what is published, and the handler that subscribed last.
type outbox struct {
	transport.Conn
	sent   []sentMessage
	handle func(transport.Message)
}

func (o *outbox) Subscribe(_, _ string, handle func(transport.Message)) (transport.Subscription, error) {
	o.handle = handle
	return nil, nil //nolint:nilnil // nobody closes it
}

func (o *outbox) Publish(subject string, data []byte) error {
	o.sent = append(o.sent, sentMessage{subject, data})
	return nil
}

// The worker of a fuzzed run, which hosts all clients.
const (
	fuzzedWorker  = "w"
	fuzzedProcess = "p"
)

// newTestNode is a node without raft: its log is what it is given.
func newTestNode(tb testing.TB, cfg config.Config) *node[float32] {
	tb.Helper()
	n := newStatelessNode(cfg)
	s, err := replica.New[float32](cfg, n.newJournalSink())
	if err != nil {
		tb.Fatal(err)
	}
	n.setStateLocked(s)
	if n.quorum, err = quorum.Open(quorum.Config{Node: "node-1", Formats: logFormats, Log: n.log}); err != nil {
		tb.Fatal(err)
	}
	return n
}

// newStatelessNode is a node that has only its components, and publishes to an outbox.
func newStatelessNode(cfg config.Config) *node[float32] {
	c := Config{Node: "node-1", Run: cfg, Conn: &outbox{}, Log: zap.NewNop(), Subjects: transport.NewSubjects(cfg.Name)}
	return newNode[float32](c, nil, func(error) {})
}

// applyEntries gives a node entries as one of raft's, and returns that.
func applyEntries(tb testing.TB, n *node[float32], entries ...replica.Entry) []byte {
	tb.Helper()
	var p batchProposer
	for _, e := range entries {
		p.appendEntry(e)
	}
	l := p.raftEntry()
	n.Apply(&l)
	if n.fatalErr != nil {
		tb.Fatal(n.fatalErr)
	}
	return p.batch
}

// openingEntries is what gives a run of kind none its problem.
func openingEntries(tb testing.TB, cfg config.Config) []replica.Entry {
	tb.Helper()
	p, err := config.Open[float32](context.Background(), cfg, problem.Machine{})
	if err != nil {
		tb.Fatal(err)
	}
	entries, err := replica.Opening(p)
	if err != nil {
		tb.Fatal(err)
	}
	return entries
}

// newOpenedState is the state of a run of kind none that has its problem.
func newOpenedState(tb testing.TB, cfg config.Config) *replica.State[float32] {
	tb.Helper()
	s, err := replica.New[float32](cfg, nil)
	if err != nil {
		tb.Fatal(err)
	}
	for _, e := range openingEntries(tb, cfg) {
		if _, err := s.Apply(e.Append(nil)); err != nil {
			tb.Fatal(err)
		}
	}
	return s
}

// applyRunStart begins a run whose clients are all active, and returns its log. Without a genesis,
// which takes milliseconds to be read.
func applyRunStart(tb testing.TB, n *node[float32]) []byte {
	tb.Helper()
	entries := append(openingEntries(tb, n.cfg.Run), replica.Holder{Worker: fuzzedWorker, Process: fuzzedProcess})
	for i := range uint32(n.cfg.Run.Clients.Count) {
		entries = append(entries, replica.Command{Kind: ledger.Register, Client: i, Samples: 1})
	}
	return applyEntries(tb, n, append(entries, replica.Command{Kind: ledger.Start})...)
}

// applyUpdates has every client that is awaited send an update, and returns their entries.
func applyUpdates(tb testing.TB, n *node[float32]) (log []byte) {
	tb.Helper()
	for i := range uint32(n.cfg.Run.Clients.Count) {
		at := n.state.Ledger.Standing(i)
		if !at.Awaited {
			continue
		}
		u := &update{
			client: i, seq: at.Seq, baseVersion: n.state.Ledger.Version(),
			report: protocol.Report{Report: problem.Report{Loss: 1, Steps: 1, Samples: 1}, Computed: 5, Downloaded: 9},
		}
		for rest := someUpdate(tb, n, i, at.Seq); len(rest) > 0; rest = rest[compress.SizeOf(rest):] {
			u.frames = append(u.frames, rest[:compress.SizeOf(rest)])
		}
		log = append(log, applyEntries(tb, n, u.logEntries(n.state.Time+1e9, &n.cfg.Run)...)...)
	}
	return log
}

// someUpdate is an update in the first step of an epoch, from the newest version.
func someUpdate(tb testing.TB, n *node[float32], client uint32, seq uint64) []byte {
	tb.Helper()
	codec, x := n.state.Model.Codec(), make([]float32, n.state.Problem.Dim)
	none.Noise(x, seq)
	frames, _, err := codec.NewEncoder().Encode(nil, compress.ID{Client: client, Seq: seq, Base: n.state.Ledger.Version()},
		codec.NewMemory(uint32(seq)), x)
	if err != nil {
		tb.Fatal(err)
	}
	return frames
}

// withValidChecksums gives frames checksums that are right, so that what is in them counts.
func withValidChecksums(frames []byte) []byte {
	frames = slices.Clone(frames)
	for rest := frames; ; {
		n := compress.SizeOf(rest)
		if n < compress.HeaderSize {
			return frames
		}
		le := binary.LittleEndian
		compress.Readdress(rest[:n], le.Uint64(rest[16:]), le.Uint64(rest[24:]), le.Uint32(rest[60:]))
		rest = rest[n:]
	}
}

// newTestLeader has a node lead, with all clients on the fuzzed worker.
func newTestLeader(tb testing.TB, cfg config.Config) *leader[float32] {
	tb.Helper()
	n := newTestNode(tb, cfg)
	n.state.Genesis = &replica.Genesis{Run: "1a", Secret: []byte("secret")}
	applyRunStart(tb, n)
	l := n.newLeader(1, func(error) {})
	l.subjects, l.startProposed, l.sessions.windowCountAtTermStart = n.subjects.WithRun("1a"), true, n.state.Ledger.Mark()
	l.sessions.restoreSessionsLocked(n.state.Holders)
	for i := range uint32(cfg.Clients.Count) {
		host := l.sessions.workers[fuzzedWorker]
		l.sessions.clientHosts.set(i, host)
		host.clients = append(host.clients, i)
	}
	l.observer.cfg = new(Config) // with fixed durations it observes nothing, and so needs no quorum
	l.observer.cfg.Run.Clients.Durations = []float64{1}
	n.leader.Store(l)
	l.proposer.propose = func(e raft.Log) raft.ApplyFuture { // a large frame does not wait for the loop
		n.Apply(&e)
		select {
		case <-l.proposer.futures: // of the one before
		default:
		}
		return nil
	}
	return l
}

// deliver hands a message over as the network does, and has the loop do all that it leads to.
func deliver(t *testing.T, l *leader[float32], handle func(transport.Message), m transport.Message) {
	t.Helper()
	if _, err := l.n.rateLimiter.subscribe("", "", handle); err != nil {
		t.Fatal(err)
	}
	l.n.cfg.Conn.(*outbox).handle(m) //nolint:forcetypeassert // see newTestNode
	for len(l.eventLoopCalls)+len(l.updates) > 0 {
		select {
		case call := <-l.eventLoopCalls:
			call()
		case u := <-l.updates:
			if err := l.updateQueue.handleUpdate(t.Context(), u); err != nil {
				t.Fatal(err)
			}
		}
	}
	for range 2 { // what is answered once the log has taken what was proposed
		if _, err := l.runLoopIteration(t.Context()); err != nil {
			t.Fatal(err)
		}
		l.n.Apply(&raft.Log{Data: l.proposer.batch})
		l.proposer.batch = nil
	}
	if l.n.fatalErr != nil {
		t.Fatal(l.n.fatalErr)
	}
	for _, m := range l.n.cfg.Conn.(*outbox).sent { //nolint:forcetypeassert // see newTestNode
		if len(m.data) > protocol.MaxMessage {
			t.Errorf("a message of %d bytes on %s", len(m.data), m.subject)
		}
	}
}

// FuzzHello has any worker say anything. It gets nobody else's clients.
func FuzzHello(f *testing.F) {
	cfg := loadConfig(f, fuzzedRun)
	clients := []protocol.Member{{Client: 0, Samples: 1}, {Client: 1, Samples: 1, Cycle: 1e9, Held: 1}}
	for _, h := range []protocol.Hello{
		{Worker: fuzzedWorker, Process: fuzzedProcess, Clients: clients},
		{Worker: fuzzedWorker, Process: fuzzedProcess, Clients: clients, Leaving: true, Newest: protocol.Newest{Version: 7, Proof: "0123"}},
		{Worker: fuzzedWorker, Process: "q", After: []string{fuzzedProcess}, Config: cfg.Digest(), Clients: clients[:1]},
		{Worker: "v", Process: "q", Config: cfg.Digest(), Clients: clients},
		{Worker: "v", Process: "q", Config: cfg.Digest()},
		{Worker: "v", Process: "q", Config: "another"},
	} {
		h.Release = build.Number
		f.Add(h.Worker, protocol.Encode(h))
	}
	digest := cfg.Digest()
	f.Fuzz(func(t *testing.T, sender string, data []byte) {
		l := newTestLeader(t, cfg)
		l.n.joinPolicy.configDigest = digest
		sender = transport.Token(sender)
		deliver(t, l, l.heartbeatHandler(t.Context()), transport.Message{
			Subject: l.subjects.WithSender(sender).Hello(), Reply: "_INBOX." + sender + ".1",
			Data: data,
		})
		for i := range uint32(cfg.Clients.Count) {
			if home := l.sessions.clientHosts.get(i); sender != fuzzedWorker && (home == nil || home.name != fuzzedWorker) {
				t.Errorf("client %d was taken over", i)
			}
		}
	})
}

// fuzzedRun is small, and has updates that must be decoded in order.
const fuzzedRun = `
problem: {kind: none, dim: 5}
clients: {count: 3}
local: {pipeline: 1}
aggregate: {kind: fedbuff, size: 2}
compress: {kind: topk, k: 2, feedback: ef21}
`

// fuzzedFragments has updates in two frames, of which the second one is small.
const fuzzedFragments = `
problem: {kind: none, dim: 65523}
clients: {count: 1}
aggregate: {kind: fedbuff, size: 1}
`

// FuzzUpdate has a worker send anything on any client's subject, also as the rest of an update that
// was begun. What is kept of it counts for the memory that it takes.
func FuzzUpdate(f *testing.F) {
	small, large := loadConfig(f, fuzzedRun), loadConfig(f, fuzzedFragments)
	message := func(r *protocol.Report, frame []byte) []byte {
		return protocol.AppendFrame(nil, protocol.Frame{Report: r, Bytes: frame})
	}
	report := &protocol.Report{Report: problem.Report{Loss: 1, Samples: 1}}
	l := newTestLeader(f, small)
	f.Add(false, "0.p.w", message(report, someUpdate(f, l.n, 0, 1)))
	f.Add(false, "1.p.w", message(report, someUpdate(f, l.n, 1, 2)))
	f.Add(false, "2.p.w", message(&protocol.Report{Void: 1}, nil))
	whole := someUpdate(f, newTestLeader(f, large).n, 0, 1)
	first := compress.SizeOf(whole)
	f.Add(true, "0.p.w", message(nil, whole[first:]))
	f.Fuzz(func(t *testing.T, begun bool, to string, data []byte) {
		l := newTestLeader(t, small)
		if begun {
			l = newTestLeader(t, large)
		}
		in := newUpdateReceiver(t.Context(), l)
		if begun {
			in.handleFrame(transport.Message{
				Subject: l.subjects.WithSender(fuzzedWorker).Update(0, fuzzedProcess),
				Data:    message(report, whole[:first]),
			})
		}
		if len(data) >= 2 {
			if n := 2 + int(binary.LittleEndian.Uint16(data)); n < len(data) {
				data = append(data[:n:n], withValidChecksums(data[n:])...)
			}
		}
		deliver(t, l, in.handleFrame, transport.Message{
			Subject: l.subjects.Update(0, "")[:len(l.subjects.Update(0, ""))-len("0..*")] + to,
			Data:    data,
		})
		kept := 0
		for _, u := range in.partialUpdates {
			kept += u.reservedBytes
		}
		for _, u := range l.updateQueue.earlyUpdates {
			kept += u.reservedBytes
		}
		if l.updateQueue.bufferQuota.reservedBytes != kept {
			t.Errorf("%d bytes are taken, and %d kept", l.updateQueue.bufferQuota.reservedBytes, kept)
		}
	})
}

// FuzzFetch asks a node for anything. An offer is what its parts come to, and its pieces.
func FuzzFetch(f *testing.F) {
	cfg := loadConfig(f, fuzzedRun, "problem.dim=1000", "compress.feedback=none")
	n := newTestNode(f, cfg)
	applyRunStart(f, n)
	for range 3 {
		applyUpdates(f, n)
	}
	version := n.state.Ledger.Version()
	for _, want := range []protocol.Want{
		{},
		{Have: version},
		{Have: version + 1},
		{Have: 1, AtLeast: version},
		{AtLeast: version + 1},
		{Most: 100},
		{Have: version, Most: 1 << 40},
	} {
		f.Add(protocol.Encode(want))
	}
	for _, want := range []protocol.Part{
		{Version: version, Whole: true},
		{Have: version, Version: version},
		{Version: version, Whole: true, From: 1},
		{Version: version, Whole: true, From: 100, Most: 1 << 40},
	} {
		f.Add(protocol.Encode(want))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		clear(n.rateLimiter.buckets) // nobody has to wait
		if part, _ := n.downloads.handlePartRequest("worker", data); len(part) > maxDownloadPartBytes {
			t.Errorf("a part of %d bytes", len(part))
		}
		answer, _ := n.downloads.handleDownloadRequest("worker", data)
		if answer == nil {
			return
		}
		var want protocol.Want
		offer, part, err := protocol.DecodeOffer(answer)
		if err != nil || protocol.Decode(data, &want) != nil {
			t.Fatalf("%s is answered with %q", data, answer)
		}
		if offer.Behind {
			return
		}
		bytes := len(part)
		for bytes < offer.Bytes {
			p := protocol.Part{Have: want.Have, Version: offer.Version, Whole: offer.Whole, From: bytes, Most: 1000}
			more, _ := n.downloads.handlePartRequest("worker", protocol.Encode(p))
			if len(more) == 0 {
				break
			}
			bytes += len(more)
		}
		if bytes != offer.Bytes {
			t.Errorf("%+v has %d bytes", offer, bytes)
		}
	})
}

// FuzzControl has an operator order anything, and be answered.
func FuzzControl(f *testing.F) {
	cfg := loadConfig(f, fuzzedRun)
	end := quorum.NewMemoryNetwork().Add("node-1")
	server, err := quorum.Open(quorum.Config{
		Node: "node-1", Members: []quorum.Member{{ID: "node-1", Raft: "node-1"}}, Network: end,
		Formats: logFormats, Log: zap.NewNop(),
	})
	if err == nil {
		err = server.Prepare(f.Context())
	}
	if err == nil {
		err = server.Start(newTestNode(f, cfg))
	}
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() {
		if err := errors.Join(server.Close(), end.Close()); err != nil {
			f.Error(err)
		}
	})
	for _, order := range []protocol.Control{{Stop: "enough"}, {Add: "node-2"}, {Remove: "node-2"}, {Remove: "node-1"}, {}} {
		order.Name = cfg.Name
		f.Add(protocol.Encode(order))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		l := newTestLeader(t, cfg)
		l.n.quorum = server
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var order protocol.Control
		if protocol.Decode(data, &order) == nil && order.Stop == "" {
			cancel() // else it would wait for a node that never comes
		}
		deliver(t, l, l.controlHandler(ctx), transport.Message{
			Subject: l.subjects.WithSender("operator").Control(), Reply: "_INBOX.operator.1",
			Data: data,
		})
		sent := l.n.cfg.Conn.(*outbox).sent //nolint:forcetypeassert // see newTestNode
		var reply protocol.Reply
		if len(sent) == 0 || protocol.Decode(sent[0].data, &reply) != nil {
			t.Fatalf("%s is answered with %v", data, sent)
		}
		if stopped := l.n.state.Ledger.Stopped() != ""; stopped != (reply.Error == "") {
			t.Errorf("%s: stopped %v, and the answer is %q", data, stopped, reply.Error)
		}
	})
}
