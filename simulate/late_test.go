package simulate

import (
	"context"
	"strings"
	"testing"

	"weir/config"
	"weir/record"

	"weir/internal/suite"
	_ "weir/problem/waterfill"
)

// A client that owns a part of the answer is late every time if it is slow. Its part counts all the
// same: the game settles under every limit for late updates.
func TestLatePartsAreNotLost(t *testing.T) {
	for _, sets := range [][]string{
		{"aggregate={kind: fedavg, quorum: 0.8}"},
		{"aggregate={kind: fedavg, deadline: 100ms}"},
		{"aggregate.kind=fedasync", "staleness.max=3"},
		{"aggregate.kind=fedasync", "staleness.cutoff=3"},
	} {
		s := simulated(t, "../../configs/waterfill.yaml", append(sets, "stop.versions=1000")...).Summary
		if s.StoppedBy != "target" || !(s.Metrics["residual"].Final < 1e-12) || s.Updates.Late+s.Updates.Cancelled > 0 {
			t.Errorf("%q: residual %v at version %d, %+v", sets, s.Metrics["residual"].Final, s.Versions, s.Updates)
		}
	}
}

// Where updates are averaged, a slow client's next update asks for what the last one did, and does
// not grow. Its warning names the limit, and relaxing the limit ends it.
func TestLateUpdatesAreNoDebt(t *testing.T) {
	run := func(sets ...string) record.Summary {
		small := []string{
			"clients={count: 20, concurrency: 20}", "local={lr: 0.1, batch: 8, steps: 2}", "problem.model.kind=logistic",
			"stop.versions=60", "evaluate.every=60",
		}
		return simulated(t, "../../configs/quickstart.yaml", append(small, sets...)...).Summary
	}
	const quorum, deadline, most = "aggregate={kind: fedavg, quorum: 0.8}", "aggregate={kind: fedavg, deadline: 200ms}", "staleness.max=3"
	for _, c := range []struct {
		sets, advised []string
		warning       string
	}{
		{[]string{quorum}, []string{"aggregate={kind: fedavg, quorum: 1}"}, "aggregate.quorum"},
		{[]string{quorum}, []string{"aggregate={kind: fedavg, quorum: 0.8, memory: mean}"}, "aggregate.quorum"},
		{[]string{deadline}, []string{"aggregate={kind: fedavg, deadline: 100s}"}, "aggregate.deadline"},
		{[]string{"aggregate.kind=fedasync", most}, []string{"aggregate.kind=fedasync", "staleness.max=1000"}, "staleness.max"},
	} {
		before, after := run(c.sets...), run(c.advised...)
		if before.Updates.Refused > 0 || len(before.Warnings) != 1 || !strings.Contains(before.Warnings[0], c.warning) {
			t.Errorf("%q: %d refused, %q", c.sets, before.Updates.Refused, before.Warnings)
		}
		if len(after.Warnings) > 0 {
			t.Errorf("%q: %q", c.advised, after.Warnings)
		}
	}
}

// A run whose updates are all too large ends and says why, though it makes no version.
func TestRunOfRefusalsEnds(t *testing.T) {
	for _, policy := range []string{"fedavg", "fedbuff", "co2"} {
		cfg, err := config.New("problem={dataset: synthetic, model: {kind: logistic}}", "local.steps=1", "clients.count=3",
			"aggregate={max_norm: 1.0e-9, kind: "+policy+"}")
		if err != nil {
			t.Fatal(err)
		}
		ctx, end := context.WithTimeout(t.Context(), suite.HangTimeout)
		if _, err := Run(ctx, cfg, Options{}); err == nil || !strings.Contains(err.Error(), "raise aggregate.max_norm") {
			t.Errorf("%s: %v", policy, err)
		}
		end()
	}
}
