package quorum

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"weir/coordinator/raftlog"
)

// Whoever leads may die: another one leads within a second, as a rule, and what was committed is
// there, also when the dead one is back.
func TestLeadersDie(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3)
		defer l.close()
		said := l.commitWords(20)
		var all []time.Duration
		for range 5 {
			dead := l.awaitLeader("")
			began := time.Now()
			l.kill(dead)
			l.awaitLeader(dead)
			all = append(all, time.Since(began))
			said = append(said, l.commitWords(5)...)
			l.start(dead)
			l.awaitAgreement(said) // or there is no majority
		}
		slices.Sort(all)
		if all[len(all)/2] > time.Second {
			t.Errorf("another node leads after %v", all)
		}
	})
}

// A leader that was cut off with entries under way, and finds the others past a snapshot that ends
// before its own last entry, follows them after one snapshot.
func TestSnapshotWithinEntriesOfALostTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3)
		defer l.close()
		said := l.commitWords(3)
		old := l.awaitLeader("")
		l.partition(old)
		for i := range 300 {
			l.processes[old].server.Propose(raft.Log{Data: fmt.Append(nil, "lost ", i)})
		}
		time.Sleep(100 * time.Millisecond) // for its disk
		next := l.awaitLeader(old)
		l.kill(old)
		said = append(said, l.commitWords(150)...) // more than a file has
		if err := l.processes[next].server.Snapshot(); err != nil {
			t.Fatal(err)
		}
		l.start(old)
		l.awaitAgreement(said)
		l.awaitAgreement(append(said, l.commitWords(5)...))
	})
}

// A leader hands over before it ends, so that nobody has to miss it first.
func TestHandOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3)
		defer l.close()
		l.commitWords(1)
		old := l.awaitLeader("")
		began := time.Now()
		l.processes[old].server.TransferLeadership()
		l.awaitLeader(old)
		if took := time.Since(began); took > minElectionTime {
			t.Errorf("another node leads after %v", took)
		}
	})
}

// A new node is let in once an operator names it, gets what the log no longer has from a snapshot,
// and then counts for the majority. A removed one ends, and says why.
func TestJoinAndLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3)
		defer l.close()
		said := l.commitWords(50)
		leader := l.awaitLeader("")
		if err := l.processes[leader].server.Snapshot(); err != nil {
			t.Fatal(err)
		}
		said = append(said, l.commitWords(5)...)

		l.members = append(l.members, Member{ID: "d", Raft: "d"})
		l.start("d")
		time.Sleep(5 * time.Second)
		if list := l.processes["d"].list(); len(list) > 0 {
			t.Errorf("it has %d words, and nobody let it in", len(list))
		}
		leader = l.awaitLeader("")
		if err := l.processes[leader].server.Invite(t.Context(), "d"); err != nil {
			t.Fatal(err)
		}
		l.awaitAgreement(said)
		l.waitUntil("a voter", func() bool { return l.processes["d"].server.Status().Votes })

		leader = l.awaitLeader("")
		gone := "a"
		if leader == "a" {
			gone = "b"
		}
		if err := l.processes[leader].server.Remove(t.Context(), gone); err != nil {
			t.Fatal(err)
		}
		if err := <-l.processes[gone].ended; !errors.Is(err, ErrRemoved) {
			t.Errorf("the removed node ended with %v", err)
		}
		delete(l.processes, gone)
		delete(l.endpoints, gone)
		if err := l.processes[leader].server.Remove(t.Context(), gone); err == nil ||
			!strings.Contains(err.Error(), "is not a node of this run") {
			t.Errorf("removed twice: %v", err)
		}
		if members := l.processes[leader].server.Members(); len(members) != 3 || members[2].ID != "d" {
			t.Errorf("the members are %v", members)
		}
		l.awaitAgreement(append(said, l.commitWords(5)...))
	})
}

