package schedule

import (
	"math"
	"slices"
	"testing"
)

func TestANewRateReplacesOnlyLaterChanges(t *testing.T) {
	before := Changes{{0.5, 10}, {0.25, 20}}
	for _, c := range []struct {
		next  Change
		want  string
		first uint64
	}{
		{Change{1e-5, 30}, "0.5 from 10, 0.25 from 20, 1e-05 from 30", 30},
		{Change{0.25, 30}, "0.5 from 10, 0.25 from 20", math.MaxUint64},
		{Change{0.1, 10}, "0.1 from 10", 10},
		{Change{1, 5}, "", 10},
	} {
		got := before.ReplaceFrom(1, c.next)
		if first := got.FindFirstDifference(1, before); got.String() != c.want || first != c.first {
			t.Errorf("%v: got %q, which differs from version %d", c.next, got, first)
		}
	}
}

func TestInvalidChangesAreRefused(t *testing.T) {
	for _, text := range []string{"1", "0 from 1", "NaN from 1", "Inf from 1", "1 from -1", "1 from 2,", "1 from 2, 3 from 2"} {
		if got, err := ParseChanges(text); err == nil {
			t.Errorf("%q gives %v", text, got)
		}
	}
}

func FuzzChanges(f *testing.F) {
	f.Add("0.01 from 200,1e-5  from 400")
	f.Fuzz(func(t *testing.T, text string) {
		parsed, _ := ParseChanges(text)
		if again, err := ParseChanges(parsed.String()); err != nil || !slices.Equal(parsed, again) {
			t.Errorf("%v becomes %v: %v", parsed, again, err)
		}
	})
}
