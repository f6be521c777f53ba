package report

import (
	"strings"
	"testing"
)

func TestThroughputClaimsNoGain(t *testing.T) {
	for _, c := range []struct {
		durations, outer string
		isBelowBreakEven bool
	}{{"[1, 1, 1]", "sgd", false}, {"[1, 4, 4]", "sgd", true}, {"[1, 4, 4]", "pooled", false}} {
		sets := []string{
			"clients={count: 3, concurrency: 3, durations: " + c.durations + "}", "aggregate={kind: fedavg}", "outer.kind=" + c.outer,
		}
		run := simulateBriefly(t, append(sets, "stop={versions: 2}", "local={steps_by_speed: 12}")...)
		text := strings.Join(MeasureThroughput(run).Interpret(), "; ")
		if !strings.Contains(text, "upper bound") || !strings.Contains(text, "assumed") ||
			strings.Contains(text, "sooner alone") != c.isBelowBreakEven {
			t.Errorf("%+v: %s", c, text)
		}
	}
}