// A node whose folder is lost, or put back to what it was, while another one is away elects nobody
// who lacks a committed word.
func TestForgetfulServers(t *testing.T) {
	for _, putBack := range []bool{false, true} {
		t.Run(fmt.Sprint("put back ", putBack), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newTestCluster(t, 3)
				defer l.close()
				said := l.commitWords(10)
				leader := l.awaitLeader("")
				others := slices.DeleteFunc([]string{"a", "b", "c"}, func(id string) bool { return id == leader })
				forgetful, away := others[0], others[1]
				l.kill(forgetful)
				backup := t.TempDir()
				if err := os.CopyFS(backup, os.DirFS(l.folder(forgetful))); err != nil {
					t.Fatal(err)
				}
				l.start(forgetful)
				l.awaitAgreement(said)
				l.kill(away)
				said = append(said, l.commitWords(10)...) // which the one that is away does not have
				l.kill(forgetful)
				if err := os.RemoveAll(l.folder(forgetful)); err != nil {
					t.Fatal(err)
				}
				if putBack {
					if err := os.CopyFS(l.folder(forgetful), os.DirFS(backup)); err != nil {
						t.Fatal(err)
					}
				}
				l.start(forgetful)
				time.Sleep(100 * time.Millisecond)
				l.kill(leader)
				l.start(away)
				time.Sleep(10 * time.Second)
				for id, p := range l.processes {
					if l.net.IsLeader(id) && !contains(p.list(), said) {
						t.Errorf("%s leads, and has only %q", id, p.list())
					}
				}
				l.start(leader)
				l.awaitAgreement(append(said, l.commitWords(3)...))
			})
		})
	}
}

// After a majority has lost its folders nobody leads, until one node is told to decide alone. The
// others then get a copy from it, and count again.
func TestRescue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3)
		defer l.close()
		said := l.commitWords(20)
		l.awaitAgreement(said)
		l.kill("a", "b", "c")
		for _, id := range []string{"b", "c"} {
			if err := os.RemoveAll(l.folder(id)); err != nil {
				t.Fatal(err)
			}
		}
		for _, id := range []string{"a", "b", "c"} {
			l.start(id)
		}
		time.Sleep(time.Minute)
		for id := range l.processes {
			if l.net.IsLeader(id) {
				t.Errorf("%s leads", id)
			}
		}
		l.close()

		if _, err := Rescue(l.dir, "a", testFormats, nil); err == nil || !strings.Contains(err.Error(), "did you mean "+l.folder("a")) {
			t.Errorf("a wrong folder: %v", err)
		}
		r, err := Rescue(l.folder("a"), "a", testFormats, []byte("rescued"))
		if err != nil || r.Lost != 0 || r.Last < 20 {
			t.Fatalf("%+v, %v", r, err)
		}
		for _, id := range []string{"b", "c"} {
			if err := os.RemoveAll(l.folder(id)); err != nil {
				t.Fatal(err)
			}
		}
		for _, id := range []string{"a", "b", "c"} {
			l.start(id)
		}
		said = append(said, "rescued")
		l.awaitAgreement(append(said, l.commitWords(3)...))
		l.waitUntil("three voters", func() bool {
			return l.processes["a"].server.Status().Votes && l.processes["b"].server.Status().Votes &&
				l.processes["c"].server.Status().Votes
		})
		l.kill("a")
		l.awaitAgreement(append(said, l.commitWords(3)...))
	})
}

// A node with a damaged log does not start, and says where and what to do. Done, it has everything
// again.
func TestDamagedLogIsCopiedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3)
		defer l.close()
		said := l.commitWords(30)
		l.awaitAgreement(said)
		l.kill("a")
		files, err := raftlog.ListFiles(filepath.Join(l.folder("a"), "raft"))
		if err != nil {
			t.Fatal(err)
		}
		b, err := os.ReadFile(files[0])
		if err != nil {
			t.Fatal(err)
		}
		b[len(b)/8] ^= 1
		if err := os.WriteFile(files[0], b, 0o600); err != nil {
			t.Fatal(err)
		}
		_, err = l.open("a")
		if !errors.Is(err, raftlog.ErrDamaged) || !strings.Contains(err.Error(), files[0]) || !strings.Contains(err.Error(), resyncHint) {
			t.Fatalf("it starts with a damaged log: %v", err)
		}
		if err := os.Rename(l.folder("a"), l.folder("damaged")); err != nil {
			t.Fatal(err)
		}
		l.start("a")
		l.awaitAgreement(append(said, l.commitWords(3)...))
	})
}

