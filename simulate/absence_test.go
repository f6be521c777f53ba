package simulate

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/record"
)

// withOutages returns the settings of four clients with the default update memory and rounds of about
// a second. Client i has the optimum optima[i], and is offline in the intervals outages[i].
func withOutages(t *testing.T, optima string, outages [4]string, sets ...string) []string {
	t.Helper()
	machines := "seed: 0\nmachines:\n"
	for i, intervals := range outages {
		machines += fmt.Sprintf("- {rounds: [[0, %g, 0, 0]], outages: [%s]}\n", 1+float64(i)/16, intervals)
	}
	return withMachines(t, optima, machines, sets...)
}

// withMachines is withOutages for any clients.file of four machines.
func withMachines(t *testing.T, optima, machines string, sets ...string) []string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"machines.yaml": machines,
		"game.json":     `{"A": [[[1]], [[1]], [[1]], [[1]]], "c": ` + optima + `, "theta0": [0]}`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return append([]string{
		"problem.file=" + filepath.Join(dir, "game.json"), "clients.file=" + filepath.Join(dir, "machines.yaml"), "clients.count=4",
		"clients.concurrency=4", "local.lr=0.3", "aggregate={kind: fedbuff, memory: mean, weights: share}", "stop.versions=0",
	}, sets...)
}

func countForgotten(s record.Summary) int {
	return strings.Count(strings.Join(s.Warnings, "\n"), "the update memory forgot client")
}

// After a client has left for good, the run settles at the optimum of the others, says so, and reports
// the missing quarter of the data as its bias. The reset costs no update.
func TestMemoryForgetsAClientThatLeft(t *testing.T) {
	sets := withOutages(t, "[[9], [0], [1], [2]]", [4]string{"[3, 100000]"}, "stop.time=600s")
	s := simulated(t, "worked.yaml", sets...).Summary
	if math.Abs(s.Theta[0]-1) > 1e-6 || countForgotten(s) != 1 || s.Updates.Refused > 0 {
		t.Errorf("the model is %v, want 1; %d updates refused; warnings %q", s.Theta, s.Updates.Refused, s.Warnings)
	}
	if bias := s.Bias.TotalVariation; bias < 0.23 || bias > 0.25 {
		t.Errorf("bias %.3f, want almost 1/4", bias)
	}
}

// A client that stays connected, but hangs in its third round, must not hold back the others.
func TestMemoryForgetsAHungClient(t *testing.T) {
	machines := "seed: 1\nmachines:\n- {cycle: 1, rounds: [[0, 1, 0, 0], [0, 1, 0, 0], [0, 100000, 0, 0]]}\n" +
		strings.Repeat("- {rounds: [[0, 1.1, 0, 0]]}\n", 3)
	s := simulated(t, "worked.yaml", withMachines(t, "[[9], [0], [1], [2]]", machines, "seed=1", "stop.time=600s")...).Summary
	if math.Abs(s.Theta[0]-1) > 1e-6 || countForgotten(s) != 1 {
		t.Errorf("the model is %v, want the others' optimum 1; warnings %q", s.Theta, s.Warnings)
	}
}

// Two halves of a fleet take turns. After the first return the memory keeps the absent half, so the
// model stays near the optimum of all, 3, instead of moving to that of the present half, 0 or 6.
func TestMemoryKeepsClientsThatTakeTurns(t *testing.T) {
	var shifts [2][]string
	for i := range 12 {
		shifts[i%2] = append(shifts[i%2], fmt.Sprintf("[%d, %d]", 60*i, 60*i+60))
	}
	day, night := strings.Join(shifts[0], ", "), strings.Join(shifts[1], ", ")
	s := simulated(t, "worked.yaml", withOutages(t, "[[0], [0], [6], [6]]", [4]string{day, day, night, night}, "stop.time=710s")...).Summary
	if math.Abs(s.Theta[0]-3) > 0.3 || countForgotten(s) > 1 {
		t.Errorf("the model is %v, want 3; warnings %q", s.Theta, s.Warnings)
	}
}

// One of four clients cannot balance the stored updates of the others, so the memory forgets them in each
// of their absences, however regular.
func TestMemoryForgetsAnAbsentMajority(t *testing.T) {
	const nights = "[5, 65], [90, 150], [175, 235]"
	sets := withOutages(t, "[[0], [6], [6], [6]]", [4]string{"", nights, nights, nights}, "stop.time=234s")
	s := simulated(t, "worked.yaml", sets...).Summary
	if math.Abs(s.Theta[0]) > 0.1 || countForgotten(s) == 0 {
		t.Errorf("the model is %v, want the present client's optimum 0; warnings %q", s.Theta, s.Warnings)
	}
}

// A client that is gone after its first lease has almost no weight, and one that arrives halfway has about half of its share.
func TestBiasCountsMissingClients(t *testing.T) {
	for outage, want := range map[string][2]float64{"": {0, 0.01}, "[0, 100000]": {0.22, 0.25}, "[0, 100]": {0.05, 0.2}} {
		s := simulated(t, "worked.yaml", withOutages(t, "[[9], [0], [1], [2]]", [4]string{outage}, "stop.time=200s")...).Summary
		if bias := s.Bias.TotalVariation; bias < want[0]-1e-9 || bias > want[1]+1e-9 {
			t.Errorf("outage %q: bias %.3f, want %v", outage, bias, want)
		}
	}
}
