package coordinator

import (
	"math"
	"slices"
	"strings"
	"time"

	"weir/coordinator/web"
	"weir/problem"
	"weir/replica"
)

// shown is the run as this node has applied it. With every entry of raft's a new one is published.
// So who asks for the status does not wait for the lock, whose holder may wait for a disk.
type shown struct {
	run     web.Status           // what the state alone tells
	node    web.NodeStatus       // the same
	metrics problem.Metrics      // of the newest evaluation
	genesis *replica.Genesis     // nil before the run has its id
	problem *problem.Description // nil before the run has its problem
	digests []string             // the problem's
	started bool
	time    int64     // of the run, at its newest command
	at      time.Time // when that was, on this node's clock
	broken  error     // why this node cannot follow the log; nil if it can
}

// now is the run's time, which stands still before the run and after it.
func (s *shown) now() int64 {
	if !s.started || s.run.Stopped != "" {
		return s.time
	}
	return s.time + int64(time.Since(s.at))
}

// solves reports whether the digest of a worker's problem is that of the run's, or either is
// unknown. A run that began without a digest of its data has a prefix.
func (s *shown) solves(digest string) bool {
	return digest == "" || s.problem == nil ||
		slices.ContainsFunc(s.digests, func(own string) bool { return strings.HasPrefix(digest, own) })
}

// show publishes what has been applied. The caller holds the lock.
func (n *node[T]) show() {
	l, j, digest := n.state.Ledger, n.state.Journal, n.checks.newest()
	s := &shown{
		metrics: j.Latest, genesis: n.state.Genesis, problem: n.state.Problem, digests: n.digests, started: l.Started(),
		time: n.state.Time, at: n.at, broken: n.broken,
	}
	s.run = web.Status{
		Version: l.Version(), Stopped: l.Stopped(), Model: n.state.Received(), Window: l.Gathered(), Updates: n.state.Counts(),
		BytesUp: j.BytesUp, BytesDown: j.BytesDown, TrainLoss: math.NaN(), Staleness: math.NaN(),
	}
	if row := j.Newest(); row != nil && row.Version > 0 {
		s.run.TrainLoss, s.run.Staleness = row.TrainLoss, row.StalenessMean
	}
	if p := n.state.Problem; p != nil {
		s.run.Data = p.Source()
	}
	s.node = web.NodeStatus{
		Version: l.Version(), Digest: digest.Digest, DigestAt: digest.Version, LogBytes: n.logged,
		Finished: n.state.Finished,
	}
	n.shown.Store(s)
}
