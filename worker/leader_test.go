package worker

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"weir/aggregate"
	"weir/compress"
	"weir/config"
	"weir/internal/build"
	"weir/ledger"
	"weir/protocol"
	"weir/transport"
	"weir/transport/transporttest"
)

// fakeLeader stands for a whole coordinator: a ledger that decides, in front of it nodes that take
// turns in leading it. What a node has gathered of an update is gone with it.
type fakeLeader struct {
	release string // empty for that of this build

	t        *testing.T
	cfg      config.Config
	network  *transporttest.Memory
	subjects transport.Subjects
	random   *rand.Rand
	lease    time.Duration
	damaged  float64 // share of the updates that verification finds damaged
	lastBeat bool    // whether the run's end is told by the leader's heartbeats; else only by replies to heartbeats

	work chan func() // all that follows belongs to the goroutine that runs these
	done chan struct{}
	gone chan struct{}

	began     time.Time
	machine   *ledger.Machine[float64]
	down      *compress.Codec[float64]
	encoder   *compress.Encoder[float64]
	published []publishedVersion

	deadProcesses []string // their delayed heartbeats are dropped, and so cannot readmit their delayed frames

	conn    transport.Conn
	node    string
	term    uint64
	clients []*clientState
	started bool

	mute     bool             // whether no frame is acknowledged, and nothing told unasked but the leader's heartbeats
	refusal  string           // the answer to every heartbeat
	taken    string           // the same, of another process in the worker's place
	hellos   []protocol.Hello // with Held or Config
	heldAt   map[uint32]map[uint64]time.Duration
	arrived  map[uint32][]uint32 // by client: fragments in the order in which they came
	verbatim map[string][]byte   // every frame as it came first: it must never come otherwise

	admits []admit
	counts struct{ void, refused, late, committed int }
}

// clientState is what the leader knows of a client.
type clientState struct {
	worker    string
	process   string
	heard     time.Time
	present   bool
	seq, base uint64
	awaited   bool
	outcomes  []protocol.Outcome
	epoch     uint32

	ahead     func() // admits an update that came before it was awaited
	aheadSeq  uint64
	gatherSeq uint64
	gathered  [][]byte
	report    *protocol.Report
}

// admit is one update that was decoded.
type admit struct {
	client  uint32
	seq     uint64
	base    uint64
	at      time.Duration
	verdict ledger.Verdict
	report  protocol.Report
	update  []byte
}

func newFakeLeader(t *testing.T, cfg config.Config, start []float64, network *transporttest.Memory, seed uint64) *fakeLeader {
	t.Helper()
	machine, err := ledger.NewMachine(cfg.Ledger(), cfg.Compress, cfg.Outer.Optimiser, start)
	if err != nil {
		t.Fatal(err)
	}
	down, err := compress.NewCodec[float64](cfg.Compress.Versions(), len(start), ^cfg.Seed)
	if err != nil {
		t.Fatal(err)
	}
	l := &fakeLeader{
		t: t, cfg: cfg, network: network, subjects: transport.NewSubjects(cfg.Name).WithRun("run"), random: rand.New(rand.NewPCG(seed, 1)),
		lease: protocol.Lease, lastBeat: true, heldAt: map[uint32]map[uint64]time.Duration{},
		arrived: map[uint32][]uint32{}, verbatim: map[string][]byte{},
		work: make(chan func()), done: make(chan struct{}), gone: make(chan struct{}),
		began: time.Now(), machine: machine, down: down, encoder: down.NewEncoder(),
		published: []publishedVersion{{x: slices.Clone(start)}},
	}
	for range cfg.Clients.Count {
		l.clients = append(l.clients, &clientState{})
	}
	l.takeOver()
	go l.run()
	return l
}

// close ends the leader.
func (l *fakeLeader) close() {
	close(l.done)
	<-l.gone
	l.conn.Close()
}

// do runs f where all state may be touched, and waits for it.
func (l *fakeLeader) do(f func()) {
	over := make(chan struct{})
	select {
	case l.work <- func() { f(); close(over) }:
		<-over
	case <-l.gone:
		f()
	}
}

