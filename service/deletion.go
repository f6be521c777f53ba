package service

import (
	"errors"
	"slices"
)

// A deleted run stays in the state as a tombstone, and CmdDelete does not increment the revision.
// The later commands of a stored log depend on both.

// ErrRunNotFinished is returned for an attempt to delete a run that is queued or active.
var ErrRunNotFinished = errors.New("the run has not finished; stop it first with weir stop")

// markDeleted turns a finished run into a tombstone. Each server then removes the run's files.
func (st *State) markDeleted(number uint64) error {
	i := slices.IndexFunc(st.Runs, func(r Run) bool { return r.Number == number })
	switch {
	case i < 0:
		return ErrUnknownRun
	case !st.Runs[i].State.IsFinished():
		return ErrRunNotFinished
	}
	st.Runs[i] = Run{Number: number, State: st.Runs[i].State, Bundle: st.Runs[i].Bundle, Deleted: true}
	return nil
}

// deleteExpiredRun proposes to delete the oldest run that finished before the retention period.
func (p *planner) deleteExpiredRun() {
	if p.Retention == 0 || p.Now-p.Since < offlineTimeoutMillis {
		return // a new leader first waits for the servers' reports
	}
	isExpired := func(r Run) bool { return r.State.IsFinished() && !r.Deleted && p.Now-r.Ended > p.Retention }
	if r, found := findFirst(p.Runs, isExpired); found {
		p.propose(Command{Kind: CmdDelete, Run: Run{Number: r.Number}})
	}
}
