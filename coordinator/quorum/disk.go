package quorum

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"weir/coordinator/raftlog"
)

// diskStore is raft's log store and stable store on disk. It measures the latency of writes.
type diskStore struct {
	*raftlog.Log
	*raftlog.Votes
	snapshots     raft.SnapshotStore
	raft          atomic.Pointer[raft.Raft] // nil until raft has started
	beforeWrite   func() error              // for tests: runs before each write, and an error fails the write; may be nil
	onError       func(error)               // is called when the log cannot be written
	log           *zap.Logger
	writeLatency  latencyTracker
	timedOutWrite *abandonedWrite // a write for which the leader has stopped waiting, or nil
	// snapshotEntry stands in for the last entry of a snapshot from the leader, if the log
	// contradicted that snapshot. The entries before it are hidden, since they may be of a lost term.
	snapshotEntry atomic.Pointer[raft.Log]

	mu         sync.Mutex
	voteSynced chan struct{} // closed when the next vote is on disk
}

// abandonedWrite is a write that timed out and was reported to raft as failed.
type abandonedWrite struct {
	firstIndex uint64     // index of the write's first entry
	result     chan error // receives the result when the write finishes
}

// reconcileAndOpenVotes reconciles the log with the newest snapshot, and opens the stable store.
func (d *diskStore) reconcileAndOpenVotes(folder string) (*raftlog.Votes, error) {
	snapshot, err := d.newestSnapshot()
	if err != nil {
		return nil, err
	}
	first, _ := d.FirstIndex() //nolint:errcheck // never fails
	last, _ := d.LastIndex()   //nolint:errcheck // never fails
	if first > snapshot.Index+1 {
		return nil, fmt.Errorf("%w: %s: entries %d to %d are missing", raftlog.ErrDamaged, folder, snapshot.Index+1, first-1)
	}
	d.exposeSnapshotLastEntry(snapshot)
	// The node may have crashed after installing a snapshot, before deleting the older log.
	if last < snapshot.Index || last == snapshot.Index && d.snapshotEntry.Load() != nil {
		if err := d.DeletePrefix(last); err != nil {
			return nil, err
		}
		return raftlog.OpenVotes(folder, false, snapshot.Term)
	}
	var newest raft.Log
	if last > 0 {
		if err := d.GetLog(last, &newest); err != nil {
			return nil, err
		}
	}
	return raftlog.OpenVotes(folder, last == 0, newest.Term)
}

// newestSnapshot returns the metadata of the newest snapshot, or zero if there is none.
func (d *diskStore) newestSnapshot() (raft.SnapshotMeta, error) {
	all, err := d.snapshots.List()
	if err != nil || len(all) == 0 {
		return raft.SnapshotMeta{}, err
	}
	return *all[0], nil
}

// exposeSnapshotLastEntry sets snapshotEntry if the log contradicts the snapshot.
// A partitioned leader has entries that no other node has, and they may extend past
// the snapshot that it receives from the next leader. Raft (1.8) then looks up the snapshot's last
// entry in the log, finds another entry or none, rejects the following entries, and receives the
// snapshot again forever. Given the snapshot's own last entry, raft replaces the conflicting
// entries as usual.
func (d *diskStore) exposeSnapshotLastEntry(snapshot raft.SnapshotMeta) {
	var last, next raft.Log
	if d.Log.GetLog(snapshot.Index, &last) == nil && last.Term != snapshot.Term ||
		d.Log.GetLog(snapshot.Index+1, &next) == nil && next.Term < snapshot.Term {
		d.snapshotEntry.Store(&raft.Log{Index: snapshot.Index, Term: snapshot.Term, Type: raft.LogNoop})
	}
}

// GetLog reads an entry.
func (d *diskStore) GetLog(index uint64, into *raft.Log) error {
	if last := d.snapshotEntry.Load(); last != nil && index <= last.Index {
		if index < last.Index {
			return raft.ErrLogNotFound
		}
		*into = *last
		return nil
	}
	return d.Log.GetLog(index, into)
}

// IsMonotonic tells raft that the log has no gaps.
func (d *diskStore) IsMonotonic() bool { return true }

// StoreLog stores one entry.
func (d *diskStore) StoreLog(l *raft.Log) error { return d.StoreLogs([]*raft.Log{l}) }

// StoreLogs stores entries together with the current commit index.
func (d *diskStore) StoreLogs(logs []*raft.Log) error {
	d.refreshCommitIndex()
	err := d.rollBackAbandonedWrite()
	if err == nil {
		err = d.storeWithTimeout(logs)
	}
	if err != nil && !errors.Is(err, ErrDiskStalled) {
		d.onError(err)
	}
	return err
}

// refreshCommitIndex copies raft's commit index to the log store.
func (d *diskStore) refreshCommitIndex() {
	if r := d.raft.Load(); r != nil {
		d.SetCommitIndex(r.CommitIndex())
	}
}

// ErrDiskStalled makes a leader with a stalled disk step down. The write itself cannot be
// cancelled.
var ErrDiskStalled = errors.New("the disk is not responding")

