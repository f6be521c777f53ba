package problem

import (
	"os"
	"slices"
	"testing"

	"weir/internal/json"
)

// The Python package reads the same cases, since a script and its run must agree on every boundary.
func TestBoundariesOfTheSharedCases(t *testing.T) {
	text, err := os.ReadFile("testdata/boundaries.json")
	if err != nil {
		t.Fatal(err)
	}
	var cases []struct {
		Timeline       Timeline `json:"timeline"`
		BatchesPerStep uint64   `json:"batches_per_step"`
		Boundaries     []uint64 `json:"boundaries"`
	}
	if err := json.Unmarshal(text, &cases); err != nil || len(cases) == 0 {
		t.Fatal(len(cases), err)
	}
	for _, c := range cases {
		timeline, found := c.Timeline.InSteps(c.BatchesPerStep), []uint64{}
		for position := range timeline.Steps + 1 {
			if timeline.IsBoundary(position) {
				found = append(found, position)
			}
		}
		if !slices.Equal(found, c.Boundaries) {
			t.Errorf("%+v has the boundaries %v, want %v", c.Timeline, found, c.Boundaries)
		}
	}
}

func TestAScriptMayBeginLaterThanItsRunButMustEndWithIt(t *testing.T) {
	inEpochs := func(first, epochs uint64) Timeline {
		return Timeline{Steps: 10 * epochs, Epoch: 10, CountsBatches: true, First: first}
	}
	for _, c := range []struct {
		run, script Timeline
		isAccepted  bool
	}{
		{Timeline{Steps: 100}, Timeline{Steps: 60, First: 40}, true},
		{Timeline{Steps: 100}, Timeline{Steps: 100, First: 40}, false},
		{inEpochs(1, 5), inEpochs(4, 2), true},
		{inEpochs(1, 5), inEpochs(0, 5), false},
	} {
		if why := c.script.describeDifference(&c.run); (why == "") != c.isAccepted {
			t.Errorf("%+v in a run of %+v: %q", c.script, c.run, why)
		}
	}
}
