package report

import (
	"math"
	"strings"
	"testing"
)

// Under FedAvg a round of 10 steps takes 4 s, of which the fast client trains for one.
func TestThroughputOfUnequalClients(t *testing.T) {
	sets := []string{"clients={count: 2, concurrency: 2, durations: [1, 4]}", "aggregate={kind: fedavg}", "stop={versions: 5}"}
	got := MeasureThroughput(simulateBriefly(t, append(sets, "local={steps: 10}")...))
	for name, pair := range map[string][2]float64{
		"the run's speed": {got.StepsPerSecond, 5}, "the fastest speed": {got.Clients[got.Fastest].StepsPerSecond, 10},
		"the fast client's idle share": {got.Clients[0].IdleShare, 0.75}, "the slow client's idle share": {got.Clients[1].IdleShare, 0},
	} {
		if math.Abs(pair[0]-pair[1]) > 1e-9 {
			t.Errorf("%s is %g, want %g", name, pair[0], pair[1])
		}
	}
	if text := got.Interpret()[0]; !strings.Contains(text, "faster than the run") {
		t.Errorf("the run is slower than client 0, but reads %q", text)
	}
	bySpeed := MeasureThroughput(simulateBriefly(t, append(sets, "local={steps_by_speed: 12}")...))
	if text := bySpeed.Describe(); text != "15 steps per second, against 12 of client 0 alone" {
		t.Errorf("with steps by speed: %q", text)
	}
}
