package coordinator

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"weir/config"
	"weir/replica"
)

// newTestState returns the accessor of a state that has its problem, as components take it.
func newTestState(t *testing.T, cfg config.Config) func() *replica.State[float32] {
	t.Helper()
	s := newOpenedState(t, cfg)
	return func() *replica.State[float32] { return s }
}

// A snapshot is requested once the log is long enough. A node that spills also waits for a commit.
func TestSnapshotScheduleWaitsForTheLogAndTheMoment(t *testing.T) {
	for _, spills := range []bool{false, true} {
		cfg := loadConfig(t, fuzzedRun)
		s := &snapshotSchedule[float32]{cfg: &Config{Run: cfg}, stateLocked: newTestState(t, cfg), requests: make(chan struct{}, 1)}
		if s.recordEntryLocked(snapshotThresholdBytes, s.readProgressLocked(), spills); s.isRequested {
			t.Errorf("spills %v: a snapshot is requested before the threshold is passed", spills)
		}
		if s.recordEntryLocked(1, s.readProgressLocked(), spills); s.isRequested == spills {
			t.Errorf("spills %v: requested is %v without a commit", spills, s.isRequested)
		}
		before := s.readProgressLocked()
		s.versionsSinceSnapshot++
		if s.recordEntryLocked(1, before, spills); !s.isRequested || len(s.requests) != 1 {
			t.Errorf("spills %v: no snapshot is requested after a commit", spills)
		}
		if s.recordSnapshotLocked(); s.isRequested || s.isDueLocked() {
			t.Errorf("spills %v: another snapshot is due at once", spills)
		}
	}
}

// Snapshots of a dense run write at most a quarter of what its log writes, and mostly a sixteenth.
func TestSnapshotThresholdOfLargeModels(t *testing.T) {
	for modelMiB, wantMiB := range map[int64]int64{1: 128, 32: 512, 100: 1024, 4000: 16000} {
		if got := findSnapshotThreshold(modelMiB<<20) >> 20; got != wantMiB {
			t.Errorf("a model of %d MiB has a snapshot every %d MiB, want %d", modelMiB, got, wantMiB)
		}
	}
}

// A costly log gets a snapshot however short it is, but only a long one is compacted.
func TestSnapshotScheduleFollowsTheMeasuredTime(t *testing.T) {
	cfg := loadConfig(t, fuzzedRun)
	state := newTestState(t, cfg)
	synctest.Test(t, func(t *testing.T) {
		s := &snapshotSchedule[float32]{cfg: &Config{Run: cfg}, mu: new(sync.Mutex), stateLocked: state, requests: make(chan struct{}, 1)}
		taken := ""
		take := func(kind string) func() error {
			return func() error {
				time.Sleep(time.Second)
				s.mu.Lock()
				defer s.mu.Unlock()
				s.recordSnapshotLocked()
				taken = kind
				return nil
			}
		}
		go s.runLoop(t.Context(), take("compacts"), take("keeps"))
		for _, c := range []struct {
			seconds, bytes int
			want           string
		}{
			{1, 1, ""},
			{2, snapshotThresholdBytes / 2, "keeps"},
			{9, 1, ""},
			{2, 1, "keeps"},
			{0, snapshotThresholdBytes / 2, "compacts"},
			{0, 1, ""},
		} {
			s.mu.Lock()
			taken = ""
			s.applyTime += time.Duration(c.seconds) * time.Second
			s.recordEntryLocked(c.bytes, s.readProgressLocked(), false)
			s.mu.Unlock()
			time.Sleep(time.Minute)
			if synctest.Wait(); taken != c.want {
				t.Errorf("%+v: the snapshot is %q", c, taken)
			}
		}
	})
}
