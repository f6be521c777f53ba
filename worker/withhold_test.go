package worker

import (
	"errors"
	"math"
	"slices"
	"testing"

	"go.uber.org/zap"

	"weir/privacy"
	"weir/problem"
)

// In a private run neither the loss nor the values of a secret update make a round fail.
func TestSecretValuesDoNotFailARound(t *testing.T) {
	for name, c := range map[string]struct {
		kind        privacy.Kind
		policy      SitePolicy
		delta, sent []float32 // sent is nil if the round fails
	}{
		"only the loss is NaN":      {privacy.Client{}, SitePolicy{}, []float32{3, 4}, []float32{3, 4}},
		"NaN":                       {privacy.Client{}, SitePolicy{}, []float32{3, float32(math.NaN())}, []float32{0, 0}},
		"too large to encode":       {privacy.Sample{}, SitePolicy{}, []float32{3, 1e30}, []float32{0, 0}},
		"a secret norm is too high": {privacy.Client{}, SitePolicy{Norm: 4}, []float32{3, 4}, []float32{0, 0}},
		"a secret size is too low":  {privacy.Client{}, SitePolicy{Samples: 11}, []float32{3, 4}, []float32{0, 0}},
		"within the limits":         {privacy.Client{}, SitePolicy{Samples: 10, Norm: 5}, []float32{3, 4}, []float32{3, 4}},
		"a noisy norm is too high":  {privacy.Sample{}, SitePolicy{Norm: 4}, []float32{3, 4}, nil},
	} {
		p := trainingPool[float32]{privacy: privacy.Config{Kind: c.kind}, policy: c.policy, log: zap.NewNop()}
		job := &roundJob[float32]{report: problem.Report{Loss: math.NaN(), Samples: 10, State: []byte{1}}}
		err := p.applyEgressRules(job, c.delta)
		if errors.Is(err, errEgressLimitExceeded) != (c.sent == nil) || err == nil && !slices.Equal(c.delta, c.sent) {
			t.Errorf("%s: sends %v, error %v", name, c.delta, err)
		}
		if job.report.Loss != 0 || job.report.Samples != 0 || len(job.report.State) != 1 {
			t.Errorf("%s: the report is %+v", name, job.report)
		}
	}
}
