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
		l := newLab(t, 3)
		defer l.close()
		said := l.say(20)
		var all []time.Duration
		for range 5 {
			dead := l.leader("")
			l.part(dead)
			began := time.Now()
			l.leader(dead)
			all = append(all, time.Since(began))
			l.kill(dead)
			said = append(said, l.say(5)...)
			l.start(dead)
			l.agree(said) // or there is no majority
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
		l := newLab(t, 3)
		defer l.close()
		said := l.say(3)
		old := l.leader("")
		l.part(old)
		for i := range 300 {
			l.all[old].server.Propose(raft.Log{Data: fmt.Append(nil, "lost ", i)})
		}
		time.Sleep(100 * time.Millisecond) // for its disk
		next := l.leader(old)
		l.kill(old)
		said = append(said, l.say(150)...) // more than a file has
		if err := l.all[next].server.Snapshot(); err != nil {
			t.Fatal(err)
		}
		l.start(old)
		l.agree(said)
		l.agree(append(said, l.say(5)...))
	})
}

// A leader hands over before it ends, so that nobody has to miss it first.
func TestHandOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 3)
		defer l.close()
		l.say(1)
		old := l.leader("")
		began := time.Now()
		l.all[old].server.HandOver()
		l.leader(old)
		if took := time.Since(began); took > leastHeartbeat {
			t.Errorf("another node leads after %v", took)
		}
	})
}

// A new node is let in once an operator names it, gets what the log no longer has from a snapshot,
// and then counts for the majority. A removed one ends, and says why.
func TestJoinAndLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 3)
		defer l.close()
		said := l.say(50)
		leader := l.leader("")
		if err := l.all[leader].server.Snapshot(); err != nil {
			t.Fatal(err)
		}
		said = append(said, l.say(5)...)

		l.members = append(l.members, Member{ID: "d", Raft: "d"})
		l.start("d")
		time.Sleep(5 * time.Second)
		if list := l.all["d"].list(); len(list) > 0 {
			t.Errorf("it has %d words, and nobody let it in", len(list))
		}
		leader = l.leader("")
		if err := l.all[leader].server.Invite(t.Context(), "d"); err != nil {
			t.Fatal(err)
		}
		l.agree(said)
		l.until("a voter", func() bool { return l.all["d"].server.Status().Votes })

		leader = l.leader("")
		gone := "a"
		if leader == "a" {
			gone = "b"
		}
		if err := l.all[leader].server.Remove(t.Context(), gone); err != nil {
			t.Fatal(err)
		}
		if err := <-l.all[gone].ended; !errors.Is(err, ErrRemoved) {
			t.Errorf("the removed node ended with %v", err)
		}
		delete(l.all, gone)
		delete(l.ends, gone)
		if err := l.all[leader].server.Remove(t.Context(), gone); err == nil ||
			!strings.Contains(err.Error(), "is not a node of this run") {
			t.Errorf("removed twice: %v", err)
		}
		if members := l.all[leader].server.Members(); len(members) != 3 || members[2].ID != "d" {
			t.Errorf("the members are %v", members)
		}
		l.agree(append(said, l.say(5)...))
	})
}

// A node whose folder is lost, or put back to what it was, while another one is away elects nobody
// who lacks a committed word.
func TestForgetfulServers(t *testing.T) {
	for _, putBack := range []bool{false, true} {
		t.Run(fmt.Sprint("put back ", putBack), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLab(t, 3)
				defer l.close()
				said := l.say(10)
				leader := l.leader("")
				others := slices.DeleteFunc([]string{"a", "b", "c"}, func(id string) bool { return id == leader })
				forgetful, away := others[0], others[1]
				l.kill(forgetful)
				backup := t.TempDir()
				if err := os.CopyFS(backup, os.DirFS(l.folder(forgetful))); err != nil {
					t.Fatal(err)
				}
				l.start(forgetful)
				l.agree(said)
				l.kill(away)
				said = append(said, l.say(10)...) // which the one that is away does not have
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
				for id, p := range l.all {
					if l.net.Leads(id) && !contains(p.list(), said) {
						t.Errorf("%s leads, and has only %q", id, p.list())
					}
				}
				l.start(leader)
				l.agree(append(said, l.say(3)...))
			})
		})
	}
}

