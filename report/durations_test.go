package report

import (
	"slices"
	"strings"
	"testing"

	"weir/record"
)

func newRunOfRounds(updates ...record.UpdateRow) loadedRun {
	return loadedRun{&record.Loaded{Updates: updates}}
}

func TestDurationSectionShowsDroppedLongRounds(t *testing.T) {
	short := record.UpdateRow{Started: 0.1, Finished: 0.3, Samples: 10, Verdict: "admitted", Version: 1, Weight: 1}
	laterShort := short
	laterShort.Started, laterShort.Finished = 100.1, 100.3
	l := newRunOfRounds(
		record.UpdateRow{Finished: 4, Samples: 40, Verdict: "late", Staleness: 9},
		record.UpdateRow{Finished: 4, Samples: 40, Verdict: "admitted", Staleness: 5, Version: 2, Weight: 0.5},
		short, laterShort,
		record.UpdateRow{Finished: 9, Samples: 90, Verdict: "admitted"}, // the run ended before its version
		record.UpdateRow{Finished: 9, Samples: 90, Verdict: "duplicate"},
	)
	l.Summary.Updates.Cancelled = 3
	s := durationSection(l)
	var got []string
	for _, row := range s.Panels[0].Grid.Rows {
		var texts []string
		for _, c := range row[1:] {
			texts = append(texts, c.Text)
		}
		got = append(got, strings.Join(texts, " | "))
	}
	if want := []string{"2 | 0 (0%) | 0 | 20% | 33% | 80%", "2 | 1 (50%) | 7 | 80% | 67% | 20%"}; !slices.Equal(got, want) {
		t.Errorf("the rows are %q, want %q", got, want)
	}
	if !strings.Contains(s.Note, "3 rounds that staleness.cutoff cancelled") {
		t.Errorf("the note is %q", s.Note)
	}
}

func TestDurationGroupsAndWhenTheyAreShown(t *testing.T) {
	for _, c := range []struct {
		durations []float64
		groups    int
	}{
		{nil, 0},
		{[]float64{1, 1, 1, 1}, 0},
		{[]float64{1, 1.1, 1.2, 1.3}, 0},
		{[]float64{1, 2, 3, 4, 5, 6, 7, 8, 9}, 4},
		{[]float64{1, 1, 1, 1, 1, 1, 1, 1, 1, 10}, 2},
		{[]float64{1, 10, 10, 10, 10, 10, 10, 10, 10, 10}, 2},
	} {
		var updates []record.UpdateRow
		for _, d := range c.durations {
			updates = append(updates, record.UpdateRow{Finished: d, Samples: 1, Verdict: "admitted", Version: 1, Weight: 1})
		}
		groups := 0
		if s := durationSection(newRunOfRounds(updates...)); s.Panels != nil {
			groups = len(s.Panels[0].Grid.Rows)
		}
		if groups != c.groups {
			t.Errorf("%v: %d groups, want %d", c.durations, groups, c.groups)
		}
	}
}
