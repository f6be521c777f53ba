package problem

import (
	"strings"
	"testing"
)

func TestOnlySharedSamplesAreCompared(t *testing.T) {
	reference := NewDataSample(0, map[string][]float64{"image": {1, 2, 3}, "label": {7, 8, 9}})
	if err := NewDataSample(1, map[string][]float64{"image": {1.001, 2}, "path": {5}}).Compare(reference); err != nil {
		t.Error(err)
	}
	if err := NewDataSample(1, nil).Compare(reference); err != nil {
		t.Error(err)
	}
	err := NewDataSample(2, map[string][]float64{"label": {7, 9, 8}}).Compare(reference)
	if err == nil || !strings.Contains(err.Error(), "client 2 differs from that of client 0, at 2 of 3") {
		t.Errorf("got %v", err)
	}
}
