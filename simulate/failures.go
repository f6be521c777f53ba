package simulate

import (
	"errors"
	"fmt"
	"slices"

	"weir/client"
	"weir/ledger"
)

// notANumber is the fault of a round whose loss or update is not finite.
const notANumber = "its loss or its update was not a number"

// pending is the flight's update as the client keeps it until its outcome is known.
func (f *flight[T]) pending(frames []byte) *client.Update {
	u := &client.Update{Seq: f.seq, Frames: frames}
	if f.fault != "" {
		u.Report.Void = f.seq
	}
	return u
}

// judge notes how a round has ended. It returns an error if no client gets anywhere.
func (r *run[T]) judge(f *flight[T], d *ledger.Decision) error {
	if r.stuck(d) {
		return fmt.Errorf("the last %d updates were refused as too large, and no other is on its way; "+
			"if they are sound, raise aggregate.max_norm (0 is no bound)", r.refusals.count)
	}
	r.failures.Note(f.client, f.fault != "")
	switch {
	case f.fault == "":
		return nil
	case r.opt.Warn != nil && f.fault != notANumber && r.failures.Total == 1:
		r.opt.Warn(fmt.Errorf("client %d failed in round %d: %w", f.client, f.seq, f.err))
	}
	if !r.failures.Hopeless(len(r.flights)) {
		return nil
	}
	return r.failed(f)
}

// refusals counts the updates that were too large since the last one that was admitted.
type refusals struct {
	count int
	since int64 // the time of the first
}

// mostRefusals for each client at work end a run. One wrong update may make the next dozen too
// large, since it returns with them.
const mostRefusals = 100

// stuck notes a decision, and reports whether the norm bound refuses all that comes. A run that is
// to end with a version would go on for ever.
func (r *run[T]) stuck(d *ledger.Decision) bool {
	if d.Verdict == ledger.Admitted {
		r.refusals.count = 0
	}
	if d.Reason != ledger.TooLarge {
		return false
	}
	if r.refusals.count++; r.refusals.count == 1 {
		r.refusals.since = r.now
	}
	return r.refusals.count%(mostRefusals*r.config.InFlight()) == 0 &&
		!slices.ContainsFunc(r.flights, func(f *flight[T]) bool { return f != nil && f.assigned < r.refusals.since })
}

// failed is the error of a run that a client's round ends.
func (r *run[T]) failed(f *flight[T]) error {
	if f.fault == notANumber {
		return r.diverged(r.replica.Ledger.Version(), int(f.client), "")
	}
	return fmt.Errorf("client %d, round %d: %w", f.client, f.seq, f.err)
}

// setAside takes a client out of the run that has failed too often.
func (r *run[T]) setAside(id uint32) error {
	if !r.failures.Aside(id) || !r.replica.Ledger.Standing(id).Present {
		return nil
	}
	if r.flights[id] != nil {
		r.cancel(id)
	}
	return r.tell(ledger.Command{Kind: ledger.Leave, Time: r.now, Client: id})
}

// deserted is the error of a run in which nobody is at work, and nothing is due.
func (r *run[T]) deserted() error {
	if len(r.failures.Row) == 0 {
		return errors.New("nobody is at work and nothing is due")
	}
	return errors.New("every client has failed, and was set aside")
}
