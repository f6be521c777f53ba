package display

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/config"
	"weir/coordinator/web"
	"weir/internal/finding"
	"weir/problem"
	"weir/record"
	"weir/replica"
	"weir/simulate"
)

// Figures that do not fit are left out whole: half a number would be another one.
func TestProgressFits(t *testing.T) {
	const text = "42%  7s left  version 1234  loss 0.5"
	for width, want := range map[int]string{
		80: text, 36: text, 35: "42%  7s left  version 1234", 26: "42%  7s left  version 1234", 25: "42%  7s left", 3: "42%", 2: "4…",
	} {
		if got := truncateFields(text, width); got != want {
			t.Errorf("%d columns: %q, want %q", width, got, want)
		}
	}
	if got := truncateFields("模型  version 3", 4); got != "模型" {
		t.Errorf("wide letters: %q", got)
	}
}

// A run that has lost its leader had one before.
func TestProgressWithoutALeader(t *testing.T) {
	if got := FormatClusterProgress(web.Status{Version: 12}); strings.Contains(got, "yet") || !strings.Contains(got, "leader") {
		t.Errorf("at version 12 without a leader: %q", got)
	}
}

func TestProgressShowsOnlyMeasuredMetrics(t *testing.T) {
	got := formatModelMetrics(func(name string) (float64, bool) { return 0.5, name == "residual" })
	if got != "  residual 0.5" {
		t.Errorf("a trainer with only a residual: %q", got)
	}
}

func TestOnlyALongRunLogsItsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		p := NewProgress(&out, config.Config{Name: "run"}, false)
		for _, want := range []string{"", "run: 50%  text\n"} {
			time.Sleep(2 * time.Second)
			if p.Update(0.5, func() string { return "text" }); out.String() != want {
				t.Errorf("the log is %q, want %q", out.String(), want)
			}
		}
	})
}

func TestProgressSaysWhatItsFiguresBelongTo(t *testing.T) {
	row := record.VersionRow{Version: 7, Time: 2, TrainLoss: 0.5}
	evaluated := row
	evaluated.Metrics = problem.Metrics{{Name: "loss", Value: 0.25}}
	spending := replica.Spending{Steps: 30, Budget: 100, Samples: 120, LearningRate: new(0.001)}
	for want, at := range map[string]simulate.Progress{
		"virtual  training loss 0.5  staleness":                   {Row: row},
		"virtual  loss 0.25  staleness":                           {Row: evaluated, EvaluatedVersion: 7},
		"virtual  loss 0.25 (version 5)  staleness":               {Row: evaluated, EvaluatedVersion: 5},
		"virtual  step 30/100  loss 0.25  lr 0.001  60 samples/s": {Row: evaluated, EvaluatedVersion: 7, Spending: spending},
	} {
		if got := formatSimProgress(at, problem.RoundSteps{}); !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
}

func TestProgressWithoutALimitShowsNoShare(t *testing.T) {
	var out strings.Builder
	p := NewProgress(&out, config.Config{Name: "run"}, false)
	p.lastPrintTime = time.Time{}
	if p.Update(0, func() string { return "text" }); out.String() != "run: text\n" {
		t.Errorf("got %q", out.String())
	}
}

func TestProgressShowsAScriptsOwnMetricAndSteps(t *testing.T) {
	s := web.Status{
		Leader: "node", Version: 4, EvaluatedVersion: new(uint64(0)), TrainLoss: 0.5, RoundSteps: problem.RoundSteps{Done: 3, Planned: 50},
		Metrics: map[string]float64{"val_acc": 0.25, "loss": 1.5, "other": 7}, MainMetrics: []string{"val_acc"},
	}
	s.AddFindings(finding.New(finding.Standstill, finding.Evidence{"duration": "45s"}))
	const want = "  in rounds 3/50 steps  loss 1.5  val_acc 0.25 (version 0)  training loss 0.5"
	if got := FormatClusterProgress(s); !strings.Contains(got, want) || !strings.HasPrefix(got, "no progress for 45s  version 4") {
		t.Errorf("got %q", got)
	}
}

func TestFindingsAreSaidOnce(t *testing.T) {
	hang := func(seconds string) []web.Alarm {
		return []web.Alarm{{Kind: web.HungClient, Worker: "w", Text: "hung for " + seconds}}
	}
	note := []finding.Finding{finding.NewNote("a note\x1b")}
	notices := FindingNotices{Shown: new(finding.Shown)}
	for i, step := range []struct {
		status web.Status
		want   string
	}{
		{web.Status{Alarms: hang("30s"), Findings: note}, "hung for 30s|warning: a note?"},
		{web.Status{Alarms: hang("31s"), Findings: note}, ""},
		{web.Status{}, ""},
		{web.Status{Alarms: hang("30s"), Findings: note}, "hung for 30s"},
	} {
		if got := strings.Join(notices.TakeNotices(&step.status), "|"); got != step.want {
			t.Errorf("status %d: %q, want %q", i, got, step.want)
		}
	}
}
