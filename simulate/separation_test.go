package simulate

import (
	"fmt"
	"testing"
)

// The default policy puts updates that arrive together into one version, whose clients then all rest.
func TestUpdatesThatArriveTogetherLeaveClientsForTheSeparation(t *testing.T) {
	for _, c := range [][2]int{{4, 2}, {6, 2}, {9, 3}, {20, 2}, {20, 4}} {
		s := simulated(t, "../../configs/quickstart.yaml", "problem={model: {kind: logistic}}", "stop={versions: 12}",
			fmt.Sprintf("clients={count: %d, speed: {kind: lognormal, median: 1s, sigma: 0.01}}", c[0]),
			fmt.Sprintf("aggregate={separation: %d}", c[1])).Summary
		if s.StoppedBy != "versions" {
			t.Errorf("%d clients, separation %d: stopped by %q at version %d", c[0], c[1], s.StoppedBy, s.Versions)
		}
	}
}
