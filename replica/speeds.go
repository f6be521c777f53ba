package replica

import (
	"math"

	"weir/fleet"
	"weir/ledger"
)

// Speeds sizes rounds by the clients' measured speeds, where these can change: on real machines, and
// with recorded ones. It follows from the log, so neither a new leader nor a restarted worker has to
// measure again.
type Speeds struct {
	Rule      fleet.StepRule // zero if the config fixes the steps of every client
	StepTimes []float64      // by client: nanoseconds per step in its newest decoded round; 0 is unknown
	Reference float64        // Rule.FindReference at the newest version; 0 before the first

	AreReal bool        // the rounds may have a fixed cost: a cluster with semantics.MeasuredRoundCosts
	Costs   []RoundCost // by client, if AreReal
}

func (s *Speeds) recordRound(client uint32, steps int, nanoseconds int64) {
	if s.Rule.Steps == 0 || steps <= 0 {
		return
	}
	s.StepTimes = append(s.StepTimes, make([]float64, max(0, int(client)+1-len(s.StepTimes)))...)
	s.StepTimes[client] = float64(max(1, nanoseconds)) / float64(steps)
	if s.AreReal {
		s.Costs = append(s.Costs, make([]RoundCost, len(s.StepTimes)-len(s.Costs))...)
		s.Costs[client].recordRound(steps, float64(max(1, nanoseconds)))
	}
}

// updateReference compares the present clients. One that has not reported yet counts as the slowest,
// since the first reports come from the fastest.
func (s *Speeds) updateReference(l *ledger.Ledger) {
	if s.Rule.Steps == 0 {
		return
	}
	var times []float64
	for id := range uint32(l.Clients()) {
		if !l.Standing(id).Present {
			continue
		}
		t := float64(math.MaxInt64)
		if s.isKnown(id) {
			t = s.StepTimes[id]
		}
		times = append(times, t)
	}
	if len(times) > 0 {
		s.Reference = s.Rule.FindReference(times)
	}
}

func (s *Speeds) isKnown(client uint32) bool {
	return int(client) < len(s.StepTimes) && s.StepTimes[client] > 0
}

// CountSteps returns the steps of a client's next round, or 0 if its speed has not been measured.
func (s *Speeds) CountSteps(client uint32) int {
	if !s.isKnown(client) || s.Reference == 0 {
		return 0
	}
	steps := s.Rule.CountSteps(s.Reference, s.StepTimes[client])
	if s.AreReal {
		steps = max(steps, min(s.Rule.Steps, s.Costs[client].countSteps(s.Reference*float64(s.Rule.Steps))))
	}
	return steps
}
