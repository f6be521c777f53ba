package coordinator

import (
	"math"
	"strings"
	"time"

	"weir/coordinator/web"
	"weir/problem"
	"weir/replica"
)

// statusView is an immutable view of the run's state, published after each raft entry. Status
// requests read it without node.mu, whose holder may be blocked on the disk.
type statusView struct {
	run                 web.Status           // only the fields that come from the replicated state
	node                web.NodeStatus       // only the fields that come from the replicated state
	metrics             problem.Metrics      // results of the newest evaluation
	genesis             *replica.Genesis     // nil until the run has an id
	problem             *problem.Description // nil until a worker has described the problem
	problemDigest       string
	started             bool
	lastCommandRunNanos int64     // timestamp of the newest command, in nanoseconds of run time
	updatedAt           time.Time // local time that corresponds to that timestamp
	fatalErr            error     // why this node can no longer apply the log; nil if it can
}

// runTime returns the current run time, which is frozen before the start and after the stop.
func (s *statusView) runTime() int64 {
	if !s.started || s.run.Stopped != "" {
		return s.lastCommandRunNanos
	}
	return s.lastCommandRunNanos + int64(time.Since(s.updatedAt))
}

// matchesProblem reports whether a worker's problem digest matches the run's, or either is unknown.
// It compares prefixes, because a run that started without a data digest has a shorter problem
// digest.
func (s *statusView) matchesProblem(digest string) bool {
	return digest == "" || s.problem == nil || strings.HasPrefix(digest, s.problemDigest)
}

// publishStatusLocked publishes a new statusView of the current state.
func (n *node[T]) publishStatusLocked() {
	l, j, digest := n.state.Ledger, n.state.Journal, n.digester.checker.newestLocal()
	s := &statusView{
		metrics: j.Latest, genesis: n.state.Genesis, problem: n.state.Problem, problemDigest: n.problemDigest, started: l.Started(),
		lastCommandRunNanos: n.state.Time, updatedAt: n.stateUpdatedAt, fatalErr: n.fatalErr,
	}
	s.run = web.Status{
		Version: l.Version(), Stopped: l.Stopped(), Model: n.state.Received(), Window: l.Gathered(), Updates: n.state.Counts(),
		Steps:   l.SpentSteps(),
		BytesUp: j.BytesUp, BytesDown: j.BytesDown, TrainLoss: math.NaN(), Staleness: math.NaN(),
	}
	spending := n.state.Spending()
	s.run.StepBudget, s.run.Samples, s.run.LearningRate = spending.Budget, spending.Samples, spending.LearningRate
	s.run.Gain, s.run.Outlook = spending.Gain, spending.Outlook
	if j.Evaluated > 0 {
		s.run.EvaluatedVersion = new(j.Evaluated - 1)
	}
	if row := j.Newest(); row != nil && row.Version > 0 {
		s.run.TrainLoss, s.run.Staleness = row.TrainLoss, row.StalenessMean
	}
	if p := n.state.Problem; p != nil {
		s.run.Data, s.run.Partition, s.run.Choices = n.cfg.Run.DescribeData(p), p.Partition, p.Choices
		s.run.Parameters = p.Dim
	}
	s.node = web.NodeStatus{
		Version: l.Version(), Digest: digest.Digest, DigestAt: digest.Version, LogBytes: n.snapshots.bytesSinceSnapshot,
		Finished: n.state.Finished,
	}
	if j.HidesSizes { // the log grows by the sizes of the updates
		s.node.LogBytes = 0
	}
	n.statusView.Store(s)
	n.status.details.renewCopyLocked()
}
