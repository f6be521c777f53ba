package coordinator

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"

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

// returnedUpdates holds every update that the trainer has returned. A repeated round may have another base.
type returnedUpdates struct {
	mu      sync.Mutex
	byRound map[roundID][]float32
}

func (r *returnedUpdates) add(id roundID, delta []float32) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.byRound[id] = slices.Clone(delta)
}

// checkAccounts checks that every round has one outcome, and that a committed one has its true staleness.
func (s *swarmLab) checkAccounts(r *record.Loaded) error {
	// The round in which a script had nothing left to train has no row.
	if s.plan.Extends && strings.Contains(s.plan.Sets[0], "script_rounds") {
		return nil
	}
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
	s.outcomes = append(s.outcomes, "values checked")
	want, magnitude := make([]float64, w.Dim-2), 1.
	for _, u := range r.Updates {
		delta := s.returned.byRound[roundID{u.Client, u.Seq, u.Base}]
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

// checkBestIsComplete checks that all clients have evaluated the best model.
func (s *swarmLab) checkBestIsComplete(summary *record.Summary, files map[string]string) error {
	best := summary.BestModel
	if best == nil || s.cfg.Evaluate.By != "clients" || s.cfg.Clients.Maximum > 0 || s.hasRetired {
		return nil
	}
	if rows := strings.Count(files["clients.csv"], "\n"+strconv.FormatUint(best.Version, 10)+","); rows != s.cfg.Clients.Count {
		return fmt.Errorf("values: only %d clients have evaluated the best model, version %d", rows, best.Version)
	}
	return nil
}
