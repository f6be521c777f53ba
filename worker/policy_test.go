package worker

import (
	"errors"
	"testing"

	"weir/problem"
)

func TestRepeatedRowsDoNotLetAnUpdateLeave(t *testing.T) {
	for _, c := range []struct {
		sizes    []int
		reported int
		leaves   bool
	}{
		{[]int{3}, 60, false}, // twenty epochs
		{[]int{100}, 32, false},
		{[]int{100}, 50, true},
		{nil, 60, true},
	} {
		p := trainingPool[float32]{clientSamples: c.sizes, policy: SitePolicy{Samples: 50}}
		err := checkEgressLimits(&p.policy, p.maxDistinctSamples(0, &problem.Report{Samples: c.reported}), []float32{1})
		if errors.Is(err, errEgressLimitExceeded) == c.leaves {
			t.Errorf("sizes %v, %d samples reported: %v", c.sizes, c.reported, err)
		}
	}
}
