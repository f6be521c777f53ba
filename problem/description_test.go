package problem

import (
	"slices"
	"strings"
	"testing"
)

// Workers that lack the test part, for example, would report another accuracy.
func TestAWorkerWithOtherDataIsTold(t *testing.T) {
	one, run := Description{Data: "a9a, 32 rows", Content: "1"}, Description{Data: "a9a, 32 + 16 rows", Content: "2"}
	want := "the local data differs from the run's in rows, labels or order: copy the run's files to this machine"
	if got := one.Difference(&run); one.Digest() == run.Digest() || got != want {
		t.Error(got)
	}
	run.Content = "" // of an earlier build
	if !strings.HasPrefix(one.Digest(), run.Digest()) {
		t.Errorf("%s does not begin with %s", one.Digest(), run.Digest())
	}
}

func TestElementsInTheOrderOfTheShape(t *testing.T) {
	x := []float32{9, 0, 3, 1, 4, 2, 5}
	transposed := Tensor{Name: "w", Shape: []int{2, 3}, At: 1, Axes: []Axis{{2, 1}, {3, 2}}}
	if got := Elements(&transposed, x); !slices.Equal(got, []float32{0, 1, 2, 3, 4, 5}) {
		t.Errorf("%v", got)
	}
	for _, axes := range [][]Axis{nil, {{2, 1}, {3, 2}}} {
		if err := (&Description{Dim: 7, Tensors: []Tensor{{Name: "w", Shape: []int{2, 3}, At: 1, Axes: axes}}}).Check(); err != nil {
			t.Errorf("%v: %v", axes, err)
		}
	}
	for _, axes := range [][]Axis{{}, {{2, 1}}, {{2, 1}, {3, 3}}, {{2, -1}, {3, 2}}, {{0, 1}, {3, 2}}, {{6, 1 << 62}}} {
		if (&Description{Dim: 7, Tensors: []Tensor{{Name: "w", Shape: []int{2, 3}, At: 1, Axes: axes}}}).Check() == nil {
			t.Errorf("%v is no error", axes)
		}
	}
}
