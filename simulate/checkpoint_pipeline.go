package simulate

import (
	"cmp"
	"fmt"
	"slices"

	"weir/client"
	"weir/ledger"
	"weir/vec"
)

// savedPipeline is the stored state of a pipelined client. Unfinished rounds are recomputed.
type savedPipeline[T vec.Float] struct {
	Begun, Settled, Awaited uint64
	Assigned, AssignedBase  uint64 // the newest assignment, which paced clients wait for
	Assignments             client.Assignments
	Busy                    []savedFlight[T] // at most one element
	Out                     []savedFlight[T]
	Unseen                  []savedProgress[T]
	Held, Before, Fetching  uint64              // 1 + the version's number; 0 for none
	Next                    []ledger.Assignment // at most one element
	Downloaded              int
	Free, Network, Link     int64
}

func (s savedPipeline[T]) withEncodedUpdates() savedPipeline[T] {
	s.Out = slices.Clone(s.Out)
	for i := range s.Out {
		s.Out[i] = s.Out[i].withEncodedUpdate()
	}
	return s
}

type savedProgress[T vec.Float] struct {
	Seq       uint64
	Delta     []T
	Committed uint64
}

func (r *pipelinedRounds[T]) save(c *checkpoint[T]) {
	keep := func(v *ledger.Version[T]) uint64 {
		if v == nil {
			return 0
		}
		c.bases[v.Number] = v.X
		return v.Number + 1
	}
	for i, p := range r.pipelines {
		s := savedPipeline[T]{
			Begun: p.Newest(), Settled: p.Over, Assigned: p.Seq, AssignedBase: p.Base, Assignments: p.Assignments,
			Held: keep(p.currentVersion), Before: keep(p.previousVersion), Fetching: keep(p.downloadingVersion),
			Downloaded: p.downloadedBytes, Free: p.idleSince, Network: p.blockedUntil, Link: p.uplinkFreeTime,
		}
		c.addActiveMemory(uint32(i), p.Memory)
		if p.Awaited {
			s.Awaited = p.Seq
		}
		if p.activeRound != nil {
			s.Busy = append(s.Busy, c.saveFlight(p.activeRound, false))
		}
		for _, f := range p.outbox {
			s.Out = append(s.Out, c.saveFlight(f, true))
		}
		for _, w := range p.Recent {
			s.Unseen = append(s.Unseen, savedProgress[T]{w.Seq, w.Delta, w.Version})
		}
		if p.nextAssignment != nil {
			s.Next = append(s.Next, *p.nextAssignment)
		}
		c.pipelines = append(c.pipelines, s)
	}
}

// restore restores the state of all pipelined clients.
func (r *pipelinedRounds[T]) restore(c *checkpoint[T], from baseVersions[T]) error {
	if len(c.pipelines) != len(r.pipelines) {
		return fmt.Errorf("reading the checkpoint: it has %d pipelined clients, but the run has %d", len(c.pipelines), len(r.pipelines))
	}
	hold := func(number uint64) *ledger.Version[T] {
		if number == 0 {
			return nil
		}
		return r.replica.Model.Hold(from.get(number - 1))
	}
	for i, s := range c.pipelines {
		p := r.pipelines[i]
		*p = pipeline[T]{
			Client:         r.newClient(uint32(i)),
			currentVersion: hold(s.Held), previousVersion: hold(s.Before), downloadingVersion: hold(s.Fetching),
			downloadedBytes: s.Downloaded, idleSince: s.Free, blockedUntil: s.Network, uplinkFreeTime: s.Link,
		}
		for _, saved := range s.Out {
			f, err := r.restoreFlight(saved, from)
			if err != nil {
				return err
			}
			p.outbox = append(p.outbox, f)
		}
		p.restoreClient(s)
		for _, a := range s.Next {
			p.nextAssignment = &a
		}
		for _, saved := range s.Busy {
			f, err := r.restoreFlight(saved, from)
			if err != nil {
				return err
			}
			f.rawUpdate = make([]T, r.replica.Problem.Dim)
			p.activeRound, p.Working = f, f.seq
			if r.replica.Problem.Dim > 0 {
				r.pool.submit(f)
			}
		}
	}
	return nil
}

// restoreClient restores the embedded client.Client. Pending updates that are not in outbox are
// already in the open aggregation window.
func (p *pipeline[T]) restoreClient(s savedPipeline[T]) {
	p.Over, p.Seq, p.Awaited = s.Settled, cmp.Or(s.Awaited, s.Settled), s.Awaited > 0
	p.Assignments = s.Assignments
	if p.Paced {
		p.Seq, p.Base = s.Assigned, s.AssignedBase
	}
	for seq := s.Settled + 1; seq+uint64(len(s.Busy)) <= s.Begun; seq++ {
		u := &client.Update{Seq: seq}
		for _, f := range p.outbox {
			if f.seq == seq && !f.updateRecalled {
				u = f.pendingUpdate(f.update.Seal())
			}
		}
		p.Made(u)
	}
	for _, w := range s.Unseen {
		p.Recent = append(p.Recent, client.Work[T]{Seq: w.Seq, Delta: w.Delta, Version: w.Committed})
	}
}
