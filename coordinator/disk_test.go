package coordinator

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"weir/coordinator/raftlog"
	"weir/replica"
)

// A node whose disk is full says so and ends, whether it leads or not; the others continue, and once
// there is room again it comes back and ends with what they have.
func TestFullDiskEndsOneNode(t *testing.T) {
	cfg := lossyConfig(t)
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, 3)
		var mu sync.Mutex
		full := ""
		l.tune = func(c *Config) {
			name := c.Node
			c.diskWriteHook = func() error {
				mu.Lock()
				defer mu.Unlock()
				if full == name {
					return syscall.ENOSPC
				}
				return nil
			}
		}
		fill := func(name string) {
			mu.Lock()
			full = name
			mu.Unlock()
		}
		b := newUpdateAudit(l)
		l.begin(hosted)
		for _, id := range l.ids { // one of them leads
			time.Sleep(3 * time.Second)
			before := l.newest(id)
			fill(id)
			err := <-l.nodes[id].done
			if !errors.Is(err, syscall.ENOSPC) || !strings.Contains(err.Error(), "node "+id+": its log cannot be written") {
				t.Errorf("%s ended with %v", id, err)
			}
			delete(l.rafts, id)
			time.Sleep(5 * time.Second)
			if after := l.newest(id); after <= before {
				t.Errorf("nothing was committed while the disk of %s was full: %d entries, then %d", id, before, after)
			}
			fill("")
			l.startNode(id)
		}
		l.end()
		s, all := b.replayed()
		b.checkConservation(all, hosted)
		b.checkRecordsEqual(s)
	})
}

// newest is the newest entry in the recorded log of any node but one.
func (l *lab) newest(but string) (newest uint64) {
	for _, id := range l.ids {
		if id != but {
			newest = max(newest, l.recorded(id))
		}
	}
	return newest
}

// An entry that raft or the run cannot digest ends a node with a message that names it, never with
// a panic.
func TestPoisonousEntries(t *testing.T) {
	cfg := lossyConfig(t)
	for says, poison := range map[string]raft.Log{
		"internal error while applying a log entry":     {Type: raft.LogConfiguration, Data: []byte("?")},
		"entry 5 of its log: malformed log":             {Type: raft.LogCommand, Data: []byte("poison")},
		"entry 5 of its log: ledger: malformed command": {Type: raft.LogCommand, Data: []byte{2, 0, 0, 0, byte(replica.CommandEntry), 99}},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t, cfg, 1)
			l.startNode("node-1")
			time.Sleep(2 * time.Second)
			l.nodes["node-1"].stop(context.Canceled)
			if err := <-l.nodes["node-1"].done; err != nil {
				t.Fatal(err)
			}
			formats := raftlog.Formats{Newest: replica.NewestLogFormat}
			log, err := raftlog.OpenLog(filepath.Join(l.dir, "node-1", "raft"), formats, 1<<20, nil)
			if err != nil {
				t.Fatal(err)
			}
			last, _ := log.LastIndex()
			entry := poison
			entry.Index, entry.Term = last+1, 1
			if err := errors.Join(log.StoreLogs([]*raft.Log{&entry}), log.Close()); err != nil {
				t.Fatal(err)
			}
			l.startNode("node-1")
			if err := <-l.nodes["node-1"].done; err == nil || !strings.Contains(err.Error(), says) {
				t.Errorf("the node ended with %v, want %q", err, says)
			}
			l.all.Wait()
		})
	}
}
