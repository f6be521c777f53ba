package record

import (
	"fmt"

	"weir/problem"
)

// DDP is the part of a summary for a script with problem.ddp.
type DDP struct {
	problem.DDP
	// These are of the script's own collective calls, on the machine that has spent the most time in them.
	Collectives       uint64  `json:"collectives"`
	CollectiveSeconds float64 `json:"collective_seconds"`
}

// DescribeAveraging says how the machines have agreed on their model, and why.
func (d *DDP) DescribeAveraging() string {
	if !d.IsLocal {
		return "DDP's own, since " + d.Reason
	}
	return "local steps, since " + d.Reason + ". They end at a somewhat higher loss than DDP: --set problem.ddp=plain keeps its averaging"
}

// DescribeCollectives says what the script's own collective calls have cost in a run of so many steps.
func (d *DDP) DescribeCollectives(steps uint64) string {
	perStep := float64(d.Collectives) / float64(max(1, steps))
	return fmt.Sprintf("%.1fs in %d calls, %.1f for each step", d.CollectiveSeconds, d.Collectives, perStep)
}
