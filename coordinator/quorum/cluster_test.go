package quorum

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"
)

// wordListFSM is a machine that keeps what the log says.
type wordListFSM struct {
	busy chan struct{} // has something while the machine takes an entry

	mu  sync.Mutex
	all []string
}

func (w *wordListFSM) list() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.all)
}

func (w *wordListFSM) Apply(l *raft.Log) any {
	w.busy <- struct{}{}
	defer func() { <-w.busy }()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.all = append(w.all, string(l.Data))
	return nil
}

func (w *wordListFSM) Snapshot() (raft.FSMSnapshot, error) { return wordListSnapshot(w.list()), nil }

func (w *wordListFSM) Restore(snapshot io.ReadCloser) error {
	defer snapshot.Close()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.all = nil
	return json.NewDecoder(snapshot).Decode(&w.all)
}

// wordListSnapshot is a snapshot of words.
type wordListSnapshot []string

func (p wordListSnapshot) Persist(sink raft.SnapshotSink) error {
	if err := json.NewEncoder(sink).Encode(p); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

func (wordListSnapshot) Release() {}

// testCluster is a cluster of servers in virtual time.
type testCluster struct {
	t         *testing.T
	dir       string
	net       *MemoryNetwork
	members   []Member
	processes map[string]*process
	endpoints map[string]*MemoryEndpoint
	tune      func(*Config) // changes a server's configuration; nil for no change
	wordCount int
}

// process is a server that runs.
type process struct {
	*wordListFSM
	server *Server
	stop   context.CancelFunc
	ready  chan struct{} // closed when raft runs
	ended  chan error    // why it ended; nil if it was told to
}

// newTestCluster starts nodes called a, b and so on.
func newTestCluster(t *testing.T, nodes int) *testCluster {
	l := &testCluster{
		t: t, dir: t.TempDir(), net: NewMemoryNetwork(), processes: map[string]*process{},
		endpoints: map[string]*MemoryEndpoint{},
	}
	for i := range nodes {
		id := string(rune('a' + i))
		l.members = append(l.members, Member{ID: id, Raft: id})
	}
	for _, m := range l.members {
		l.start(m.ID)
	}
	return l
}

func (l *testCluster) folder(id string) string { return filepath.Join(l.dir, id) }

// open opens a node's server, with a new place in the network.
func (l *testCluster) open(id string) (*process, error) {
	end := l.net.Add(id)
	for _, other := range l.endpoints {
		end.SetLink(other, true)
		other.SetLink(end, true)
	}
	l.endpoints[id] = end
	ctx, stop := context.WithCancel(context.Background())
	p := &process{
		wordListFSM: &wordListFSM{busy: make(chan struct{}, 1)}, stop: stop, ready: make(chan struct{}), ended: make(chan error, 1),
	}
	var once sync.Once
	var failed error
	c := Config{
		Formats: testFormats,
		Node:    id, Members: l.members, Dir: l.folder(id), Run: "words", Network: end, Log: zap.NewNop(), Segment: 4 << 10, Trailing: 4,
		Fail: func(err error) { once.Do(func() { failed = err; stop() }) },
	}
	if *printsLogs {
		c.Log = zaptest.NewLogger(l.t).Named(id)
	}
	if l.tune != nil {
		l.tune(&c)
	}
	var err error
	if p.server, err = Open(c); err != nil {
		stop()
		return nil, errors.Join(err, end.Close())
	}
	go func() {
		err := p.run(ctx, c.Fail)
		stop()
		err = errors.Join(err, p.server.Close(), end.Close())
		once.Do(func() {}) // Fail is not called any more
		p.ended <- errors.Join(failed, err)
	}()
	return p, nil
}

// run does what a node does with its server.
func (p *process) run(ctx context.Context, fail func(error)) error {
	if err := p.server.Prepare(ctx); err != nil {
		if ctx.Err() != nil {
			return nil //nolint:nilerr // told to end
		}
		return err
	}
	if err := p.server.Start(p.wordListFSM); err != nil {
		return err
	}
	close(p.ready)
	var all sync.WaitGroup
	defer all.Wait()
	all.Go(func() {
		if err := p.server.MaintainMembership(ctx); err != nil {
			fail(err)
		}
	})
	all.Go(func() {
		for ctx.Err() == nil {
			p.server.TuneTimeouts(ctx)
			sleepContext(ctx, PollInterval)
		}
	})
	for {
		select {
		case leads := <-p.server.LeaderCh():
			if !leads {
				continue
			}
			term, over := context.WithCancel(ctx)
			all.Go(func() { p.server.RunLeaderTasks(term) })
			select {
			case <-p.server.LeaderCh():
			case <-ctx.Done():
			}
			over()
		case <-ctx.Done():
			return nil
		}
	}
}

func (l *testCluster) start(id string) {
	l.t.Helper()
	p, err := l.open(id)
	if err != nil {
		l.t.Fatal(err)
	}
	l.processes[id] = p
}

// kill ends a node that nobody hears any more.
func (l *testCluster) kill(ids ...string) {
	l.t.Helper()
	for _, id := range ids {
		l.partition(id)
		l.processes[id].stop()
	}
	for _, id := range ids {
		if err := <-l.processes[id].ended; err != nil {
			l.t.Errorf("%s ended with %v", id, err)
		}
		delete(l.processes, id)
		delete(l.endpoints, id)
	}
}

// partition cuts a node off.
func (l *testCluster) partition(id string) {
	for _, other := range l.endpoints {
		if other != l.endpoints[id] {
			other.SetLink(l.endpoints[id], false)
			l.endpoints[id].SetLink(other, false)
		}
	}
}

// close ends all nodes.
func (l *testCluster) close() {
	l.t.Helper()
	var ids []string
	for id := range l.processes {
		ids = append(ids, id)
	}
	l.kill(ids...)
}

// awaitLeader waits until a node other than one leads.
func (l *testCluster) awaitLeader(but string) string {
	l.t.Helper()
	for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(10 * time.Millisecond) {
		for id := range l.processes {
			if id != but && l.net.IsLeader(id) {
				return id
			}
		}
	}
	l.t.Fatal("nobody leads after a minute")
	return ""
}

// commitWords has words committed, and returns them.
func (l *testCluster) commitWords(n int) (said []string) {
	l.t.Helper()
	for range n {
		l.wordCount++
		word := fmt.Sprint("word ", l.wordCount)
		for began := time.Now(); ; {
			if l.processes[l.awaitLeader("")].server.Propose(raft.Log{Data: []byte(word)}).Error() == nil {
				break
			}
			if time.Since(began) > time.Minute {
				l.t.Fatalf("%s is not committed", word)
			}
		}
		said = append(said, word)
	}
	return said
}

// awaitAgreement waits until all nodes have the same words, and these among them, in order.
func (l *testCluster) awaitAgreement(said []string) {
	l.t.Helper()
	var lists map[string][]string
	for range 3000 {
		lists = map[string][]string{}
		same, longest := true, []string(nil)
		for id, p := range l.processes {
			lists[id] = p.list()
			if len(lists[id]) > len(longest) {
				longest = lists[id]
			}
		}
		for _, list := range lists {
			same = same && slices.Equal(list, longest)
		}
		if same && contains(longest, said) {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	l.t.Fatalf("want %q everywhere; they have %q", said, lists)
}

// contains reports whether all of these words are in a list, in order.
func contains(list, words []string) bool {
	for _, w := range list {
		if len(words) > 0 && w == words[0] {
			words = words[1:]
		}
	}
	return len(words) == 0
}

// waitUntil waits for something.
func (l *testCluster) waitUntil(what string, is func() bool) {
	l.t.Helper()
	for range 6000 {
		if is() {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	l.t.Fatalf("after a minute: not %s", what)
}

var printsLogs = flag.Bool("logs", false, "print the logs of the nodes and workers, with -v")
