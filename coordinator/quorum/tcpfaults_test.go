package quorum

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"weir/internal/suite"
)

// stableTimeouts keep a leader in office on a busy machine.
var stableTimeouts = Timeouts{Heartbeat: 20 * time.Second}

// A follower whose answers are lost while it catches up has entries that its leader does not know of.
// It must continue, even if either node has meanwhile compacted the last entry that the leader knows of.
func TestTCPLinkFailsDuringCatchUp(t *testing.T) {
	t.Parallel()
	for _, compacts := range []string{"nobody", "follower", "leader", "leader and follower"} {
		t.Run(compacts, func(t *testing.T) {
			t.Parallel()
			c := newTCPCluster(t, 3, stableTimeouts)
			leader, behind := c.awaitRoles()
			s := c.node(leader).server
			c.commitEntries(leader, 400, "early")
			requireNoError(t, s.Snapshot())
			c.awaitEntries(behind, 400)
			c.kill(behind)
			c.commitEntries(leader, 400, "missed")
			requireNoError(t, s.SnapshotKeepingLog())
			c.commitEntries(leader, 400, "missed")
			// Only one connection loses its answers. If the leader gives it up early, as after a failed heartbeat,
			// the follower can get the remaining entries only through a connection that answers.
			findMuteConn := sync.OnceValue(func() int { return c.countEntryConns(behind) })
			dropsAnswer := func(from string, isEntryConn bool, _ []byte) bool {
				n := c.node(behind)
				isDue := from == behind && isEntryConn && n != nil && n.server.raft.LastIndex() > 600
				return isDue && findMuteConn() == c.countEntryConns(behind)
			}
			c.dropsBytes.Store(&dropsAnswer)
			c.start(behind)
			c.awaitEntries(behind, 1200)
			if strings.Contains(compacts, "follower") {
				requireNoError(t, c.node(behind).server.Snapshot())
			}
			if strings.Contains(compacts, "leader") { // as at the end of a snapshot that took long to write
				requireNoError(t, s.storage.log.DeleteRange(1, 800))
			}
			c.resetConns(behind)
			c.dropsBytes.Store(nil)
			c.commitEntries(leader, 10, "late")
			c.awaitEntries(behind, 1210)
		})
	}
}

// The timeout of this snapshot is longer than suite.HangTimeout, and its receiver has none.
func TestTCPShutdownInterruptsASnapshot(t *testing.T) {
	t.Parallel()
	for _, role := range []string{"sender", "receiver"} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			c := newTCPCluster(t, 3, stableTimeouts)
			leader, behind := c.awaitRoles()
			c.commitEntries(leader, 1, "early")
			c.awaitEntries(behind, 1)
			c.kill(behind)
			c.commitEntries(leader, 500, strings.Repeat("x", 4000))
			requireNoError(t, c.node(leader).server.Snapshot())
			var sentBytes atomic.Int64
			dropsSnapshot := func(_ string, isEntryConn bool, b []byte) bool {
				return !isEntryConn && bytes.Contains(b, []byte("xxxxxxxx")) && sentBytes.Add(int64(len(b))) > 1<<20
			}
			c.dropsBytes.Store(&dropsSnapshot)
			c.start(behind)
			suite.WaitFor(t, "half of the snapshot", func() bool { return sentBytes.Load() > 1<<20 })
			n := c.node(map[string]string{"sender": leader, "receiver": behind}[role])
			closed := make(chan error, 1)
			go func() { closed <- n.closeServer() }()
			suite.WaitFor(t, "the shutdown", func() bool { return len(closed) > 0 })
			requireNoError(t, <-closed)
		})
	}
}

func TestTCPRandomFaults_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	checkRandomFaults(t, 3, suite.Seed(), 8, 8)
}

func TestTCPRandomFaults_Full(t *testing.T) {
	suite.Full(t)
	for i := range suite.Repeats(4, 4) {
		seed, nodes := suite.Seed()+uint64(i), 3+i%2*2
		t.Run(fmt.Sprintf("seed=%d,nodes=%d", seed, nodes), func(t *testing.T) { checkRandomFaults(t, nodes, seed, 40, 40) })
	}
}

