package coordinator

import (
	"context"

	"weir/aggregate"
	"weir/client"
	"weir/ledger"
	"weir/replica"
)

// With clients.durations, the configured durations determine the run time, as in the simulator. An
// update counts as arriving when its round has lasted the configured duration, regardless of when
// its messages arrive. The leader proposes arrivals and ticks in that order and with those
// timestamps. It waits for the next update in this order even if later updates are complete, and
// does not advance time until every working client has its base model, and with a pipeline
// that of its next round. A cluster therefore makes the same decisions as the simulator.

// proposeInOrder proposes arrivals and ticks in virtual-time order until the next event is not yet
// available.
func (l *leader[T]) proposeInOrder(ctx context.Context) error {
	for ctx.Err() == nil {
		l.notifyWorkers()
		u, tick, now := l.takeNextEvent()
		switch {
		case u != nil:
			if err := l.proposeUpdateAndWait(ctx, u, now); err != nil {
				return err
			}
		case tick:
			if err := l.proposer.proposeAndWait(replica.Command{Kind: ledger.Tick, Time: now}); err != nil {
				return err
			}
		default:
			return nil
		}
	}
	return nil
}

// proposeUpdateAndWait proposes an update with the given timestamp, and waits until it is applied.
func (l *leader[T]) proposeUpdateAndWait(ctx context.Context, u *update, now int64) error {
	defer l.bufferQuota.release(u)
	if err := l.proposeEarlyFrames(ctx, u, ctx.Err); err != nil {
		return err
	}
	all := u.logEntries(now)
	last := len(all) - 1
	if err := l.proposer.add(ctx, all[:last]...); err != nil {
		return err
	}
	return l.proposer.proposeAndWait(all[last])
}

// takeNextEvent returns the next event and its timestamp: an update, a tick, or neither if the
// leader must wait. When a worker leaves or returns, the log's time advances by the leader's clock.
// Events that were due earlier then get that later timestamp, because a log with decreasing
// timestamps cannot be replayed.
func (l *leader[T]) takeNextEvent() (u *update, tick bool, now int64) {
	l.n.mu.Lock()
	defer l.n.mu.Unlock()
	s := l.processEventsLocked()
	if !s.Ledger.Started() || s.Ledger.Stopped() != "" || s.Journal.Awaits() || s.Waits() {
		return nil, false, 0
	}
	at, first := int64(aggregate.Never), uint32(0)
	isPaced := client.IsPaced(s.Ledger.Rules(), l.n.cfg.Run.Aggregate.Policy, l.n.cfg.Run.Local.Pipeline, true)
	for i := range uint32(len(s.Clients)) {
		k := s.Ledger.Standing(i)
		if !k.Awaited {
			continue
		}
		newestRound, arrives := k.Seq, s.Clients[i].Assigned+s.Fleet.Compute(i, k.Seq)
		if isPaced {
			if u := l.earlyUpdates[clientRound{i, k.Seq}]; u == nil || u.report.Void == 0 { // a failing client may start no further round
				newestRound++
			}
			if k.Seq > 1 { // the round began when the client's last update reached the ledger
				arrives = max(s.Clients[i].Assigned, s.Clients[i].Arrived+s.Fleet.Compute(i, k.Seq))
			}
		}
		if l.sessions.lastDownloadRoundByClient[i] < newestRound {
			return nil, false, 0
		}
		if arrives < at {
			at, first = arrives, i
		}
	}
	due := s.Ledger.Due()
	switch {
	case at == aggregate.Never && !s.Ledger.CanAdvanceByTime(): // without clients, empty windows would never end
		return nil, false, 0
	case due < at:
		return nil, true, max(due, s.Time)
	}
	awaited := clientRound{first, s.Ledger.Standing(first).Seq}
	if u = l.earlyUpdates[awaited]; u == nil {
		return nil, false, 0
	}
	delete(l.earlyUpdates, awaited)
	return u, false, max(at, s.Time)
}
