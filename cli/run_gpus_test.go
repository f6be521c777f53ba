package cli

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestSimulatedMachinesSpreadOverTheGPUs(t *testing.T) {
	t.Setenv("CUDA_VISIBLE_DEVICES", "4, 5,7")
	gpus := listGPUs(t.Context())
	if got := rotateGPUs(gpus, 8); !slices.Equal(got, []string{"4,5,7", "5,7,4", "7,4,5"}) {
		t.Errorf("got %q", got)
	}
	if len(rotateGPUs(gpus, 2)) != 2 || rotateGPUs(gpus, 1) != nil || rotateGPUs(gpus[:1], 4) != nil {
		t.Error("a device is listed that no machine gets, or where there is no choice")
	}
	cause := errors.New("torch.OutOfMemoryError: CUDA out of memory")
	err := explainLackOfMemory(cause, 8, 3)
	if !errors.Is(err, cause) || !strings.Contains(err.Error(), "up to 3 on a GPU: simulate fewer") {
		t.Errorf("got %v", err)
	}
}
