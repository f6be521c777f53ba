package alarms

import (
	"fmt"
	"time"

	"weir/client"
	"weir/coordinator/web"
	"weir/ledger"
	"weir/protocol"
	"weir/report/chart"
)

const (
	leastTime   = 10 * time.Millisecond // shorter durations count as this long: they depend on chance
	passedOver  = 20                    // turns of everybody else, on average, that a free client may miss
	mostAlarms  = 10                    // shown
	renewWithin = 30 * 24 * time.Hour   // of a certificate's expiry
)

// paces is what the leader remembers of a client: 224 bytes.
type paces struct {
	rounds
	work, link pace
	turn       uint64 // Board.turns when it last had or did not want one
	lost       int8   // scored as in pace: updates that came too late
}

func (a *Board) client(id uint32) *paces {
	w := a.clients[id]
	if w == nil {
		w = &paces{turn: a.turns}
		a.clients[id] = w
	}
	return w
}

// slower describes a slow subject. A value of its pace counts unit times.
func slower(p *pace, unit float64) string {
	now, before := float64(p.now), p.before()
	return fmt.Sprintf("%.1fx longer since round %d (%s, was %s)", now/before, p.since, chart.Time(now*unit), chart.Time(before*unit))
}

// Measured takes the durations of a round whose update has arrived: of the work, and of the
// transfers.
func (a *Board) Measured(client uint32, worker string, seq uint64, r *protocol.Report, transfers time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	w, steps := a.client(client), float64(max(1, r.Steps)) // rounds need not have equally many
	a.steps = int(steps)
	work := max(time.Duration(r.Computed), leastTime).Seconds() / steps
	if w.work.add(seq, work) {
		a.set(subject{web.SlowClient, client}, w.work.slow, "client %d takes %s: see the machine of %s%s", client,
			slower(&w.work, steps), worker, a.advice.waitLess())
	}
	if w.link.add(seq, max(transfers, leastTime).Seconds()) {
		a.set(subject{web.SlowLink, client}, w.link.slow, "client %d's transfers take %s: see the link and the machine of %s%s",
			client, slower(&w.link, 1), worker, a.advice.sendLess())
	}
}

// Decided takes a decision on a client's round: whether its update came too late to count.
func (a *Board) Decided(client uint32, seq uint64, why ledger.Reason) {
	a.mu.Lock()
	defer a.mu.Unlock()
	w := a.client(client)
	was := w.lost
	if why == ledger.TooOld || why == ledger.RoundOver {
		w.lost = min(w.lost+1, slowScore)
	} else {
		w.lost = max(w.lost-2, 0)
	}
	if w.lost == was || w.lost > 0 && w.lost < slowScore {
		return
	}
	a.set(subject{web.LateClient, client}, w.lost > 0, "client %d's updates come too late to count since round %d%s%s",
		client, seq-slowScore+1, a.advice.hearLate(), a.advice.spareSlow())
}

// Failed takes a decided round: whether the program that trains failed in it, and why. The alarm
// ends with the client's next sound round.
func (a *Board) Failed(id uint32, seq uint64, why string, sound bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if why != "" || sound {
		a.set(subject{web.Failing, id}, why != "",
			"client %d failed in round %d: %s; after %d such rounds in a row the run goes on without it", id, seq, why, client.MostFailed)
	}
}

// Assigned takes a client's turn. It also looks at another client, all in their order, so that none
// is passed over unnoticed.
func (a *Board) Assigned(client uint32, l *ledger.Ledger) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.turns++
	a.client(client).turn = a.turns
	a.set(subject{web.IdleClient, client}, false, "")
	a.next = (a.next + 1) % uint32(l.Clients())
	at, w := l.Standing(a.next), a.client(a.next)
	if !at.Present || at.Awaited || at.Waiting {
		w.turn = a.turns
	}
	if missed := (a.turns - w.turn) / uint64(l.Clients()); missed >= passedOver {
		a.set(subject{web.IdleClient, a.next}, true,
			"client %d is free and was not selected while the others had %d turns each%s",
			a.next, missed, a.advice.selectAll())
	}
}

// Oversized names a client whose updates are too large, on its worker; or ends that without a
// worker.
func (a *Board) Oversized(client uint32, worker string, count int, out bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	about := subject{web.LargeUpdates, client}
	if worker == "" || out {
		a.set(about, false, "")
	}
	if worker == "" {
		return
	}
	what := "see its data and its trainer"
	if out {
		what = "the run goes on without it until " + worker + " is started again"
	}
	a.set(about, true, "client %d on %s: %d updates were refused as too large (aggregate.max_norm): %s", client, worker, count, what)
}
