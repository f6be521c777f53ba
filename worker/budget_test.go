package worker

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"weir/config"
	"weir/privacy"
	"weir/privacy/budget"
	"weir/problem"
)

// withRounds is one client whose budget pays for some rounds of a run that wants many more.
func withRounds(rounds, pipeline int) func(*config.Config) {
	return func(c *config.Config) {
		alone(c)
		c.Privacy.Kind = privacy.Sample{Guarantee: privacy.Guarantee{Epsilon: 2, Delta: 1e-5, Clip: 1}, Rate: 0.02, Rounds: rounds}
		c.Local.Steps, c.Local.Epochs, c.Local.Pipeline, c.Stop.Versions = 10, 0, pipeline, 1000
	}
}

func newSiteBudget(t *testing.T, epsilon float64) *SiteBudget {
	t.Helper()
	b := &SiteBudget{Budget: budget.Budget{File: filepath.Join(t.TempDir(), "budget"), Epsilon: epsilon, Delta: 1e-5}, Run: "1"}
	if _, err := b.Create(t.Context()); err != nil {
		t.Fatal(err)
	}
	return b
}

// countCharges returns the lines after the header, without the help of package budget.
func countCharges(file string) int {
	text, _ := os.ReadFile(file)
	return max(0, strings.Count(string(text), "\n")-1)
}

// hostBriefly hosts the clients for long enough to use any budget of these tests.
func (r *testCluster) hostBriefly(t *testing.T, adapt func(*Config)) error {
	t.Helper()
	ctx, end := context.WithTimeout(t.Context(), 30*time.Second)
	defer end()
	if err := r.host(ctx, t, adapt); !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return nil
}

func TestAClientDeliversWhatItPaidForAndLeaves(t *testing.T) {
	for pipeline := range 2 {
		inRun(t, withRounds(4, pipeline), func(t *testing.T, r *testCluster) {
			var begun atomic.Int64
			var isPresent bool
			r.toy.begins = func(problem.Round) { begun.Add(1) }
			time.AfterFunc(20*time.Second, func() { r.leader.do(func() { isPresent = r.leader.clients[0].present }) })
			err := r.hostBriefly(t, nil)
			// Without its account, the client still has the numbers of its rounds.
			err = errors.Join(err, os.Remove(filepath.Join(r.dir, "client-0.budget")), r.hostBriefly(t, nil))
			r.leader.do(func() {
				if err != nil || begun.Load() != 4 || r.leader.counts.committed != 4 || isPresent {
					t.Errorf("pipeline %d: %d rounds begun, %+v, present: %t, %v", pipeline, begun.Load(), r.leader.counts, isPresent, err)
				}
			})
		})
	}
}

// The worker is killed at one point of every other round, and restarted. Whenever a round begins, both
// accounts must already have its charge, and repeated rounds must not stretch the budget.
func TestChargesAreNeverFewerThanRoundsBegun(t *testing.T) {
	const rounds = 6
	for point := afterTraining; point <= afterOutcome; point++ {
		inRun(t, withRounds(rounds, 0), func(t *testing.T, r *testCluster) {
			site := newSiteBudget(t, 8)
			var begun, passes atomic.Int64
			r.toy.begins = func(problem.Round) {
				n, own := int(begun.Add(1)), countCharges(filepath.Join(r.dir, "client-0.budget"))
				if own < n || countCharges(site.File) < n {
					t.Errorf("point %d: round %d begins with %d own charges, and %d of the site", point, n, own, countCharges(site.File))
				}
			}
			kills, err := -1, errSimulatedCrash
			for ; errors.Is(err, errSimulatedCrash); kills++ {
				err = r.hostBriefly(t, func(c *Config) {
					c.Rules.Budget = site
					c.shouldCrash = func(at crashPoint, _ uint32) bool { return at == point && passes.Add(1)%2 == 0 }
				})
			}
			if err != nil || kills < 2 || begun.Load() > rounds || begun.Load() < rounds/2 || countCharges(site.File) > rounds {
				t.Errorf("point %d: %d kills, %d rounds begun, %d charges: %v", point, kills, begun.Load(), countCharges(site.File), err)
			}
		})
	}
}

func TestNoRoundBeginsBeyondTheSiteBudget(t *testing.T) {
	inRun(t, withRounds(4, 0), func(t *testing.T, r *testCluster) {
		site := newSiteBudget(t, 8)
		run := testConfig(t, withRounds(4, 0))
		plan, _ := run.SamplePlan()
		chargeErr := site.Charge(t.Context(), plan, budget.Payer{Run: "earlier"})
		a, err := site.Read(t.Context())
		if errors.Join(chargeErr, err) != nil {
			t.Fatal(chargeErr, err)
		}
		site.Epsilon -= a.Allowance - 3.5*a.Spent // two and a half more rounds
		var begun atomic.Int64
		r.toy.begins = func(problem.Round) { begun.Add(1) }
		withSite := func(c *Config) { c.Rules.Budget = site }
		if err := r.hostBriefly(t, withSite); err != nil || begun.Load() != 2 {
			t.Errorf("%d rounds begun: %v", begun.Load(), err)
		}
		site.Epsilon = 8
		if err := errors.Join(os.Remove(site.File), r.hostBriefly(t, withSite)); !errors.Is(err, fs.ErrNotExist) || begun.Load() != 2 {
			t.Errorf("without the site's account, %d rounds begun: %v", begun.Load(), err)
		}
	})
}

// The check precedes the opening of the problem, which already reads the data.
func TestAWorkerWithASiteBudgetOpensNoOtherKindOfRun(t *testing.T) {
	cfg := Config{Run: testConfig(t, nil), Rules: SitePolicy{Budget: newSiteBudget(t, 8)}}
	cfg.Run.Problem.Config = nil // opening it would panic
	err := openAndServe[float32](t.Context(), cfg)
	if err == nil || !strings.Contains(err.Error(), "privacy.kind must be sample, not none") {
		t.Error(err)
	}
}
