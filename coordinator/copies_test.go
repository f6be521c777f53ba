package coordinator

import (
	"testing"

	"weir/problem"
)

// A worker whose copy of the data has other content is refused, also if it came before the run had
// its problem. A run that an earlier build began has no digest of its data, and continues.
func TestWorkersWithOtherDataAreRefused(t *testing.T) {
	own := problem.Description{Data: "rows.txt, 80 rows", Dim: 2, Samples: []int{40, 40}, Content: "its digest"}
	other, earlier := own, own
	other.Content, earlier.Content = "another digest", ""
	for _, c := range []struct {
		run, worker problem.Description
		want        bool
	}{{own, own, true}, {own, other, false}, {earlier, own, true}, {earlier, other, true}} {
		if !new(statusView).matchesProblem(c.worker.Digest()) {
			t.Error("a worker is refused before the run has a problem")
		}
		s := &statusView{problem: &c.run, problemDigest: c.run.Digest()}
		if got := s.matchesProblem(c.worker.Digest()); got != c.want {
			t.Errorf("a worker with %s in a run with %s takes part: %v, want %v", c.worker.Content, c.run.Content, got, c.want)
		}
	}
}
