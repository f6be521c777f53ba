package coordinator

import (
	"context"

	"weir/aggregate"
	"weir/ledger"
	"weir/replica"
)

// In a run with clients.durations the configured durations determine the run's time, as in the
// simulator. An update arrives when its round has lasted its configured duration, no matter when
// its messages arrive. The leader proposes arrivals and ticks in that order and with those times.
// It waits for the next update in this order even if others are complete, and lets no time pass
// before every working client holds its base. So a cluster decides what the simulator decides.

// ordered reports whether the run has fixed durations.
func (n *node[T]) ordered() bool { return len(n.cfg.Run.Clients.Durations) > 0 }

// proposeInOrder proposes the next events as far as they are known.
func (l *lead[T]) proposeInOrder(ctx context.Context) error {
	for ctx.Err() == nil {
		l.inform()
		u, tick, now := l.next()
		switch {
		case u != nil:
			all := u.entries(now)
			last := len(all) - 1
			for _, e := range all[:last] {
				if err := l.proposals.add(ctx, e); err != nil {
					return err
				}
			}
			if err := l.proposals.commit(all[last]); err != nil {
				return err
			}
		case tick:
			if err := l.proposals.commit(replica.Command{Kind: ledger.Tick, Time: now}); err != nil {
				return err
			}
		default:
			return nil
		}
	}
	return nil
}

// next is the next event and its time: an arrival, a tick, or neither while something is missing.
// A worker that leaves or returns moves the log's time ahead by the leader's clock. Events that were
// due earlier then get that time, since a log whose time falls does not replay.
func (l *lead[T]) next() (u *update, tick bool, now int64) {
	s := l.look()
	defer l.n.mu.Unlock()
	if !s.Ledger.Started() || s.Ledger.Stopped() != "" || s.Journal.Awaits() || s.Waits() {
		return nil, false, 0
	}
	at, first := int64(aggregate.Never), uint32(0)
	for i := range uint32(len(s.Clients)) {
		k := s.Ledger.Standing(i)
		if !k.Awaited {
			continue
		}
		if l.held[i] < k.Seq {
			return nil, false, 0
		}
		if arrives := s.Clients[i].Assigned + s.Fleet.Compute(i, k.Seq); arrives < at {
			at, first = arrives, i
		}
	}
	due := s.Ledger.Due()
	switch {
	case at == aggregate.Never && due == aggregate.Never:
		return nil, false, 0
	case due < at:
		return nil, true, max(due, s.Time)
	}
	awaited := clientRound{first, s.Ledger.Standing(first).Seq}
	if u = l.ahead[awaited]; u == nil {
		return nil, false, 0
	}
	delete(l.ahead, awaited)
	l.room.free(u)
	return u, false, max(at, s.Time)
}