// checkRandomFaults checks that every node ends with all acknowledged entries, and that no term has two
// leaders. Up to maxBursts bursts of proposals follow each fault.
func checkRandomFaults(t *testing.T, nodes int, seed uint64, faults, maxBursts int) {
	c, random := newTCPCluster(t, nodes, Timeouts{}), rand.New(rand.NewPCG(seed, 0))
	w := &tcpWorkload{cluster: c, leaderByTerm: map[uint64]string{}}
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	wg.Go(func() {
		for ; ctx.Err() == nil; sleepContext(ctx, 40*time.Millisecond) {
			w.proposeBurst()
		}
	})
	awaitCommit := func() {
		before := len(w.listAcknowledged())
		suite.WaitFor(t, "a commit", func() bool { return len(w.listAcknowledged()) > before })
	}
	awaitCommit()
	for range faults {
		t.Log(c.injectFault(random))
		until := w.bursts.Load() + int64(random.IntN(maxBursts))
		suite.WaitFor(t, "proposals", func() bool { return w.bursts.Load() >= until })
	}
	c.healLinks()
	c.startStoppedNodes()
	awaitCommit()
	stop()
	wg.Wait()
	if !suite.PollUntil(w.isReplicated) || len(c.listFailures()) > 0 {
		for _, m := range c.members {
			t.Logf("%s has %d words: %+v", m.ID, len(c.node(m.ID).fsm.list()), c.node(m.ID).server.Status())
		}
		t.Errorf("the nodes differ, lack acknowledged entries, or have failed: %q", c.listFailures())
	}
	t.Logf("%d acknowledged entries, %d terms with a leader", len(w.listAcknowledged()), len(w.leaderByTerm))
}

func (c *tcpCluster) injectFault(random *rand.Rand) (description string) {
	id, other := c.members[random.IntN(len(c.members))].ID, c.members[random.IntN(len(c.members))].ID
	if leaders := c.listLeaders(); random.IntN(2) == 0 && len(leaders) > 0 {
		id = leaders[0]
	}
	kinds := []string{
		"kill", "restart", "isolate", "one way", "reset", "heal", "heal", "snapshot", "keep log", "transfer", "start", "start",
	}
	kind, n := kinds[random.IntN(len(kinds))], c.node(id)
	if n == nil && kind != "heal" {
		kind = "start"
	}
	switch kind {
	case "heal":
		c.healLinks()
	case "start":
		c.startStoppedNodes()
	case "kill":
		c.kill(id)
	case "restart":
		c.kill(id)
		c.start(id)
	case "isolate":
		c.isolate(id, true)
	case "one way":
		c.setCut(id, other, true)
	case "reset":
		c.resetConns(id)
	case "snapshot":
		_ = n.server.Snapshot()
	case "keep log":
		_ = n.server.SnapshotKeepingLog()
	case "transfer":
		n.server.TransferLeadership()
	}
	return kind + " " + id
}

// tcpWorkload proposes entries to every node that believes it leads.
type tcpWorkload struct {
	cluster      *tcpCluster
	leaderByTerm map[uint64]string
	proposals    int
	bursts       atomic.Int64

	mu           sync.Mutex
	acknowledged []string
}

func (w *tcpWorkload) proposeBurst() {
	defer w.bursts.Add(1)
	for _, id := range w.cluster.listLeaders() {
		n := w.cluster.node(id)
		if n == nil {
			continue
		}
		if term := n.server.Term(); n.server.IsLeader() && n.server.Term() == term {
			if other := w.leaderByTerm[term]; other != "" && other != id {
				w.cluster.t.Errorf("term %d has the leaders %s and %s", term, id, other)
			}
			w.leaderByTerm[term] = id
		}
		for i := 0; i < 4 && n.inUse.TryRLock(); i++ {
			w.proposals++
			word, size := fmt.Sprint(id, w.proposals), 100
			if w.proposals%97 == 1 {
				size = 300_000
			}
			go func() {
				defer n.inUse.RUnlock()
				if n.server.Propose(raft.Log{Data: append([]byte(word+"|"), make([]byte, size)...)}).Error() == nil {
					w.mu.Lock()
					defer w.mu.Unlock()
					w.acknowledged = append(w.acknowledged, word)
				}
			}()
		}
	}
}

func (w *tcpWorkload) listAcknowledged() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.acknowledged)
}

func (w *tcpWorkload) isReplicated() bool {
	c := w.cluster
	first, has := c.node("a").fsm.list(), map[string]bool{}
	for _, word := range first {
		has[word] = true
	}
	return len(c.listLeaders()) == 1 && !slices.ContainsFunc(w.listAcknowledged(), func(word string) bool { return !has[word] }) &&
		!slices.ContainsFunc(c.members, func(m Member) bool { return !slices.Equal(c.node(m.ID).fsm.list(), first) })
}
