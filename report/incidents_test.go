package report

import (
	"strings"
	"testing"

	"weir/record"
)

func TestOnlyACostlyIncidentIsNamed(t *testing.T) {
	hang := []record.Event{
		{Time: 30, Kind: record.AlarmRaised, Machine: "a", Text: "hangs"},
		{Time: 70, Kind: record.AlarmCleared, Machine: "a", Text: "hangs"},
	}
	lost := []record.Event{{Time: 20.9, Kind: record.WorkerLost, Machine: "a"}}
	for name, c := range map[string]struct {
		events       []record.Event
		stall        float64 // before version 21 of 100, which otherwise take a second each
		laterSamples uint64  // of each version from then on; the earlier ones have 100
		want         string
	}{
		"a hang":                  {hang, 50, 100, "about 50 s, or 33% of the training, between versions 20 and 21 (alarm: hangs)"},
		"a hang without a cost":   {hang, 0, 100, ""},
		"a stall without a cause": {nil, 50, 100, ""},
		"a fast worker is lost":   {lost, 0, 50, "about 40 s, or 40% of the training, between versions 20 and 100 (worker lost: a)"},
		"a slow worker is lost":   {lost, 0, 95, ""},
		"the accuracy falls":      {[]record.Event{{Time: 30, Kind: record.AlarmRaised, Text: "accuracy fell"}}, 50, 100, ""},
	} {
		l := &record.Loaded{Versions: make([]record.VersionRow, 101)}
		l.Summary.Events = append([]record.Event{{Kind: record.LeaderElected}}, c.events...)
		for v := range uint64(101) {
			l.Versions[v] = record.VersionRow{Version: v, Time: float64(v), Samples: 100 * v}
			if v > 20 {
				l.Versions[v].Time, l.Versions[v].Samples = float64(v)+c.stall, 2000+c.laterSamples*(v-20)
			}
		}
		if got := strings.ReplaceAll(strings.Join(DescribeCostlyIncidents(l), "; "), "\u00a0", " "); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