func (l *fakeLeader) run() {
	defer close(l.gone)
	beat := time.NewTicker(protocol.BeatEvery)
	defer beat.Stop()
	for {
		due := time.Hour
		if at := l.machine.Ledger.Due(); at != aggregate.Never {
			due = max(0, time.Duration(at)-time.Since(l.began))
		}
		select {
		case <-l.done:
			return
		case f := <-l.work:
			f()
		case <-time.After(due):
			l.tell(ledger.Command{Kind: ledger.Tick})
		case <-beat.C:
			l.beat()
			l.expire()
		}
	}
}

// takeOver makes another node lead.
func (l *fakeLeader) takeOver() {
	old := l.conn
	l.term++
	l.node = fmt.Sprintf("node-%d", l.term)
	l.conn = l.network.Connect(l.node)
	for _, s := range l.clients {
		s.gatherSeq, s.gathered, s.report, s.ahead = 0, nil, nil, nil
	}
	if old != nil {
		go old.Close() // its handlers may be waiting for us
	}
	conn := l.conn
	listen := func(subject, group string, handle func(transport.Message)) {
		_, err := conn.Subscribe(subject, group, func(m transport.Message) {
			select {
			case l.work <- func() {
				if conn == l.conn {
					handle(m)
				}
			}:
			case <-l.gone:
			}
		})
		if err != nil {
			l.t.Error(err)
		}
	}
	listen(l.subjects.Hello(), "", l.hello)
	listen(l.subjects.Updates(), "", l.frame)
	listen(l.subjects.Fetch(), "nodes", l.want)
	listen(l.subjects.FetchFrom(l.node), "", l.part)
	l.beat()
}

func (l *fakeLeader) beatNow() protocol.Beat {
	b := protocol.Beat{Newest: protocol.Newest{Version: l.machine.Ledger.Version()}, Run: "run", Node: l.node, Term: l.term}
	b.Stopped, b.RunRules, b.Release = l.machine.Ledger.Stopped(), l.cfg.Rules(), cmp.Or(l.release, build.Number)
	return b
}

func (l *fakeLeader) beat() {
	b := l.beatNow()
	if !l.lastBeat {
		b.Stopped = ""
	}
	l.send(l.subjects.Beat(), b)
}

func (l *fakeLeader) send(subject string, v any) {
	if err := l.conn.Publish(subject, protocol.Encode(v)); err != nil {
		l.t.Error(err)
	}
}

// expire gives up the clients of workers that were not heard for their lease.
func (l *fakeLeader) expire() {
	for id, s := range l.clients {
		if s.present && time.Since(s.heard) > l.lease {
			l.leave(uint32(id), s)
		}
	}
}

func (l *fakeLeader) leave(id uint32, s *clientState) {
	s.present = false
	if s.awaited {
		l.counts.void++
	}
	s.awaited = false
	l.tell(ledger.Command{Kind: ledger.Leave, Client: id})
}

func (l *fakeLeader) hello(m transport.Message) {
	var h protocol.Hello
	if err := protocol.Decode(m.Data, &h); err != nil {
		l.t.Error(err)
		return
	}
	sync := protocol.Sync{Refused: l.refusal, Taken: l.taken, Beat: l.beatNow()}
	l.hellos = append(l.hellos, h)
	if slices.Contains(l.deadProcesses, h.Process) {
		return
	}
	if l.taken != "" {
		l.send(m.Reply, sync)
		return
	}
	for _, k := range h.Clients {
		s := l.clients[k.Client]
		if s.process != h.Process { // what another one had sent is not taken any more
			s.gatherSeq, s.gathered, s.report, s.ahead = 0, nil, nil, nil
		}
		s.worker, s.process, s.heard = h.Worker, h.Process, time.Now()
		if l.heldAt[k.Client] == nil {
			l.heldAt[k.Client] = map[uint64]time.Duration{}
		}
		if _, known := l.heldAt[k.Client][k.Held]; !known {
			l.heldAt[k.Client][k.Held] = time.Since(l.began)
		}
		switch {
		case h.Leaving && s.present:
			l.leave(k.Client, s)
		case !h.Leaving && !s.present:
			s.present = true
			l.tell(ledger.Command{Kind: ledger.Register, Client: k.Client, Samples: k.Samples, Cycle: k.Cycle})
		}
	}
	for _, s := range l.clients {
		if s.worker == "" {
			sync.Waiting++
		}
	}
	if sync.Waiting == 0 && !l.started {
		l.started = true
		l.tell(ledger.Command{Kind: ledger.Start})
	}
	for _, k := range h.Clients {
		sync.Clients = append(sync.Clients, l.standing(k.Client))
	}
	sync.Beat = l.beatNow()
	l.send(m.Reply, sync)
}