// diskStallThreshold is how long a write must be pending for the disk to count as stalled.
const diskStallThreshold = 2 * time.Second

// checkStalled returns an error while the disk is stalled.
func (s storage) checkStalled() error {
	if s.disk == nil || s.disk.writeLatency.oldestPendingAge() < diskStallThreshold {
		return nil
	}
	return fmt.Errorf("%w: a write has been waiting for %v", ErrDiskStalled, s.disk.writeLatency.oldestPendingAge().Round(time.Second))
}

// A leader's write times out after minWriteTimeout or writeTimeoutLatencyMultiplier times the p99
// write latency, whichever is longer, since no other node can lead meanwhile. A follower has no
// timeout: raft would resend the failed entries, and finally a snapshot.
const (
	minWriteTimeout               = 5 * time.Second
	writeTimeoutLatencyMultiplier = 20
)

func (d *diskStore) storeWithTimeout(logs []*raft.Log) error {
	write := func() error {
		return d.timedWrite(func() error { return d.Log.StoreLogs(logs) })
	}
	if r := d.raft.Load(); r == nil || r.State() != raft.Leader {
		return write()
	}
	result := make(chan error, 1)
	go func() { result <- write() }()
	began, limit := time.Now(), time.NewTimer(minWriteTimeout)
	defer limit.Stop()
	for left := minWriteTimeout; left > 0; {
		select {
		case err := <-result:
			return err
		case <-limit.C:
		}
		left = writeTimeoutLatencyMultiplier*d.writeLatency.quantile(.99) - time.Since(began)
		limit.Reset(left)
	}
	d.timedOutWrite = &abandonedWrite{logs[0].Index, result}
	d.log.Error("the disk is not responding; stepping down as leader", zap.Duration("waited", d.writeLatency.oldestPendingAge()))
	return ErrDiskStalled
}

// rollBackAbandonedWrite waits for an abandoned write to finish and removes its entries, since
// another leader may have replaced them.
func (d *diskStore) rollBackAbandonedWrite() error {
	if d.timedOutWrite == nil {
		return nil
	}
	err := <-d.timedOutWrite.result
	if err == nil {
		d.log.Info("the disk is responding again")
		err = d.DeleteSuffix(d.timedOutWrite.firstIndex)
	}
	d.timedOutWrite = nil
	return err
}

// timedWrite performs a write and records its latency.
func (d *diskStore) timedWrite(do func() error) error {
	return d.writeLatency.measure(func() error {
		if d.beforeWrite != nil {
			if err := d.beforeWrite(); err != nil {
				return err
			}
		}
		return do()
	})
}

// Set stores a vote.
func (d *diskStore) Set(key, value []byte) error {
	err := d.timedWrite(func() error { return d.Votes.Set(key, value) })
	if err == nil {
		d.mu.Lock()
		close(d.voteSynced)
		d.voteSynced = make(chan struct{})
		d.mu.Unlock()
	}
	return err
}

// awaitVoteSynced waits until this node's vote in a term is on disk, and reports whether it is. If
// a candidate requested votes earlier, the others would vote and then wait too long for a leader.
func (d *diskStore) awaitVoteSynced(term uint64, timeout time.Duration) bool {
	deadline := time.After(timeout)
	for {
		d.mu.Lock()
		next := d.voteSynced
		d.mu.Unlock()
		if votedTerm, err := d.GetUint64(lastVoteTermKey); err != nil || votedTerm >= term {
			return err == nil
		}
		select {
		case <-next:
		case <-deadline:
			return false
		}
	}
}

// latencyProbeWriteCount is the number of writes at startup that measure the disk for the first
// election.
const latencyProbeWriteCount = 5

func (d *diskStore) probeLatency() error {
	for range latencyProbeWriteCount {
		if err := d.Set([]byte("probe"), nil); err != nil {
			return err
		}
	}
	return nil
}

// DeleteRange deletes either old entries that the newest snapshot covers, or the entries from first
// on that another leader has replaced. After installing a snapshot, raft asks to delete the whole
// log; entries after the snapshot are kept, since other nodes may rely on them.
func (d *diskStore) DeleteRange(first, last uint64) error {
	snapshot, err := d.newestSnapshot()
	if err == nil && first <= snapshot.Index {
		d.exposeSnapshotLastEntry(snapshot)
		return d.DeletePrefix(min(last, snapshot.Index))
	}
	if err == nil {
		d.refreshCommitIndex()
		err = d.rollBackAbandonedWrite()
	}
	if err == nil {
		err = d.DeleteSuffix(first)
	}
	// Only whole files are deleted, so the hidden entries can go only now that their file ends with them.
	if hidden := d.snapshotEntry.Load(); err == nil && hidden != nil {
		err = d.DeletePrefix(hidden.Index)
	}
	if err != nil {
		d.onError(err)
	}
	return err
}

// Close closes the files.
func (d *diskStore) Close() error {
	var err error
	if d.Log != nil {
		err = d.Log.Close()
	}
	if d.Votes != nil {
		err = errors.Join(err, d.Votes.Close())
	}
	return err
}
