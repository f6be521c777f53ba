package problem

import (
	"errors"
	"fmt"
	"slices"
)

// Timeline is the length of a script that calls weir.prepare, in the optimiser steps that it takes alone. It has
// boundaries, at which the script needs the global model: see docs/one-script.md.
type Timeline struct {
	Steps uint64 `json:"steps"` // the last boundary
	Epoch uint64 `json:"epoch"` // its multiples are boundaries; 0 if the script has no epochs
	// InEpoch is the interval of further boundaries, counted from the start of each epoch; 0 if there are none.
	InEpoch uint64 `json:"in_epoch"`
	// Intervals have further boundaries at their multiples.
	Intervals []uint64 `json:"intervals"`
	// CountsBatches says that Steps and Epoch count batches, since only training shows how many a step takes.
	CountsBatches bool `json:"counts_batches"`
	// First is the script's number for its first epoch, or without epochs for its first step. The intervals of a script
	// without epochs refer to its numbers. A script that resumes from its own checkpoint begins later, and ends as the run does.
	First uint64 `json:"first,omitzero"`
	// HasFixedRate says that the script's optimiser has no learning rate that weir could raise safely.
	HasFixedRate bool `json:"fixed_rate,omitzero"`

	// DDP is set for a script with problem.ddp. Its length is unknown, so it has no Steps and no boundaries.
	DDP *DDP `json:"ddp,omitzero"`

	Samples uint64 `json:"samples"` // of the data set, which every client must have
	Split   string `json:"split"`   // identifies the samples, if the data set is a subset of another
}

// The metrics of a round that a script with a Timeline reports.
const (
	BatchesPerStepMetric    = "batches_per_step"
	StepSecondsMetric       = "step_seconds"
	ValidationSecondsMetric = "validation_seconds" // spent at the last boundary, if that has not been reported yet
	ExchangeSecondsMetric   = "exchange_seconds"   // spent on the last round's copies of the model, and on saving its state
	EndMetric               = "end_position"       // of the round, on the timeline
	JudgedRateMetric        = "judged_rate"        // that a scheduler has set from a metric, at the last boundary
	JudgedPositionMetric    = "judged_position"    // of that boundary
	GradientRMSMetric       = "gradient_rms"       // the root of the optimiser's second moment, if it has one
	FirstBatchesMetric      = "first_batches"      // a checksum of the first batches of a process, reported once
)

// Limits of a Timeline. Positions must be exact as float64.
const (
	maxTimelineSteps     = 1 << 40
	maxTimelineIntervals = 16
)

// Check returns an error if the timeline is invalid. t may be nil.
func (t *Timeline) Check() error {
	if t == nil || t.DDP != nil && t.Steps == 0 && !t.CountsBatches && t.InEpoch == 0 {
		return nil
	}
	if t.Steps == 0 || slices.Max(append([]uint64{t.Steps, t.Epoch, t.InEpoch, t.First}, t.Intervals...)) > maxTimelineSteps {
		return fmt.Errorf("the script has %d steps: it and each of its intervals must have between 1 and %d", t.Steps, uint64(maxTimelineSteps))
	}
	if len(t.Intervals) > maxTimelineIntervals || slices.Contains(t.Intervals, 0) {
		return fmt.Errorf("the script's intervals are %v: must be at most %d positive numbers", t.Intervals, maxTimelineIntervals)
	}
	if t.Epoch == 0 && (t.CountsBatches || t.InEpoch > 0) {
		return errors.New("the script's timeline refers to epochs, but has none")
	}
	return nil
}

// InSteps returns the timeline of a script whose steps take that many batches. The batches that are left over at
// the end of an epoch count as a step only in a script with intervals, whose numbers must be those of its steps.
func (t Timeline) InSteps(batchesPerStep uint64) Timeline {
	if t.CountsBatches {
		epochs, size := max(1, t.Steps/t.Epoch), max(1, batchesPerStep)
		if len(t.Intervals) > 0 {
			t.Epoch += size - 1
		}
		t.Epoch = max(1, t.Epoch/size)
		t.Steps, t.CountsBatches = epochs*t.Epoch, false
	}
	return t
}

// FindBoundary returns the first boundary after a position, and at most the last one.
func (t Timeline) FindBoundary(position uint64) uint64 {
	next, number := t.Steps, position
	if t.Epoch == 0 {
		number += t.First
	}
	for _, interval := range append([]uint64{t.Epoch}, t.Intervals...) {
		if interval > 0 {
			next = min(next, position+interval-number%interval)
		}
	}
	if t.InEpoch > 0 {
		next = min(next, position+t.InEpoch-position%t.Epoch%t.InEpoch)
	}
	return next
}

// IsBoundary reports whether the script needs the global model at a position.
func (t Timeline) IsBoundary(position uint64) bool {
	return position > 0 && t.FindBoundary(position-1) == position
}

// findEnd returns the script's number after its last epoch or step.
func (t *Timeline) findEnd() uint64 {
	if t.CountsBatches {
		return t.First + t.Steps/t.Epoch
	}
	return t.First + t.Steps
}

// ResumeTimeline returns d with the run's timeline if its script has resumed from its own checkpoint, and so begins
// elsewhere but ends with the run. Otherwise it returns d. run may be nil.
func (d *Description) ResumeTimeline(run *Timeline) *Description {
	if d.Timeline == nil || run == nil || d.Timeline.First == run.First || d.Timeline.describeDifference(run) != "" {
		return d
	}
	resumed := *d
	resumed.Timeline = run
	return &resumed
}

// describeDifference explains how t differs from the run's timeline, or returns "". Both may be nil.
func (t *Timeline) describeDifference(run *Timeline) string {
	switch {
	case t == nil || run == nil: // the trainer's pool has checked that against the config
		return ""
	case t.Samples != run.Samples:
		return fmt.Sprintf("the data set has %d samples here, but %d in the run. weir.prepare needs all data on every machine: "+
			"for sites with their own data, use weir.join and few-sites.yaml", t.Samples, run.Samples)
	case t.Split != run.Split:
		return "the training set has other samples here than in the run: split the data after the import of weir, which sets a seed"
	case t.findEnd() != run.findEnd() || t.Epoch != run.Epoch || t.InEpoch != run.InEpoch || !slices.Equal(t.Intervals, run.Intervals):
		return fmt.Sprintf("the script's length is %d here, with epochs of %d, but %d and %d in the run, or it validates at other steps: "+
			"use the same epochs and batch size everywhere, and start a new run after changing them. A trainer multiplies its batch "+
			"by the GPUs that it sees: --gpus 1 gives every script one", t.Steps, t.Epoch, run.Steps, run.Epoch)
	}
	return ""
}
