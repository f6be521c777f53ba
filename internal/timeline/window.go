package timeline

import "math"

// quorumShare is the share of a round's steps whose arrival shows that the round's time is up. It is low enough for the other
// machines to reach it without the fastest, unless that has nearly all of the speed.
const quorumShare = 1.0 / 3

// maxGraceNanos keeps a program's absurd times within the range of a deadline.
const maxGraceNanos = 1e15

// PlanWindow returns when a round with the given steps goes on without its late machines: graceNanos after its updates have
// quorumSteps. Both are 0 while no machine is measured. The machines have taken some of their steps early, before the round began.
//
// A late machine has nothing to do until the next version, and so loses up to a round. A wait costs all n machines. So the round
// waits for 1/n of its time beyond the last planned arrival, and for one step and one exchange, by which machines differ anyway.
func (p *Planner) PlanWindow(clients []uint32, steps, early []int) (quorumSteps uint64, graceNanos int64) {
	var total, latest, slack float64
	earliest := math.Inf(1)
	for i, id := range clients {
		var c Client // a new client takes one step, and may be done at once
		if int(id) < len(p.Clients) {
			c = p.Clients[id]
		}
		arrival := float64(float64(steps[i]-early[i])*c.Step) + c.findOverhead()
		total, earliest, latest = total+float64(steps[i]), min(earliest, arrival), max(latest, arrival)
		slack = max(slack, c.Step+c.findOverhead())
	}
	if latest == 0 {
		return 0, 0
	}
	grace := latest - earliest + latest/float64(len(clients)) + slack
	return uint64(math.Ceil(total * quorumShare)), int64(min(grace, maxGraceNanos))
}
