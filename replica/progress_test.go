package replica

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"

	"weir/config"
	"weir/ledger"
	"weir/problem"
	"weir/problem/none"
)

// playScenario starts a run of three clients, applies steps such as "send 0, lose 1", and describes its progress.
func playScenario(t *testing.T, sets, steps string) string {
	cfg, err := config.New(append([]string{"clients.count=3", "stop.versions=100"}, strings.Split(sets, "; ")...)...)
	if err != nil {
		t.Fatal(err)
	}
	r := &privateRun{State: newPrivateState(t, cfg), t: t}
	clients := none.New(3, 1)
	if cfg.Problem.IsPrepared() {
		clients.Timeline = &problem.Timeline{Steps: 100, Epoch: 2}
	}
	opening, _ := Opening(clients)
	r.add(append([]Entry{r.Identity()}, opening...)...)
	var facts Facts
	for step := range strings.SplitSeq("join 0, join 1, join 2, start, "+steps, ", ") {
		verb, number, _ := strings.Cut(step, " ")
		id := uint32(cmp.Or(number, "0")[0] - '0')
		if number == "any" {
			id = r.firstAwaitedClient()
		}
		switch verb {
		case "send":
			r.send(id, []float32{1})
		case "hold":
			facts.Held = append(facts.Held, id)
		case "train":
			facts.ScriptsWithoutCrash = append(facts.ScriptsWithoutCrash, id)
		case "crash":
			facts.RestartingScripts = append(facts.RestartingScripts, id)
		case "restart":
			facts.IsRestarting, facts.IsConnected = true, func(client uint32) bool { return client == id }
		default:
			kind := map[string]ledger.Kind{"join": ledger.Register, "start": ledger.Start, "retire": ledger.Retire}[verb]
			why := map[string]string{"stop": ledger.LeftStopped, "exclude": ledger.LeftExcluded, "finish": ledger.LeftExhausted}[verb]
			r.add(Command{Kind: cmp.Or(kind, ledger.Leave), Time: r.Time + 1, Client: id, Samples: 1, Why: why})
		}
		if r.AwaitsPlan() {
			r.add(r.MakePlan())
		}
	}
	switch p := r.DecideProgress(facts); {
	case p.Wait != nil:
		return fmt.Sprint("wait ", p.Wait.Code, " ", p.Wait.Clients)
	case p.Due.Kind == ledger.Flush:
		return "flush"
	case p.Due.Kind == ledger.Stop:
		return "stop " + p.Due.Why
	}
	return "advance"
}

func TestDecideProgress(t *testing.T) {
	const (
		buffer  = "aggregate={kind: fedbuff, size: 3}"
		rounds  = "aggregate.kind=fedavg"
		inTurns = "clients.concurrency=1; aggregate={kind: fedavg, deadline: 1m, separation: 3}"
		budgets = inTurns + "; problem.kind=program; privacy={kind: sample, rounds: 6}"
		oneTurn = "send any, send any, send any, "
	)
	for _, c := range [][3]string{
		{buffer, "send 0, lose 2", "advance"},
		{buffer, "send 0, send 1, lose 2", "wait buffer [2]"},
		{buffer, "send 0, send 1, lose 2, join 2", "advance"},
		{buffer, "send 0, send 1, lose 2, retire 2", "flush"},
		{buffer, "send 0, send 1, exclude 2", "flush"},
		{buffer, "send 0, finish 1, lose 2", "wait buffer [2]"},
		{rounds, "finish 0, finish 1, exclude 2", "stop finished"},
		{rounds, "finish 0, finish 1, lose 2", "wait absent [2]"},
		{rounds, "exclude 0, exclude 1, exclude 2", "stop error"},
		{rounds, "hold 1", "wait worker [1]"},
		{rounds, "send 1, hold 1", "advance"},
		{rounds, "stop 2, restart 0", "wait restart [1 2]"},
		{rounds, "lose 2, restart 0", "wait restart [1]"},
		{inTurns, oneTurn + "finish any", "stop finished"},
		// Only stop.time is worth waiting for: the deadline of an empty round commits nothing.
		{budgets, oneTurn + "lose any", "wait separation"},
		{budgets, oneTurn + "finish any", "stop budget"},
		{budgets + "; stop.time=1h", oneTurn + "finish any", "wait stop_time"},
	} {
		if got := playScenario(t, c[0], c[1]); !strings.HasPrefix(got, c[2]) {
			t.Errorf("%s: after %s: %q, want %q", c[0], c[1], got, c[2])
		}
	}
}

func TestTheManualExplainsEveryWait(t *testing.T) {
	page, err := os.ReadFile("../docs/troubleshooting.md")
	for _, code := range WaitCodes {
		if !strings.Contains(string(page), fmt.Sprintf("\n| `%s` |", code)) {
			t.Errorf("no row for %s (%v)", code, err)
		}
	}
}

func TestAScriptsRoundDoesNotWaitForARestart(t *testing.T) {
	const asynchronous = "problem={kind: program, prepared: true}"
	const waiting = asynchronous + "; problem.asynchronous=false"
	for _, c := range [][3]string{
		{asynchronous, "send 0, send 1, train 0, train 1, crash 2", "flush"},
		{asynchronous, "send 0, train 0, train 1, crash 2", "advance"},
		{asynchronous, "send 0, send 1, crash 2", "advance"},
		{waiting, "send 0, send 1, train 0, train 1, crash 2", "advance"},
	} {
		if got := playScenario(t, c[0], c[1]); got != c[2] {
			t.Errorf("%s: %s: got %q, want %q", c[0], c[1], got, c[2])
		}
	}
}
