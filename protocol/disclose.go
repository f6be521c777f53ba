package protocol

import (
	"strings"

	"weir/problem"
)

// UndisclosedFailure replaces the text of a failure that may quote protected data.
const UndisclosedFailure = "the trainer failed; its site does not disclose the reason"

// fixedReasons are the failures that follow from the program, the config or the site's rules, and not
// from a value in the data. Each reason contains its phrase, by which weir's own error is recognised.
var fixedReasons = []struct{ phrase, reason string }{
	{"(leaves.samples)", "the site has fewer samples than its minimum (leaves.samples)"},
	{"(leaves.norm)", "the update's norm is above the site's limit (leaves.norm)"},
	{"does not support privacy.kind", "the trainer does not support privacy.kind: sample: use a weir.Trainer that calls weir.train_private"},
	{"must train with weir.train_private", "work must train with weir.train_private"},
	{"train_private was called twice", "weir.train_private was called twice: a round pays for one call"},
	{"must be given self.model", "weir.train_private must be given self.model"},
	{"an optimiser of self.model", "weir.train_private needs an optimiser of self.model's parameters"},
	{"needs a torch model", "privacy.kind: sample needs a torch model in self.model"},
	{"several ranks", "the trainer has several ranks, which this run does not support"},
	{"no item has a finite loss", "no item has a finite loss, so the updates would be only noise: run weir check at the site"},
	{"losses must return a tensor", "losses must return a tensor"},
	{"nothing else may change the model", "besides weir.train_private, nothing else may change the model"},
	{"changes in the forward pass", "a tensor changes in the forward pass, which privacy.kind: sample forbids"},
	{"GroupNorm or LayerNorm", "the model has averaged statistics: replace BatchNorm by GroupNorm or LayerNorm"},
	{"train float32 parameters", "16-bit rounding would exceed the clipping norm: train float32 parameters"},
	{"client.state would carry", "client.state would carry data into later rounds without noise: leave it empty"},
	{"keeps client state", "the trainer keeps client state, which privacy.kind: sample does not protect"},
	{"noisy steps", "the trainer has not taken the planned number of noisy steps"},
	{"does not report the items", "the trainer does not report the items of its data set"},
	{"privacy.delta", "privacy.delta must be below 1 divided by the number of a client's items"},
	{"No module named", "the site lacks a Python package that the trainer imports (No module named ...)"},
}

// FindFixedReason returns the fixed text for a failure that weir has described itself, and whether
// it is one. No part of the argument is in the result.
func FindFixedReason(failure string) (reason string, found bool) {
	for _, r := range fixedReasons {
		if strings.Contains(failure, r.phrase) {
			return r.reason, true
		}
	}
	return "", false
}

// DiscloseFailure returns what a site that withholds its errors says of a failure.
func DiscloseFailure(failure string) string {
	if reason, found := FindFixedReason(failure); found {
		return reason
	}
	return UndisclosedFailure
}

// Disclosed returns the part of a report that may leave the site in a run with differential privacy:
// the schedule. It lists the allowed fields, so that a new field stays at the site.
func (r *Report) Disclosed() *Report {
	public := &Report{
		Report: problem.Report{Unmeasured: true},
		Waited: r.Waited, Queued: r.Queued, Computed: r.Computed, Logged: r.Logged, Blocked: r.Blocked,
		Downloaded: r.Downloaded, Returned: r.Returned, Void: r.Void, Timing: r.Timing, Phases: r.Phases,
	}
	if r.Failure != "" {
		public.Failure = DiscloseFailure(r.Failure)
	}
	return public
}
