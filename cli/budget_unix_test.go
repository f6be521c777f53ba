//go:build unix

package cli

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"weir/internal/faketrainer"
	"weir/internal/suite"
	"weir/record"
)

func init() {
	programs["claims-privacy"] = (&faketrainer.Trainer{
		Dim: 1, Describe: faketrainer.Message{"privacy": "sample"},
		Work: func(m faketrainer.Message, _ []byte, x []float32) (faketrainer.Message, []byte) {
			x[0]--
			return faketrainer.Message{"noisy_steps": m["privacy"].(faketrainer.Message)["steps"], "items": 10}, nil
		},
	}).Serve
}

// An asynchronous run wants more versions than its clients have rounds for. A site's budget of epsilon
// 2 pays for one such run. The full form has a budget of 8 pay for 15 runs of 30 rounds instead.
func TestASiteSpendsItsPrivacyBudget_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	epsilon, runs, rounds := 2, 1, 3
	if suite.IsFull() {
		epsilon, runs, rounds = 8, 15, 30
	}
	m := newTeam(t).found(1)
	m.join("data: shared", "a")
	m.refuses("sets no privacy budget", "a", "allow", "--budget")
	m.rules("a", fmt.Sprintf("{data: shared, programs: any, from: ['%s'], leaves: {epsilon: %d}}", m.ada, epsilon))
	write(t, filepath.Join(m.dir, "own", "run.yaml"), fmt.Sprintf(`
problem: {kind: program, command: [claims-privacy]}
clients: {count: 1}
privacy: {kind: sample, epsilon: 2, rate: 0.02, rounds: %d}
aggregate: {kind: fedasync}
stop: {versions: 100}`, rounds))
	submit := func() string { return m.must("ada", "submit", "own/run.yaml", "--quiet") }
	if shown := m.must("a", "allow", "--budget"); !strings.Contains(shown, "opened a new account") {
		t.Error(shown)
	}
	for range runs {
		m.shows(submit(), fmt.Sprintf("%d versions, stopped by budget", rounds))
	}
	m.shows(submit(), "of this site's privacy budget, and")
	shown := m.must("a", "allow", "--budget")
	if t.Log(shown); strings.Count(shown, fmt.Sprintf("in %d rounds", rounds)) != runs || strings.Contains(shown, "opened") {
		t.Error("the account does not list the runs")
	}
}

func TestSimulatedClientsLeaveAfterTheirRounds_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	m := newTeam(t)
	write(t, filepath.Join(m.dir, "run.yaml"), `
problem: {kind: program, command: [claims-privacy], processes: 1}
clients: {count: 4, speed: {kind: lognormal, median: 1s, sigma: 1}}
privacy: {kind: sample, rounds: 5}
aggregate: {kind: fedasync}
stop: {versions: 100}`)
	for i, c := range []struct {
		set         string
		least, most uint64
	}{
		{"seed=1", 20, 20},
		{"local.pipeline=1", 20, 20},
		{"aggregate.kind=fedavg", 5, 20},
		{"clients.dropout=0.3", 1, 19}, // a round that is lost is paid for too
		{"staleness.cutoff=1", 1, 19},
		{"aggregate={kind: fedbuff, size: 3}", 5, 6}, // the last clients cannot fill a window
	} {
		out := fmt.Sprint("run-", i)
		m.must("ada", "sim", "run.yaml", "--quiet", "--out", out, "--set", c.set)
		s, _, err := record.ReadSummary(filepath.Join(m.dir, out))
		if err != nil || s.StoppedBy != "budget" || s.Versions < c.least || s.Versions > c.most {
			t.Errorf("%s: %d versions, stopped by %s: %v", c.set, s.Versions, s.StoppedBy, err)
		}
	}
}

func TestAClusterEndsWhenTooFewClientsHaveBudget_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	m := newTeam(t)
	write(t, filepath.Join(m.dir, "run.yaml"), `
problem: {kind: program, command: [claims-privacy], processes: 1}
clients: {count: 3}
privacy: {kind: sample, rounds: 1}
aggregate: {kind: fedbuff, size: 2}
stop: {versions: 100}`)
	m.must("ada", "up", "run.yaml", "--quiet", "--out", "run", "--workers", "1", "--coordinators", "1")
	if s, _, err := record.ReadSummary(filepath.Join(m.dir, "run")); err != nil || s.StoppedBy != "budget" || s.Versions != 1 {
		t.Errorf("%d versions, stopped by %s: %v", s.Versions, s.StoppedBy, err)
	}
}

// Two clients take turns. When the first has no budget left, the second rests for ever, although
// the deadline of the empty round keeps expiring.
func TestADeadlineDoesNotProlongASimulationWithoutBudget(t *testing.T) {
	t.Parallel()
	m := newTeam(t)
	write(t, filepath.Join(m.dir, "run.yaml"), `
problem: {kind: program, command: [claims-privacy], processes: 1}
clients: {count: 2, concurrency: 1, speed: {kind: fixed, median: 10ms}}
privacy: {kind: sample, rounds: 1}
aggregate: {kind: fedavg, deadline: 1m, separation: 2}
stop: {versions: 100}`)
	m.must("ada", "sim", "run.yaml", "--quiet", "--out", "run")
	if s, _, err := record.ReadSummary(filepath.Join(m.dir, "run")); err != nil || s.StoppedBy != "budget" || s.Versions != 2 {
		t.Errorf("%d versions, stopped by %s: %v", s.Versions, s.StoppedBy, err)
	}
}
