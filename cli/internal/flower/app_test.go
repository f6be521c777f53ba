package flower

import (
	"slices"
	"testing"
)

func TestFlowerGPUSharesBecomeDevices(t *testing.T) {
	for _, c := range []struct {
		share   float64
		clients int
		want    []string
	}{
		{0, 8, nil},
		{1, 8, []string{"0", "1", "2"}},
		{0.5, 8, []string{"0", "1", "2", "0", "1", "2"}},
		{0.1, 4, []string{"0", "1", "2", "0"}},
		{2, 8, []string{"0,1"}},
		{4, 8, nil},
	} {
		plan := flowerAppPlan{GPUsPerClient: c.share, Clients: c.clients, GPUs: []string{"0", "1", "2"}}
		if got := plan.divideGPUs(); !slices.Equal(got, c.want) {
			t.Errorf("num-gpus %g for %d clients: devices %q, want %q", c.share, c.clients, got, c.want)
		}
	}
}