// After a majority has lost its folders nobody leads, until one node is told to decide alone. The
// others then get a copy from it, and count again.
func TestRescue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 3)
		defer l.close()
		said := l.say(20)
		l.agree(said)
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
		for id := range l.all {
			if l.net.Leads(id) {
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
		l.agree(append(said, l.say(3)...))
		l.until("three voters", func() bool {
			return l.all["a"].server.Status().Votes && l.all["b"].server.Status().Votes && l.all["c"].server.Status().Votes
		})
		l.kill("a")
		l.agree(append(said, l.say(3)...))
	})
}

// A node with a damaged log does not start, and says where and what to do. Done, it has everything
// again.
func TestDamagedLogIsCopiedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 3)
		defer l.close()
		said := l.say(30)
		l.agree(said)
		l.kill("a")
		files, err := raftlog.Files(filepath.Join(l.folder("a"), "raft"))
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
		if !errors.Is(err, raftlog.ErrDamaged) || !strings.Contains(err.Error(), files[0]) || !strings.Contains(err.Error(), copyAgain) {
			t.Fatalf("it starts with a damaged log: %v", err)
		}
		if err := os.Rename(l.folder("a"), l.folder("damaged")); err != nil {
			t.Fatal(err)
		}
		l.start("a")
		l.agree(append(said, l.say(3)...))
	})
}

// A leader whose disk hangs gives way, and takes part again when the disk answers.
func TestHangingDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hangs atomic.Value
		hangs.Store("")
		l := newLab(t, 0)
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
		said := l.say(5)
		leader := l.leader("")
		hangs.Store(leader)
		stuck := l.all[leader].server.Propose(raft.Log{Data: []byte("stuck")})
		time.Sleep(2 * unanswered)
		if err := l.all[leader].server.Hangs(); !errors.Is(err, ErrHangs) {
			t.Errorf("a hanging disk: %v", err)
		}
		if err := stuck.Error(); err == nil {
			t.Error("it is committed, and nobody has it")
		}
		l.leader(leader)
		said = append(said, l.say(5)...)
		time.Sleep(30 * time.Second)
		l.agree(append(said, l.say(5)...))
	})
}

// A node whose newest snapshot is damaged does not start, and says where and what to do.
func TestDamagedSnapshotIsCopiedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 3)
		defer l.close()
		said := l.say(50)
		l.agree(said)
		if err := l.all["a"].server.Snapshot(); err != nil {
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
			!strings.Contains(err.Error(), copyAgain) {
			t.Errorf("it ends with %v", err)
		}
		if err := os.Rename(l.folder("a"), l.folder("damaged")); err != nil {
			t.Fatal(err)
		}
		l.start("a")
		l.agree(append(said, l.say(3)...))
	})
}

// An entry counts as applied once the machine has taken it, not when it is on its way there.
func TestAppliedIsWhatTheMachineHas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 3)
		defer l.close()
		l.agree(l.say(5))
		follower := "a"
		if l.leader("") == "a" {
			follower = "b"
		}
		p := l.all[follower]
		l.until("up to date", func() bool { s := p.server.Status(); return s.Applied == s.Committed })
		p.busy <- struct{}{}
		before := p.server.Status().Applied
		said := l.say(5)
		time.Sleep(time.Second)
		if s := p.server.Status(); s.Applied != before || s.Committed < before+5 {
			t.Errorf("%d entries of %d count as applied, want %d", s.Applied, s.Committed, before)
		}
		<-p.busy
		l.agree(said)
		l.until("up to date", func() bool { s := p.server.Status(); return s.Applied == s.Committed })
	})
}
