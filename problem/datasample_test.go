package problem

import (
	"strings"
	"testing"
)

func TestOnlyComparableSamplesThatDifferAreRefused(t *testing.T) {
	type fields = map[string][]float64
	reference := NewDataSample(0, fields{"image": {1, 2, 3}, "label": {7, 8, 9}}, fields{"words.weight": {1, 2}})
	for _, c := range []struct {
		data, frozen fields
		want         string
	}{
		{fields{"image": {1.001, 2}, "path": {5}}, fields{"words.weight": {1.001, 2}}, ""},
		{nil, nil, ""},
		{fields{"label": {7, 9, 8}}, nil, "machine 2 differ from those of machine 0, at 2 of 3"},
		{nil, fields{"words.weight": {1, 3}}, "differ between the processes, in words.weight"},
	} {
		why := NewDataSample(2, c.data, c.frozen).Difference(reference)
		if !strings.Contains(why, c.want) || (why == "") != (c.want == "") {
			t.Errorf("%v and %v: the difference is %q, want %q", c.data, c.frozen, why, c.want)
		}
	}
}