// frame gathers one frame of an update, and admits the update when it is whole.
func (l *fakeLeader) frame(m transport.Message) {
	id, process, ok := l.subjects.ParseUpdate(m.Subject)
	f, err := protocol.DecodeFrame(m.Data)
	if !ok || err != nil {
		l.t.Errorf("%s: %v", m.Subject, err)
		return
	}
	if process != l.clients[id].process {
		return // it has died, and this was on its way
	}
	if s := l.clients[id]; f.Report != nil && f.Report.Void > 0 {
		if s.awaited && f.Report.Void == s.seq {
			s.awaited = false
			c := ledger.Command{Kind: ledger.Admit, Time: int64(time.Since(l.began)), Client: id, Seq: s.seq, Fault: ledger.NotFinite}
			d := l.machine.Apply(c, nil)
			l.outcome(id, protocol.Outcome{Seq: s.seq, Verdict: d.Verdict, Reason: d.Reason})
			l.follow(d)
		}
		return
	}
	codec := l.machine.Model.Codec()
	frame, _, err := codec.Parse(f.Bytes)
	if err != nil || frame.Client != id {
		l.t.Errorf("client %d sent %+v: %v", id, frame.Header, err)
		return
	}
	l.arrived[id] = append(l.arrived[id], frame.Fragment)
	key := fmt.Sprint(id, frame.Seq, frame.Fragment)
	if first := l.verbatim[key]; first == nil {
		l.verbatim[key] = f.Bytes
	} else if !codec.Ordered() && !bytes.Equal(first, f.Bytes) { // else its work may have been done again
		l.t.Errorf("round %d of client %d came in other bytes than before", frame.Seq, id)
	}
	s := l.clients[id]
	if s.gatherSeq != frame.Seq {
		if frame.Fragment != 0 {
			return
		}
		s.gatherSeq, s.gathered, s.report = frame.Seq, nil, nil
	}
	switch int(frame.Fragment) {
	case len(s.gathered):
		s.gathered = append(s.gathered, slices.Clone(f.Bytes))
		if f.Report != nil {
			s.report = f.Report
		}
	default: // twice, or after one that was lost
	}
	l.note(protocol.Note{Client: id, AckSeq: s.gatherSeq, Received: uint32(len(s.gathered))})
	if len(s.gathered) < codec.Fragments() {
		return
	}
	update, report := slices.Concat(s.gathered...), s.report
	s.gatherSeq, s.gathered, s.report = 0, nil, nil
	if frame.Seq > s.seq {
		s.aheadSeq, s.ahead = frame.Seq, func() { l.admit(id, s, frame.Header, update, report) }
		return
	}
	l.admit(id, s, frame.Header, update, report)
}

func (l *fakeLeader) admit(id uint32, s *clientState, h compress.Header, update []byte, report *protocol.Report) {
	sent := update
	if l.random.Float64() < l.damaged {
		sent = slices.Clone(update)
		sent[len(sent)-1] ^= 1
	}
	c := ledger.Command{
		Kind: ledger.Admit, Client: id, Seq: h.Seq, Base: h.Base, Samples: uint64(report.Samples), Loss: report.Loss, Norm: report.Norm,
	}
	c.Time = int64(time.Since(l.began))
	d := l.machine.Apply(c, sent)
	if d.Verdict.Decoded() {
		l.admits = append(l.admits, admit{id, h.Seq, h.Base, time.Since(l.began), d.Verdict, *report, update})
		s.epoch = h.Epoch
	}
	if h.Seq == s.seq && d.Verdict != ledger.Duplicate {
		s.awaited = false
	}
	o := protocol.Outcome{Seq: h.Seq, Verdict: d.Verdict, Reason: d.Reason}
	if d.Verdict.Decoded() {
		o.Sum = protocol.Checksum(update)
	}
	l.outcome(id, o)
	l.follow(d)
}

