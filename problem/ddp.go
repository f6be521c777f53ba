package problem

// DDP is what a script for torchrun has found out in its first steps, which it takes with DDP's own averaging: see docs/ddp.md.
type DDP struct {
	// IsLocal says that the machines go on with local steps. Otherwise the described model is a placeholder, and the run has one round.
	IsLocal bool   `json:"local"`
	Reason  string `json:"reason"` // for that choice
	// StepSeconds leaves out AveragingSeconds, for which a step waits for DDP's averaging.
	StepSeconds      float64 `json:"step_seconds"`
	AveragingSeconds float64 `json:"averaging_seconds"`
	// IsAdaptive says that the optimisers divide by the size of the gradient, as Adam does.
	IsAdaptive bool `json:"adaptive,omitzero"`
}

// The metrics of a round that only a script for torchrun reports.
const (
	// ClockMetric orders the points of a script. Unlike EndMetric, it is the same on all ranks even if one skips a step.
	ClockMetric      = "clock"
	EarlyStepsMetric = "early_steps" // taken before the round's version was applied
	// JumpMetric is 1 while the updates carry a jump of the weights, such as to a checkpoint.
	JumpMetric = "jump"
	// These count the script's own collective calls since its start.
	CollectivesMetric       = "collectives"
	CollectiveSecondsMetric = "collective_seconds"
)

// IsPlainDDP reports whether t, which may be nil, is that of a script that keeps DDP's own averaging.
func (t *Timeline) IsPlainDDP() bool { return t != nil && t.DDP != nil && !t.DDP.IsLocal }
