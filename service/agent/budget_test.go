package agent

import (
	"errors"
	"os"
	"strings"
	"testing"

	"weir/config"
	"weir/internal/json"
	"weir/privacy/budget"
	"weir/service"
	"weir/worker"
)

const hospitalPrivacy = "{kind: sample, epsilon: 2, delta: 1e-5, clip: 1, rate: 0.02, rounds: 30"

// newBudgetedSite returns a site with an open account, and a run that gives it one client.
func newBudgetedSite(t *testing.T, leaves, privacy string) (*agent, *service.Run, *siteRunState) {
	t.Helper()
	a, r, o := newSharedSite(t, "leaves: "+leaves, "")
	r.Seats[0].Clients[0].Count = 1
	writeFile(t, o.ConfigPath(a.Dir), "problem: {kind: program, command: [t]}\nlocal: {steps: 10}\nprivacy: "+privacy)
	b, err := ReadPrivacyBudget(a.Dir)
	if err == nil {
		_, err = b.Create(t.Context())
	}
	if err == nil {
		o.cfg, err = config.Load(o.ConfigPath(a.Dir), nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	return a, r, o
}

// payRounds charges rounds as the run's worker would, from the rules that the agent writes for it.
func payRounds(t *testing.T, a *agent, r *service.Run, o *siteRunState, rounds int) {
	t.Helper()
	var rules worker.SitePolicy
	plan, err := o.cfg.SamplePlan()
	o.Place = 1
	err = errors.Join(err, json.Unmarshal(a.buildWorkerJob(new(service.View), r, o, a.Dir).Files[workerPolicyFile], &rules))
	for range rounds {
		err = errors.Join(err, rules.Budget.Charge(t.Context(), plan, budget.Payer{Run: rules.Budget.Run}))
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestASiteBudgetOfEpsilon8Admits15RunsOfEpsilon2(t *testing.T) {
	a, r, o := newBudgetedSite(t, "{epsilon: 8, delta: 1e-5}", hospitalPrivacy+"}")
	for o.Run = 1; o.Run <= 15; o.Run++ {
		if got := a.decideRunStatus(t.Context(), new(service.View), r, o); got.Say != service.StatusReady {
			t.Fatalf("run %d: %+v", o.Run, got)
		}
		payRounds(t, a, r, o, 30)
	}
	got := a.decideRunStatus(t.Context(), new(service.View), r, o)
	if got.Say != service.StatusRefused || !strings.Contains(got.Why, "is left") {
		t.Errorf("run 16: %+v", got)
	}
}

func TestARunInProgressKeepsItsShareOfTheBudget(t *testing.T) {
	a, r, o := newBudgetedSite(t, "{epsilon: 2.5}", hospitalPrivacy+"}")
	payRounds(t, a, r, o, 1)
	next := *o
	next.Run, o.Started, r.State = 2, 1, service.Running
	a.runStates = map[uint64]*siteRunState{r.Number: o}
	running, ended := &service.View{Runs: []service.Run{*r}}, new(service.View)
	if err := errors.Join(a.checkBudget(t.Context(), running, r, o), a.checkBudget(t.Context(), ended, r, &next)); err != nil {
		t.Error(err)
	}
	if err := a.checkBudget(t.Context(), running, r, &next); err == nil {
		t.Error("two runs were promised the same share")
	}
}

func TestASiteWithABudgetRefusesWhatItCannotAccountFor(t *testing.T) {
	for _, c := range []struct {
		leaves, privacy string
		change          func(r *service.Run, account string)
		why             string
	}{
		{"{epsilon: 2}", hospitalPrivacy + "}", nil, ""},
		{"{epsilon: 2}", hospitalPrivacy + "}", func(r *service.Run, _ string) { r.Seats[0].Clients[0].Count = 2 }, "costs 200%"},
		{"{epsilon: 8}", "{kind: none}", nil, "must be sample"},
		{"{epsilon: 8}", hospitalPrivacy + ", test: public}", nil, "leaves.evaluations"},
		{"{epsilon: 8, evaluations: true}", hospitalPrivacy + ", test: public}", nil, ""},
		{"{epsilon: 8}", hospitalPrivacy + "}", func(_ *service.Run, account string) { os.Remove(account) }, "has no account"},
		{"{epsilon: 8}", hospitalPrivacy + "}", func(_ *service.Run, account string) { writeFile(t, account, "") }, "cannot be read"},
	} {
		a, r, o := newBudgetedSite(t, c.leaves, c.privacy)
		if c.change != nil {
			c.change(r, a.workerBudget(o).File)
		}
		got := a.decideRunStatus(t.Context(), new(service.View), r, o)
		if (got.Say == service.StatusReady) != (c.why == "") || !strings.Contains(got.Why, c.why) || strings.Contains(got.Why, a.Dir) {
			t.Errorf("%s with %s: %+v", c.leaves, c.privacy, got)
		}
	}
}

func TestBudgetKeysWithoutEpsilonAreAnError(t *testing.T) {
	if _, err := parseSiteConfig("site", []byte("leaves: {delta: 1e-6}")); err == nil || !strings.Contains(err.Error(), "leaves.epsilon") {
		t.Error(err)
	}
}
