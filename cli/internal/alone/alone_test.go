package alone

import (
	"errors"
	"io"
	"strings"
	"testing"
)

func TestTheMachinesPayOnlyWithTimeAndResult(t *testing.T) {
	outcome := func(training, total float64, values ...float64) Outcome {
		o := Outcome{TrainingSeconds: training, TotalSeconds: total, log: "log"}
		for _, value := range values {
			o.Evaluations = append(o.Evaluations, map[string]float64{"m": value})
		}
		return o
	}
	loss, accuracy, baseline := metric{name: "m"}, metric{name: "m", isLarger: true}, outcome(100, 110, 0.6, 0.5, 0.55)
	for _, c := range []struct {
		metric metric
		run    Outcome
		want   string
	}{
		{loss, outcome(50, 55, 0.505, 0.7), "The machines paid: the run took 50%"},
		{loss, outcome(50, 55, 0.55), "paid only in time: the run took 50% of the time for the whole command, but its best m is 10.0% worse"},
		{accuracy, outcome(50, 55, 0.54), "its best m is 10.0% worse"},
		{accuracy, outcome(50, 55, 0.7), "The machines paid: "},
		{loss, outcome(50, 220, 0.4), "did not pay: the run took 200%"}, // the start counts
		{loss, outcome(50, 55), "paid if those lines show the same result"},
	} {
		if got := describeVerdict(c.metric, baseline, c.run); !strings.Contains(got, c.want) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestAFailureAloneShowsTheScriptsLastLines(t *testing.T) {
	_, err := Run(t.TempDir(), 1, func(_ []string, _ string, output io.Writer) ([]byte, error) {
		_, err := io.WriteString(output, "10%\r100%\nValueError: no \x1b[2Jdata\n")
		return nil, errors.Join(err, errors.New("exit status 1"))
	})
	if err == nil || !strings.Contains(err.Error(), "\n  100%\n  ValueError: no ") || strings.Contains(err.Error(), "\x1b") {
		t.Errorf("got %q", err)
	}
}