// outcome tells what became of an update, and remembers the last two that were decoded and the last
// that was not.
func (l *fakeLeader) outcome(id uint32, o protocol.Outcome) {
	l.note(protocol.Note{Client: id, Outcomes: []protocol.Outcome{o}})
	if o.Verdict == ledger.Duplicate {
		return
	}
	s := l.clients[id]
	at := slices.IndexFunc(s.outcomes, func(old protocol.Outcome) bool { return old.Seq == o.Seq })
	switch {
	case at < 0:
		s.outcomes = append(s.outcomes, o)
	case s.outcomes[at].Verdict == ledger.Admitted && o.Verdict != ledger.Admitted:
		return
	default:
		o.Sum = s.outcomes[at].Sum
		s.outcomes[at] = o
	}
	var kept []protocol.Outcome
	left := map[bool]int{true: 2, false: 1}
	for _, o := range slices.Backward(s.outcomes) {
		if decoded := o.Verdict.Decoded(); left[decoded] > 0 {
			left[decoded]--
			kept = append(kept, o)
		}
	}
	slices.Reverse(kept)
	s.outcomes = kept
	switch {
	case o.Verdict == ledger.Refused:
		l.counts.refused++
	case o.Verdict == ledger.Late:
		l.counts.late++
	case o.Version > 0:
		l.counts.committed++
	}
}

// standing is all there is to know of a client.
func (l *fakeLeader) standing(id uint32) protocol.Note {
	s := l.clients[id]
	n := protocol.Note{Client: id, Seq: s.seq, Base: s.base, Awaited: s.awaited, Outcomes: slices.Clone(s.outcomes), Epoch: s.epoch}
	if !l.mute {
		n.AckSeq, n.Received = s.gatherSeq, uint32(len(s.gathered))
	}
	return n
}

// note tells news of a client, now and then with all else there is to know.
func (l *fakeLeader) note(n protocol.Note) {
	if l.mute {
		return
	}
	if l.random.IntN(2) == 0 {
		all := l.standing(n.Client)
		n.Seq, n.Base, n.Awaited, n.Epoch, n.Outcomes = all.Seq, all.Base, all.Awaited, all.Epoch, append(all.Outcomes, n.Outcomes...)
	}
	s := l.clients[n.Client]
	l.send(l.subjects.Worker(s.worker, s.process), protocol.Notes{Clients: []protocol.Note{n}})
}

func (l *fakeLeader) tell(c ledger.Command) {
	c.Time = int64(time.Since(l.began))
	l.follow(l.machine.Apply(c, nil))
}

// follow tells the workers what was decided.
func (l *fakeLeader) follow(d *ledger.Decision) {
	if d.Commit != nil {
		l.publish(d.Commit.Version)
		for _, e := range d.Commit.Updates {
			l.outcome(e.Client, protocol.Outcome{Seq: e.Seq, Verdict: ledger.Admitted, Version: d.Commit.Version})
		}
	}
	for _, a := range d.Cancel {
		l.clients[a.Client].awaited = false
		l.outcome(a.Client, protocol.Outcome{Seq: a.Seq, Verdict: ledger.Refused, Reason: ledger.TooOld})
	}
	stopped := d.Stopped != ""
	var early []func()
	for _, a := range d.Assign {
		s := l.clients[a.Client]
		s.seq, s.base, s.awaited = a.Seq, a.Base, true
		l.note(protocol.Note{Client: a.Client, Seq: a.Seq, Base: a.Base, Awaited: true})
		if s.ahead != nil && s.aheadSeq <= s.seq {
			if s.aheadSeq == s.seq {
				early = append(early, s.ahead)
			}
			s.ahead = nil
		}
	}
	if stopped {
		l.beat()
	}
	for _, admit := range early { // the decision is not valid any more after the first
		admit()
	}
}
