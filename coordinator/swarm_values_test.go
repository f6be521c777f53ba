package coordinator

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"weir/aggregate"
	"weir/compress"
	"weir/outer"
	"weir/record"
)

// The oracle for values compares the record with what the trainer has returned. It does not use the ledger.

type roundID struct {
	client    int
	seq, base uint64
}

// trainerCall is a round that the trainer has returned. A repeated round has several calls.
type trainerCall struct {
	roundID
	process *trainerProcess
	samples int // the size of the client's data
	delta   []float32
	endedAt time.Time
}

type returnedUpdates struct {
	mu    sync.Mutex
	calls []trainerCall
}

// addCall records a call, and first replaces its update by a mark if isMarked is set.
func (r *returnedUpdates) addCall(c trainerCall, isMarked bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := 0; isMarked && i < len(c.delta)-2; i++ {
		if c.delta[i] = 0; i/markWidth == len(r.calls) {
			c.delta[i] = 1
		}
	}
	c.delta, c.endedAt = slices.Clone(c.delta), time.Now()
	r.calls = append(r.calls, c)
}

func (r *returnedUpdates) hasRoundSince(client int, since time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(r.calls, func(c trainerCall) bool { return c.client == client && c.endedAt.After(since) })
}

// findDelta returns the update of a round's last call, or nil.
func (r *returnedUpdates) findDelta(id roundID) []float32 {
	for _, c := range slices.Backward(r.calls) {
		if c.roundID == id {
			return c.delta
		}
	}
	return nil
}

// checkAccounts checks that every round has one outcome, and that a committed one has its true staleness.
func (s *swarmLab) checkAccounts(r *record.Loaded) error {
	outcomes, newest := map[roundID]int{}, map[int]uint64{}
	for _, u := range r.Updates {
		outcomes[roundID{client: u.Client, seq: u.Seq}]++
		newest[u.Client] = max(newest[u.Client], u.Seq)
		if u.Version > 0 && uint64(u.Staleness) != u.Version-1-u.Base {
			return fmt.Errorf("accounts: %+v has the wrong staleness", u)
		}
	}
	for _, lost := range r.Summary.LostRounds {
		outcomes[roundID{client: lost.Client, seq: lost.Seq}]++
	}
	for client, last := range newest {
		for seq := uint64(1); seq <= last; seq++ {
			if n := outcomes[roundID{client: client, seq: seq}]; n != 1 {
				return fmt.Errorf("accounts: round %d of client %d has %d outcomes", seq, client, n)
			}
		}
	}
	return nil
}

// checkValues checks the model of a run whose server only adds weighted updates.
func (s *swarmLab) checkValues(r *record.Loaded) error {
	c := &s.cfg
	w, isWards := c.Problem.Config.(wards)
	_, hasMemory := c.Aggregate.Memory.(aggregate.MeanMemory)
	isExact := c.Compress.Lossless() && c.Compress.Feedback == compress.None{} && c.Compress.Versions().Lossless() &&
		!c.Compress.Down.Format.RoundsVersions()
	isSum := c.Outer.Optimiser == outer.Default && !c.Outer.Schedule.Changes() && !hasMemory && !c.Combines() && !c.Aggregate.Secure
	if !isWards || !isExact || !isSum || c.Local.ShortenSlowRounds || r.Summary.Versions == 0 || r.Summary.StoppedBy == "diverged" {
		return nil
	}
	if slices.ContainsFunc(r.Updates, func(u record.UpdateRow) bool { return u.Reason == "too large" }) {
		return nil // that client then sends only a part of its rounds: compress.Memory.Refused
	}
	s.outcomes = append(s.outcomes, "values checked")
	want, magnitude := make([]float64, w.Dim-2), 1.
	for _, u := range r.Updates {
		delta := s.returned.findDelta(roundID{u.Client, u.Seq, u.Base})
		if u.Version > 0 && delta == nil {
			return fmt.Errorf("values: the trainer has never returned %+v", u)
		}
		for i := 0; u.Version > 0 && i < len(want); i++ {
			want[i] -= u.Weight * float64(delta[i])
			magnitude = max(magnitude, math.Abs(want[i]))
		}
	}
	for i, got := range r.Summary.Theta[:len(want)] {
		if math.Abs(got-want[i]) > 1e-4*magnitude {
			return fmt.Errorf("values: parameter %d is %v, but the recorded rounds sum to %v", i, got, want[i])
		}
	}
	return nil
}

// checkBestIsComplete checks that all clients have evaluated the best model. The exceptions need a warning: a run without any
// complete evaluation of a trained model, and one whose clients measure alike, which those with marks never do.
func (s *swarmLab) checkBestIsComplete(summary *record.Summary, files map[string]string) error {
	best := summary.BestModel
	if best == nil || s.cfg.Evaluate.By != "clients" || s.cfg.Clients.Maximum > 0 || s.hasRetired {
		return nil
	}
	countRows := func(version uint64) int {
		return strings.Count(files["clients.csv"], "\n"+strconv.FormatUint(version, 10)+",")
	}
	hasComplete, warnings := false, strings.Join(summary.Warnings, "\n")
	for version := range summary.Versions {
		hasComplete = hasComplete || countRows(version+1) == s.cfg.Clients.Count
	}
	isProvisional := !hasComplete && strings.Contains(warnings, "the best model is that of the other sites' data")
	isShared := best.Metric != markMetric && hasComplete
	rows := countRows(best.Version)
	isScripts := s.cfg.Problem.IsPrepared() && rows > 0 // they all validate on the same data, so one is enough
	if rows != s.cfg.Clients.Count && !isProvisional && !isShared && !isScripts {
		return fmt.Errorf("values: only %d clients have evaluated the best model, version %d", rows, best.Version)
	}
	return nil
}
