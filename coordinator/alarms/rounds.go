package alarms

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"weir/coordinator/web"
	"weir/report/chart"
)

// A client whose round never ends sends nothing, so no message can tell that something is wrong.
// The leader therefore looks at all open rounds again and again, a part of them with every beat.

// rounds is what a leader remembers of a client's rounds, each from its assignment until its update
// has come.
type rounds struct {
	seq     uint64        // the newest one
	since   time.Duration // when it was assigned, on the clock of leases
	count   uint32        // that ended
	usual   float32       // seconds that a round takes, on average
	longest float32       // seconds; long rounds are forgotten over time
}

// A round is overdue after so many times the client's longest one, but not before the least time.
// While fewer than fewRounds are known, or only those of others, it may take longer.
const (
	overdue      = 5
	leastOverdue = 10 * time.Second
	fewRounds    = 3
	overdueFirst = 10
	leastFirst   = 30 * time.Second
)

func (r *rounds) end(after time.Duration) {
	took := float32(after.Seconds())
	if r.count++; r.count == 1 {
		r.usual = took
	}
	r.usual += (took - r.usual) / 8
	r.longest = max(took, r.longest-(r.longest-r.usual)/32)
}

// limit is how long the client's present round may take; 0 if there is nothing to compare it with.
// Last is the client's last round as the log knows it, others the longest round of anybody.
func (r *rounds) limit(last, others time.Duration) time.Duration {
	like := max(time.Duration(float64(r.longest)*1e9), last)
	switch {
	case r.count >= fewRounds:
		return max(leastOverdue, overdue*like)
	case like > 0:
		return max(leastFirst, overdueFirst*like)
	case others > 0:
		return max(leastFirst, overdueFirst*others)
	}
	return 0
}

// Opened notes that a client has been given a round.
func (a *Board) Opened(id uint32, seq uint64, now time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if r := &a.client(id).rounds; r.seq != seq {
		r.seq, r.since = seq, now
	}
}

// Arrived notes that a client's round is over.
func (a *Board) Arrived(id uint32, seq uint64, now time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	r := &a.client(id).rounds
	if r.seq != seq { // it began under an earlier leader
		return
	}
	r.end(now - r.since)
	a.longest = max(a.longest, now-r.since)
}

// Moved notes that a version was made.
func (a *Board) Moved(now time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.versioned = now
}

// Holdups names the clients for which the run stands still.
func (a *Board) Holdups() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	var names []string
	for _, id := range slices.Sorted(maps.Keys(a.awaited)) {
		names = append(names, a.awaited[id])
	}
	return names
}

// OpenRound is a round whose update has not come.
type OpenRound struct {
	Client  uint32
	Worker  string
	Works   bool          // the client has its model
	Last    time.Duration // of the client's last round, as the log knows it; 0 if unknown
	Waiting int           // updates that have come for the next version
}

// Punctual ends the alarm about a client's open round.
func (a *Board) Punctual(id uint32) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.set(subject{web.HungClient, id}, false, "")
	delete(a.awaited, id)
}

// Lasts raises an alarm if a round is open for much longer than usual. Its text is kept up to date.
func (a *Board) Lasts(o OpenRound, now time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	r, about := &a.client(o.Client).rounds, subject{web.HungClient, o.Client}
	limit, open := r.limit(o.Last, a.longest), now-r.since
	if limit == 0 || open < limit {
		a.set(about, false, "")
		delete(a.awaited, o.Client)
		return
	}
	who := fmt.Sprintf("client %d on %s", o.Client, o.Worker)
	text := who + " has been at work for " + open.Round(time.Second).String()
	next := "see the machine of " + o.Worker
	switch {
	case !o.Works:
		text = who + " has waited for the model for " + open.Round(time.Second).String()
		next = "see the link of " + o.Worker
	case a.cfg.Uses("problem.timeout"):
		next = "if its trainer hangs, end that process, and the round begins anew; problem.timeout does so by itself"
	}
	switch {
	case r.count > 0:
		text += ", usually " + chart.Time(float64(r.usual))
	case o.Last > 0:
		text += ", its last round took " + chart.Time(o.Last.Seconds())
	default:
		text += " in its first round, and the others' rounds take up to " + chart.Time(a.longest.Seconds())
	}
	delete(a.awaited, o.Client)
	if o.Waiting > 0 && now-a.versioned >= limit { // the run stands still
		text += fmt.Sprintf("; %d others wait for it", o.Waiting)
		a.awaited[o.Client] = who
	}
	a.set(about, true, "%s: %s", text, next)
	a.raised[about] = plain(text + ": " + next)
}