// A leader whose disk hangs gives way, and takes part again when the disk answers.
func TestHangingDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hangs atomic.Value
		hangs.Store("")
		l := newTestCluster(t, 0)
		l.members = []Member{{ID: "a", Raft: "a"}, {ID: "b", Raft: "b"}, {ID: "c", Raft: "c"}}
		l.tune = func(c *Config) {
			node := c.Node
			c.Disk = func() error {
				if hangs.CompareAndSwap(node, "") {
					time.Sleep(20 * time.Second)
				}
				return nil
			}
		}
		for _, m := range l.members {
			l.start(m.ID)
		}
		defer l.close()
		said := l.commitWords(5)
		leader := l.awaitLeader("")
		hangs.Store(leader)
		stuck := l.processes[leader].server.Propose(raft.Log{Data: []byte("stuck")})
		time.Sleep(2 * diskStallThreshold)
		if err := l.processes[leader].server.CheckDisk(); !errors.Is(err, ErrDiskStalled) {
			t.Errorf("a hanging disk: %v", err)
		}
		if err := stuck.Error(); err == nil {
			t.Error("it is committed, and nobody has it")
		}
		l.awaitLeader(leader)
		said = append(said, l.commitWords(5)...)
		time.Sleep(30 * time.Second)
		l.awaitAgreement(append(said, l.commitWords(5)...))
	})
}

// A node whose newest snapshot is damaged does not start, and says where and what to do.
func TestDamagedSnapshotIsCopiedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3)
		defer l.close()
		said := l.commitWords(50)
		l.awaitAgreement(said)
		if err := l.processes["a"].server.Snapshot(); err != nil {
			t.Fatal(err)
		}
		l.kill("a")
		files, err := filepath.Glob(filepath.Join(l.folder("a"), "snapshots", "*", "state.bin"))
		if err != nil || len(files) != 1 {
			t.Fatal(files, err)
		}
		b, err := os.ReadFile(files[0])
		if err != nil {
			t.Fatal(err)
		}
		b[len(b)/2] ^= 1
		if err := os.WriteFile(files[0], b, 0o600); err != nil {
			t.Fatal(err)
		}
		p, err := l.open("a")
		if err != nil {
			t.Fatal(err)
		}
		if err := <-p.ended; !errors.Is(err, raftlog.ErrDamaged) || !strings.Contains(err.Error(), filepath.Dir(files[0])) ||
			!strings.Contains(err.Error(), resyncHint) {
			t.Errorf("it ends with %v", err)
		}
		if err := os.Rename(l.folder("a"), l.folder("damaged")); err != nil {
			t.Fatal(err)
		}
		l.start("a")
		l.awaitAgreement(append(said, l.commitWords(3)...))
	})
}

// An entry counts as applied once the machine has taken it, not when it is on its way there.
func TestAppliedIsWhatTheMachineHas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3)
		defer l.close()
		l.awaitAgreement(l.commitWords(5))
		follower := "a"
		if l.awaitLeader("") == "a" {
			follower = "b"
		}
		p := l.processes[follower]
		l.waitUntil("up to date", func() bool { s := p.server.Status(); return s.Applied == s.Committed })
		p.busy <- struct{}{}
		before := p.server.Status().Applied
		said := l.commitWords(5)
		time.Sleep(time.Second)
		if s := p.server.Status(); s.Applied != before || s.Committed < before+5 {
			t.Errorf("%d entries of %d count as applied, want %d", s.Applied, s.Committed, before)
		}
		<-p.busy
		l.awaitAgreement(said)
		l.waitUntil("up to date", func() bool { s := p.server.Status(); return s.Applied == s.Committed })
	})
}
