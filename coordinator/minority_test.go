package coordinator

import (
	"testing"
	"testing/synctest"
	"time"

	"weir/coordinator/raftlog"
	"weir/internal/suite"
	"weir/replica"
)

// A leader that is parted from the others commits nothing any more, while they continue with the
// workers on their side. When the network is whole again it takes over what they did: entry by
// entry, or by a snapshot where the log does not go back so far; its record has all rows in either
// case.
func TestMinorityNeverCommits_Long(t *testing.T) {
	suite.Long(t)
	for name, bySnapshot := range map[string]bool{"by entries": false, "by a snapshot": true} {
		t.Run(name, func(t *testing.T) {
			cfg := lossyConfig(t)
			synctest.Test(t, func(t *testing.T) {
				l := newLab(t, cfg, 3)
				l.tune = func(c *Config) {
					c.snapshotAfterBytes, c.trailingEntries = 1<<30, 1<<20
					if bySnapshot {
						c.snapshotAfterBytes, c.trailingEntries, c.segmentBytes = 2_000, 2, 4<<10
					}
				}
				b := newUpdateAudit(l)
				l.begin(hosted)
				time.Sleep(10 * time.Second)
				for _, id := range l.ids { // one of them leads
					l.partition(id, "worker-a")
					time.Sleep(time.Second) // what was on its way is there by now, or never will be
					alone := l.recorded(id)
					time.Sleep(5 * time.Second)
					if got := l.recorded(id); got != alone {
						t.Errorf("%s had %d entries when it was parted from the others, and made %d of them", id, alone, got)
					}
					l.heal()
					time.Sleep(3 * time.Second)
				}
				l.end()
				s, all := b.replayed()
				b.checkConservation(all, hosted)
				b.checkRecordsEqual(s)
				if got := l.gaps() > 0; got != bySnapshot {
					t.Errorf("entries are missing in a node's log: %v, want %v", got, bySnapshot)
				}
			})
		})
	}
}

// recorded is the newest entry in a node's recorded log.
func (l *lab) recorded(id string) (newest uint64) {
	l.t.Helper()
	for _, e := range l.entries(id) {
		newest = e
	}
	return newest
}

// entries are the entries in a node's recorded log.
func (l *lab) entries(id string) (all []uint64) {
	l.t.Helper()
	files, err := raftlog.ListFiles(l.dir + "/" + id + "/ledger")
	if err != nil {
		l.t.Fatal(err)
	}
	for _, file := range files {
		_, err := raftlog.Read(file, raftlog.Formats{Newest: replica.NewestLogFormat}, func(r raftlog.Record) error {
			all = append(all, r.Index)
			return nil
		})
		if err != nil {
			l.t.Fatal(err)
		}
	}
	return all
}

// gaps is how often entries are missing in the nodes' recorded logs, which came in a snapshot.
func (l *lab) gaps() (n int) {
	for _, id := range l.ids {
		last := uint64(0)
		for _, e := range l.entries(id) {
			if e != last+1 {
				n++
			}
			last = e
		}
	}
	return n
}
