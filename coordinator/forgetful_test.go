package coordinator

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/suite"
)

// leader is the node that leads.
func (l *lab) leader() string {
	l.t.Helper()
	for range 1000 {
		for _, id := range l.ids {
			if l.nodes[id] != nil && l.side[id] == 0 && l.ends.IsLeader(id) {
				return id
			}
		}
		time.Sleep(10 * time.Millisecond)
	}
	l.t.Fatal("nobody leads")
	return ""
}

// restoreFolder replaces a process's folder with an earlier copy. Without a copy, the folder is lost.
func (l *lab) restoreFolder(id, copied string) {
	l.t.Helper()
	dir := filepath.Join(l.dir, id)
	if err := os.RemoveAll(dir); err != nil {
		l.t.Fatal(err)
	}
	if copied == "" {
		return
	}
	if err := os.CopyFS(dir, os.DirFS(copied)); err != nil {
		l.t.Fatal(err)
	}
}

// A node's folder is lost, or put back to what it was some seconds ago, while another node is away;
// that one comes back, and the leader dies: before, meanwhile or later. Nothing that anybody was
// told is committed may be missing.
func TestForgetfulNodes_Long(t *testing.T) {
	suite.Long(t)
	cases := []struct {
		putBack bool
		when    string // the leader dies
	}{
		{false, "before"},
		{true, "meanwhile"},
		{true, "with all others"},
		{false, "meanwhile"},
		{false, "later"},
		{false, "with all others"},
		{true, "later"},
		// Put back, and the leader dead before: nobody who is there knows what was lost. See
		// TestLostFolders.
	}
	seeds := suite.Repeats(1, 10)
	if seeds == 1 {
		cases = cases[:3]
	}
	cfg := lossyConfig(t, "stop.time=35s")
	for _, c := range cases {
		for seed := range seeds {
			t.Run(fmt.Sprintf("put back %v, leader dies %s, %d", c.putBack, c.when, seed), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					l := newLab(t, cfg, 3)
					l.tune = func(c *Config) { c.snapshotAfterBytes, c.trailingEntries, c.segmentBytes = 20_000, 16, 8<<10 }
					b := newUpdateAudit(l)
					l.begin(hosted)
					l.forget(rand.New(rand.NewPCG(uint64(seed), 2)), c.putBack, c.when)
					l.end()
					s, all := b.replayed()
					b.checkConservation(all, hosted)
					b.checkRecordsEqual(s)
				})
			})
		}
	}
}

func (l *lab) forget(random *rand.Rand, copied bool, when string) {
	while := func(most time.Duration) { time.Sleep(time.Duration(random.Int64N(int64(most)))) }
	time.Sleep(3 * time.Second)
	leader := l.leader()
	var others []string
	for _, id := range l.ids {
		if id != leader {
			others = append(others, id)
		}
	}
	random.Shuffle(2, func(i, j int) { others[i], others[j] = others[j], others[i] })
	forgetful, away := others[0], others[1]
	backup := ""
	if copied {
		l.kill(forgetful)
		backup = filepath.Join(l.dir, "backup")
		if err := os.CopyFS(backup, os.DirFS(filepath.Join(l.dir, forgetful))); err != nil {
			l.t.Fatal(err)
		}
		l.startNode(forgetful)
		time.Sleep(time.Second)
	}
	l.kill(away)
	while(5 * time.Second)
	if when == "before" || when == "with all others" {
		l.kill(leader)
	}
	l.kill(forgetful)
	l.restoreFolder(forgetful, backup)
	if when == "with all others" {
		for _, i := range random.Perm(3) {
			while(100 * time.Millisecond)
			l.startNode(l.ids[i])
		}
		return
	}
	l.startNode(forgetful)
	if when == "meanwhile" {
		while(500 * time.Millisecond)
		l.kill(leader)
	}
	l.startNode(away)
	if when == "later" {
		while(3 * time.Second)
		l.kill(leader)
	}
	while(5 * time.Second)
	l.startNode(leader)
}
