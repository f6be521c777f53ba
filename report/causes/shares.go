package causes

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"weir/fleet"
	"weir/record"
)

// Shares breaks down a run's critical path by phase and client, as fractions of the run's time.
type Shares struct {
	Seconds float64       `json:"seconds"` // duration of the analysed part of the run
	Phases  PhaseTimes    `json:"phases"`
	Clients []ClientShare `json:"clients"`           // the 100 clients with the largest shares, largest first
	Classes []ClassShare  `json:"classes,omitempty"` // grouped by measured speed; empty with fewer than four clients
	Culprit Bottleneck    `json:"culprit"`
	// Rounds divides the time of all committed rounds, on the critical path or not.
	Rounds PhaseTimes `json:"-"`
}

// ClientShare is one client's share of the critical path.
type ClientShare struct {
	Client int        `json:"client"`
	Share  float64    `json:"share"` // fraction of the time spent waiting for its download, compute and upload
	Phases PhaseTimes `json:"phases"`
}

// ClassShare is the share of the critical path that belongs to one speed class of clients.
type ClassShare struct {
	Name    string  `json:"name"`
	Clients int     `json:"clients"`
	Share   float64 `json:"share"`
}

// Bottleneck is the run's bottleneck: the phase that it waited for longest. Client is set if a
// single straggler dominates that phase.
type Bottleneck struct {
	Phase  string  `json:"phase"`
	Share  float64 `json:"share"`
	Client *int    `json:"client,omitempty"`
	Slower float64 `json:"slower,omitzero"` // the client's mean time in the phase, divided by the median client's
}

const maxReportedClients = 100

// clientStats accumulates the phase durations of a client's committed rounds, in seconds.
type clientStats struct {
	id                      int
	numRounds, numSteps     float64
	totalTimes              PhaseTimes
	criticalPathTimes       PhaseTimes // the part of totalTimes that is on the critical path
	criticalTimesPerVersion PhaseTimes // criticalPathTimes, with each round divided by the versions committed during it
}

func (k *clientStats) meanDuration(p Phase) float64 { return k.totalTimes[p] / k.numRounds }

// Shares adds up the phases of the critical path. It returns nil if the path is empty.
func (r *Analysis) Shares() *Shares {
	clients, s := r.collectClientStats(), &Shares{}
	r.WalkCriticalPath(func(u *record.UpdateRow, weight float64) {
		t := r.phaseDurations(u)
		s.Phases.Add(t, weight)
		clients[u.Client].criticalPathTimes.Add(t, weight)
		clients[u.Client].criticalTimesPerVersion.Add(t, weight/float64(u.Version-u.Base))
	})
	if s.Seconds = s.Phases.Sum(); s.Seconds == 0 {
		return nil
	}
	s.Phases = s.Phases.dividedBy(s.Seconds)
	sortedClients := slices.SortedFunc(maps.Values(clients), func(a, b *clientStats) int { return a.id - b.id })
	s.Classes = speedClassShares(sortedClients, s.Seconds, r.hasStepsBySpeed)
	s.Culprit = findBottleneck(s.Phases, sortedClients, s.Seconds)
	for _, k := range sortedClients {
		s.Rounds.Add(k.totalTimes, 1)
		if t := k.criticalPathTimes.dividedBy(s.Seconds); t.ClientTime() > 0 {
			s.Clients = append(s.Clients, ClientShare{k.id, t.ClientTime(), t})
		}
	}
	s.Rounds = s.Rounds.dividedBy(cmp.Or(s.Rounds.ClientTime(), 1))
	slices.SortStableFunc(s.Clients, func(a, b ClientShare) int { return cmp.Compare(b.Share, a.Share) })
	s.Clients = s.Clients[:min(len(s.Clients), maxReportedClients)]
	return s
}

func (t PhaseTimes) dividedBy(whole float64) PhaseTimes {
	for p := range t {
		t[p] /= whole
	}
	return t
}

// collectClientStats returns the statistics of all clients with a committed update, by client ID.
func (r *Analysis) collectClientStats() map[int]*clientStats {
	all := map[int]*clientStats{}
	for _, rounds := range r.updatesByVersion {
		for _, u := range rounds {
			k := all[u.Client]
			if k == nil {
				k = &clientStats{id: u.Client}
				all[u.Client] = k
			}
			k.numRounds, k.numSteps = k.numRounds+1, k.numSteps+float64(u.Steps)
			k.totalTimes.Add(r.phaseDurations(u), 1)
		}
	}
	return all
}

// findBottleneck finds the longest phase and its straggler, if any. A client is a straggler if the
// run waited for it much longer than for the average client, and it is at least 1.5 times as slow
// in the phase as the median client. Waiting is discounted while other versions are being
// committed.
func findBottleneck(all PhaseTimes, clients []*clientStats, seconds float64) Bottleneck {
	longest := Queue
	for p := range numPhases {
		if all[p] > all[longest] {
			longest = p
		}
	}
	c := Bottleneck{Phase: longest.String(), Share: all[longest]}
	if longest != Download && longest != Compute && longest != Upload {
		return c
	}
	slowest := slices.MaxFunc(clients, func(a, b *clientStats) int {
		return cmp.Compare(a.criticalTimesPerVersion[longest], b.criticalTimesPerVersion[longest])
	})
	means := make([]float64, len(clients))
	for i, k := range clients {
		means[i] = k.meanDuration(longest)
	}
	slices.Sort(means)
	median := means[(len(means)-1)/2]
	if slowest.criticalTimesPerVersion[longest]/seconds >= max(0.2, 1.5/float64(len(means))) &&
		slowest.meanDuration(longest) >= 1.5*median {
		c.Client, c.Share = &slowest.id, slowest.criticalPathTimes[longest]/seconds
		if median > 0 {
			c.Slower = slowest.meanDuration(longest) / median
		}
	}
	return c
}

// speedClassShares groups the clients by their measured speed.
func speedClassShares(clients []*clientStats, seconds float64, hasStepsBySpeed bool) (all []ClassShare) {
	if len(clients) < 4 {
		return nil
	}
	compute, cycles := make([]int64, len(clients)), make([]int64, len(clients))
	for i, k := range clients {
		compute[i], cycles[i] = microseconds(k.meanDuration(Compute)), microseconds(k.totalTimes.ClientTime()/k.numRounds)
		if hasStepsBySpeed { // all rounds take about equally long
			compute[i] = microseconds(k.totalTimes[Compute] / max(1, k.numSteps))
			cycles[i] = compute[i]
		}
	}
	names, members := fleet.Classes(compute, cycles)
	for i, name := range names {
		c := ClassShare{Name: name, Clients: len(members[i])}
		for _, m := range members[i] {
			c.Share += clients[m].criticalPathTimes.ClientTime() / seconds
		}
		all = append(all, c)
	}
	return all
}

// microseconds rounds seconds to microseconds, so that float error cannot split equal durations.
func microseconds(seconds float64) int64 { return int64(math.Round(seconds * 1e6)) }
