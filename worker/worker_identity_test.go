package worker

import (
	"strings"
	"testing"

	"go.uber.org/zap"

	"weir/config"
	"weir/problem"
	"weir/problem/program"
	"weir/protocol"
)

// A trainer whose problem differs only in the sizes of its data joins with its own sizes, once.
func TestRunIdentityDeclaresOwnDatasetSizes(t *testing.T) {
	cfg := &Config{Run: testConfig(t, func(c *config.Config) { c.Problem.Config = program.Config{} }), Log: zap.NewNop()}
	r := newRunIdentity(cfg, &problem.Description{Dim: 2, Samples: []int{1, 1, 1}})
	before := r.hashRunDefinition("bundle")
	refusal := &protocol.Sync{Refused: "no", Problem: &problem.Description{Dim: 3, Samples: []int{5, 1, 1}}}
	if r.declareOwnDatasetSizes(refusal) || !strings.HasPrefix(r.explainRefusal(refusal), "no: ") {
		t.Errorf("another model size is accepted, or not explained: %s", r.explainRefusal(refusal))
	}
	refusal.Problem.Dim = 2
	if !r.declareOwnDatasetSizes(refusal) || r.problemDigest != refusal.Problem.Digest() || r.declareOwnDatasetSizes(refusal) {
		t.Error("other sizes are not declared exactly once")
	}
	if r.hashRunDefinition("bundle") == before {
		t.Error("the hash for masks does not cover the problem")
	}
}

func TestAScriptThatBeginsLaterJoinsOnlyARunThatHasTrained(t *testing.T) {
	describe := func(first, steps uint64) *problem.Description {
		return &problem.Description{Dim: 2, Timeline: &problem.Timeline{First: first, Steps: steps}}
	}
	cfg := &Config{Run: testConfig(t, func(*config.Config) {}), Log: zap.NewNop()}
	r, refusal := newRunIdentity(cfg, describe(40, 60)), &protocol.Sync{Refused: "no", Problem: describe(0, 100)}
	if why := r.explainRefusal(refusal); r.retriesAfter(refusal) || !strings.Contains(why, "begins at 40 here, but at 0 in the run") {
		t.Errorf("another run's checkpoint is accepted, or not explained: %s", why)
	}
	refusal.Version = 7
	if !r.retriesAfter(refusal) || r.problemDigest != refusal.Problem.Digest() || r.retriesAfter(refusal) {
		t.Error("the run's timeline is not adopted exactly once")
	}
	if longer := newRunIdentity(cfg, describe(40, 100)); longer.retriesAfter(refusal) {
		t.Error("a script that ends later is accepted")
	}
}
