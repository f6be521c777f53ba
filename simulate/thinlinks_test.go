package simulate

import (
	"slices"
	"strings"
	"testing"
)

func TestThinLinksTrainsAlikeWithRoundsOfAnyLength(t *testing.T) {
	t.Parallel()
	var accuracies []float64
	for _, round := range []string{"200ms", "2s", "10s", "100s"} {
		cfg := load(t, "../../configs/thin-links.yaml", "clients.speed.median="+round, "evaluate.every=1000")
		r, err := Run(t.Context(), cfg, Options{})
		if err != nil || r.Summary.Warnings != nil {
			t.Fatal(round, err, r.Summary.Warnings)
		}
		accuracies = append(accuracies, r.Summary.Metrics["test_accuracy"].Final)
	}
	if worst := slices.Min(accuracies); worst < 0.75 || slices.Max(accuracies)-worst > 0.01 {
		t.Errorf("the accuracies are %v", accuracies)
	}
}

func TestAShortWindowIsNamedEarly(t *testing.T) {
	t.Parallel()
	slow := []string{"clients={count: 8, concurrency: 8, speed: {sigma: 0.5, median: 2s}}", "stop.versions=12", "evaluate.every=100"}
	for set, shouldWarn := range map[string]bool{
		"seed=1": true, "clients.speed.median=100s": true, "clients.speed.median=200ms": false, "outer.lr=0.1": false,
		"aggregate.window=median": false, "aggregate.window=auto": false, "aggregate.weights=share": false,
	} {
		cfg := load(t, "../../configs/pipeline.yaml", append(slow, set)...)
		var early []string
		r, err := Run(t.Context(), cfg, Options{Warn: func(err error) { early = append(early, err.Error()) }})
		if err != nil && !shouldWarn {
			t.Fatal(set, err)
		}
		isNamed := len(early) == 1 && strings.HasPrefix(early[0], "warning: aggregate.window 100ms") &&
			slices.Contains(r.Summary.Warnings, strings.TrimPrefix(early[0], "warning: "))
		if isNamed != shouldWarn {
			t.Errorf("%s: the run warns of %q, and in the end of %q", set, early, r.Summary.Warnings)
		}
	}
}
