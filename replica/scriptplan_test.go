package replica

import (
	"errors"
	"math"
	"testing"

	"github.com/google/go-cmp/cmp"

	"weir/compress"
	"weir/config"
	"weir/internal/semantics"
	"weir/ledger"
	"weir/problem"
	"weir/problem/none"
	"weir/protocol"
)

// timedProblem is a problem with the timeline of a prepared script.
type timedProblem struct{ problem.Problem[float32] }

func (p timedProblem) Describe() *problem.Description {
	d := *p.Problem.Describe()
	d.Timeline = &problem.Timeline{Steps: 2000, Epoch: 500}
	return &d
}

// scriptLog is the state of a prepared script's run with two clients.
type scriptLog struct {
	*State[float32]
	t *testing.T
}

func (l scriptLog) add(entries ...Entry) (last Effect) {
	l.t.Helper()
	for _, e := range entries {
		var err error
		if last, err = l.Apply(e.Append(nil)); err != nil {
			l.t.Fatal(err)
		}
	}
	return last
}

func startScriptLog(t *testing.T, rules ledger.Rules) scriptLog {
	t.Helper()
	c, err := config.New("problem={kind: program, command: [script], prepared: true}", "clients.count=2")
	if err != nil {
		t.Fatal(err)
	}
	s, err := New[float32](c.UnderRules(rules), nil)
	if err != nil {
		t.Fatal(err)
	}
	opening, err := Opening[float32](timedProblem{none.New(2, 5)})
	if err != nil {
		t.Fatal(err)
	}
	l, genesis := scriptLog{s, t}, s.Identity()
	genesis.Rules = rules
	l.add(genesis)
	l.add(opening...)
	l.add(Command{Kind: ledger.Register, Samples: 1}, Command{Kind: ledger.Register, Client: 1, Samples: 1}, Command{Kind: ledger.Start})
	return l
}

// trainRound sends the update of each awaited client, of which the second is three times slower.
func (l scriptLog) trainRound() {
	for client := range uint32(2) {
		n := l.Note(client)
		if !n.Awaited {
			continue
		}
		id := compress.ID{Client: client, Seq: n.Seq, Base: n.Base}
		c := ledger.Command{
			Kind: ledger.Admit, Time: l.Time + 1e6, Client: client, Seq: n.Seq, Base: n.Base, Samples: 4, Loss: 2, Cosine: math.NaN(),
			Steps: uint64(n.Steps),
		}
		metrics := problem.Metrics{{Name: problem.StepSecondsMetric, Value: 0.01 * float64(1+2*client)}}
		report := protocol.Report{Report: problem.Report{Steps: n.Steps, Metrics: metrics}}
		l.add(&Admission{Command: c, Report: report, Frame: update(l.t, l.Model, id)})
	}
}

// A run whose leader logs its plans trains as one of release 0.9.0, whose nodes compute them.
func TestLoggedPlansGiveTheRunOfComputedOnes(t *testing.T) {
	logged, computed := startScriptLog(t, ledger.NewestRules), startScriptLog(t, semantics.Release090)
	for range 12 {
		if computed.AwaitsPlan() || !logged.AwaitsPlan() {
			t.Fatalf("a plan is awaited: %v by the old rules, and %v by the new ones", computed.AwaitsPlan(), logged.AwaitsPlan())
		}
		logged.add(logged.MakePlan())
		if diff := cmp.Diff(computed.Journal.Plans, logged.Journal.Plans); diff != "" {
			t.Fatal(diff)
		}
		logged.trainRound()
		computed.trainRound()
	}
	if logged.Model.Digest() != computed.Model.Digest() || logged.Ledger.Version() != 12 || logged.Note(0).Seq != 12 {
		t.Errorf("the models differ, at the versions %d and %d", logged.Ledger.Version(), computed.Ledger.Version())
	}
}

// The state follows the plan in the log, whatever its own planner would say.
func TestTheLoggedPlanDecides(t *testing.T) {
	l := startScriptLog(t, ledger.NewestRules)
	plan := l.MakePlan()
	plan.Budget.Span, plan.Rounds[0].Steps, plan.Rounds[1].Steps = 77, 55, 0
	e := l.add(plan)
	first, second := l.Note(plan.Rounds[0].Client), l.Note(plan.Rounds[1].Client)
	if len(e.Decision.Assign) != 1 || first.Steps != 55 || first.Budget.Span != 77 || second.Awaited || second.Seq != 0 {
		t.Errorf("%d rounds begin; the clients are told %+v and %+v", len(e.Decision.Assign), first, second)
	}
	if l.trainRound(); l.Ledger.SpentSteps() != 77 {
		t.Errorf("the version stands at step %d", l.Ledger.SpentSteps())
	}
}

func TestNothingHappensBeforeAPlan(t *testing.T) {
	l := startScriptLog(t, ledger.NewestRules)
	first := l.MakePlan()
	l.add(first)
	l.trainRound()
	l.add(first, Command{Kind: ledger.Stop, Time: l.Time, Why: "enough"}) // a deposed leader's repetition, and a later entry
	if n := l.Note(0); !l.AwaitsPlan() || n.Awaited || n.Seq != 1 || l.Ledger.Stopped() != "" {
		t.Errorf("before the plan, client 0 is told %+v, and the run is stopped by %q", n, l.Ledger.Stopped())
	}
	if _, err := l.Snapshot(); err == nil {
		t.Error("a snapshot lacks the deferred entries")
	}
	if l.add(l.MakePlan()); l.Waits() || l.Ledger.Stopped() != "enough" {
		t.Errorf("after the plan, the run is stopped by %q", l.Ledger.Stopped())
	}
}

func TestAPlanWithoutAStepIsMalformed(t *testing.T) {
	l := startScriptLog(t, ledger.NewestRules)
	plan := l.MakePlan()
	plan.Rounds[0].Steps, plan.Rounds[1].Steps = 0, 0
	if _, err := l.Apply(plan.Append(nil)); !errors.Is(err, ErrEntry) {
		t.Errorf("got %v", err)
	}
}
