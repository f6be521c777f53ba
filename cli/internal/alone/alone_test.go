package alone

import (
	"errors"
	"io"
	"math"
	"strings"
	"testing"

	"weir/internal/finding"
	"weir/problem"
	"weir/record"
)

func TestTheMachinesPayOnlyWithTimeAndResult(t *testing.T) {
	outcome := func(training, total float64, values ...float64) Outcome {
		o := Outcome{TrainingSeconds: training, TotalSeconds: total, log: "log"}
		for _, value := range values {
			o.Evaluations = append(o.Evaluations, map[string]float64{"loss": value})
		}
		return o
	}
	loss, accuracy, baseline := metric{name: "loss"}, metric{name: "loss", isLarger: true}, outcome(100, 110, 0.6, 0.5, 0.55)
	none, guessing := math.NaN(), 2.303
	for _, c := range []struct {
		metric        metric
		initial       float64
		baseline, run Outcome
		want          string
	}{
		{loss, none, baseline, outcome(50, 55, 0.505, 0.7), "The machines paid: the run took 50% of the time for the whole command, and reached 95%"},
		{loss, none, baseline, outcome(50, 55, 0.55), "paid only in time: the run took 50% of the time for the whole command, but reached 50%"},
		{loss, guessing, outcome(100, 110, 2.267), outcome(50, 55, 2.297), "but reached 17% of the script's own fall in loss"},
		{accuracy, none, outcome(100, 110, 0.5, 0.7), outcome(50, 55, 0.6), "but reached 50% of the script's own rise"},
		{accuracy, none, baseline, outcome(50, 55, 0.54), "but its best loss is 10.0% worse"}, // the script alone has gained nothing
		{accuracy, none, baseline, outcome(50, 55, 0.618), "The machines paid: the run took 50% of the time for the whole command, and its best loss is 3.0% better"},
		{loss, none, baseline, outcome(50, 220, 0.4), "did not pay: the run took 200%"}, // the start counts
		{loss, none, baseline, outcome(50, 105, 0.5), "did not clearly pay: the run took 95%"},
		{loss, none, baseline, outcome(50, 220), "The loss is not compared"},
		{loss, none, baseline, outcome(50, 55), "paid if those lines show the same result"},
	} {
		if got := describeVerdict(c.metric, c.initial, c.baseline, c.run); !strings.Contains(got, c.want) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestTimesInNamesAndAValidationAtTheStartAreNoDifference(t *testing.T) {
	baseline := Outcome{Evaluations: make([]map[string]float64, 3), validatesAtStart: true}
	baseline.Written = map[string]int64{"0105_093708/best.pt": 9, "outputs/2027-01-05/09-37-08/log": 9, "checkpoint-100000": 9}
	run := Outcome{Evaluations: make([]map[string]float64, 2)}
	run.Written = map[string]int64{"0105_093614/best.pt": 9, "outputs/2027-01-05/09-36-14/log": 9, "checkpoint-100000": 9}
	if lines := listDifferences(new(record.Loaded), baseline, run); len(lines) > 0 {
		t.Errorf("got %q", lines)
	}
	baseline.validatesAtStart, baseline.Written["checkpoint-200000"] = false, 9
	if lines := listDifferences(new(record.Loaded), baseline, run); len(lines) != 2 {
		t.Errorf("got %q, want a file and the validations", lines)
	}
}

func TestTimesOfOtherFormsAreMasked(t *testing.T) {
	for _, names := range [][2]string{
		{"Friday_08_January_2027_10h_00m_23s/a.pth", "Friday_08_January_2027_09h_57m_50s/a.pth"},
		{"Jan08_10-00-23_gpu1/a.pth", "Jan08_09-57-50_gpu1/a.pth"},
		{"run 10:00:23/a.pth", "run 09:57:50/a.pth"},
	} {
		if lines := listFileDifferences(map[string]int64{names[0]: 9}, map[string]int64{names[1]: 9}); len(lines) > 0 {
			t.Errorf("got %q", lines)
		}
	}
}

func TestAValidationThatTheRunHasLostIsNotTheScriptsDifference(t *testing.T) {
	baseline := Outcome{Evaluations: make([]map[string]float64, 3), Written: map[string]int64{}}
	run := Outcome{Evaluations: make([]map[string]float64, 2), Written: map[string]int64{}}
	l := new(record.Loaded)
	l.Summary.Findings = []finding.Finding{finding.New(finding.UnrecordedValidation, finding.Evidence{"version": 26})}
	if lines := listDifferences(l, baseline, run); len(lines) > 0 {
		t.Errorf("got %q", lines)
	}
}

func TestARunThatWasStoppedByHandGetsNoVerdict(t *testing.T) {
	l, outcome := new(record.Loaded), Outcome{TrainingSeconds: 1}
	for reason, want := range map[string]string{"by hand": "The run was stopped before", "finished": "The machines did not pay"} {
		l.Summary.StoppedBy = reason
		if lines := Compare(l, outcome, outcome); !strings.HasPrefix(lines[len(lines)-1], want) {
			t.Errorf("%s: got %q", reason, lines)
		}
	}
}

func TestAFailureAloneShowsTheScriptsLastLines(t *testing.T) {
	_, err := Run(t.TempDir(), 1, func(_ []string, _ string, output io.Writer) ([]byte, map[string]int64, error) {
		_, err := io.WriteString(output, "10%\r100%\nValueError: no \x1b[2Jdata\n")
		return nil, nil, errors.Join(err, errors.New("exit status 1"))
	})
	if err == nil || !strings.Contains(err.Error(), "\n  100%\n  ValueError: no ") || strings.Contains(err.Error(), "\x1b") {
		t.Errorf("got %q", err)
	}
}

func TestTheRateOfALateUpdateIsNoDifference(t *testing.T) {
	baseline := Outcome{optimizerSteps: 400, rates: []rateInterval{{0, 1, 1}, {150, 0.1, 0.1}}}
	l := &record.Loaded{Summary: record.Summary{Versions: 4, Steps: 400}}
	add := func(version uint64, end, rate float64) {
		reported := &problem.Metrics{{Name: problem.EndMetric, Value: end}, {Name: rateMetric, Value: rate}}
		l.Updates = append(l.Updates, record.UpdateRow{Version: version, Reported: reported})
	}
	add(1, 100, 1)
	add(2, 200, 0.1)
	add(3, 300, 0.1)
	add(3, 100, 1) // late
	add(4, 400, 0.1)
	if got := describeRateDifference(l, baseline); got != "" {
		t.Error(got)
	}
	add(3, 300, 1)
	if got := describeRateDifference(l, baseline); !strings.Contains(got, "step 300 of 400: 0.1 alone, and 1 in the run") {
		t.Errorf("a wrong rate gives %q", got)
	}
}
