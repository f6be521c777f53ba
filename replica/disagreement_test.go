package replica

import (
	"slices"
	"testing"

	"weir/problem"
)

func TestScriptsThatDisagreeAreNamed(t *testing.T) {
	for _, c := range []struct {
		metrics map[string][]float64 // of each client
		named   []uint32
	}{
		{map[string][]float64{"val_loss": {1.02, 2.38, 1.02}}, []uint32{1}},
		{map[string][]float64{"val_loss": {0.95, 1, 1}}, []uint32{0}}, // the others show that the validation is not random
		{map[string][]float64{"val_accuracy": {0.34, 0.78}}, []uint32{1}},
		{map[string][]float64{"val_loss": {0.95, 1, 1.04}}, nil},
		{map[string][]float64{"val_loss": {0, 0}, "seconds": {1, 9}, "train_loss": {1, 9}}, nil},
		{map[string][]float64{"loss": {1, 9}, "val_loss": {0.5, 0.5}}, nil},
	} {
		all := make([]problem.Own, 3)
		for name, values := range c.metrics {
			for client, value := range values {
				all[client].Client, all[client].Metrics = client, append(all[client].Metrics, problem.Metric{Name: name, Value: value})
			}
		}
		if f := checkAgreement(1, all, ""); !slices.Equal(f.Subject.Clients, c.named) {
			t.Errorf("%v: got %q", c.metrics, f.String())
		}
	}
}
