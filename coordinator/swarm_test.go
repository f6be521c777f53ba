package coordinator

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/suite"
)

// The swarm test crosses random configs with random faults, of which some last. Every run must finish, or
// state a wait whose remedy finishes it. CONTRIBUTING.md says how to use the test.
//
// A seed fixes the plan, but neither the goroutines' order nor raft's timers. Every plan must therefore
// pass in every order, and a failing one may need several repetitions to fail again.

var (
	firstSwarmSeed = flag.Uint64("swarm.from", 0, "seed of the first plan of TestSwarm_Full; 0 takes it from the clock")
	givenSwarmPlan = flag.String("swarm.plan", "", "a plan in JSON, which TestSwarm runs in place of its own")
	shrinksPlans   = flag.Bool("swarm.shrink", false, "reduce a failing plan to the settings and faults that it needs")
)

func TestSwarm(t *testing.T) {
	if *givenSwarmPlan != "" {
		requirePlanPasses(t, decodePlan(t, *givenSwarmPlan))
		return
	}
	runSwarm(t, suite.Seed(), 10)
}

func TestSwarm_Long(t *testing.T) {
	suite.Long(t)
	runSwarm(t, suite.Seed()+10, suite.Repeats(20, 200))
}

func TestSwarm_Full(t *testing.T) {
	suite.Full(t)
	if *firstSwarmSeed == 0 {
		*firstSwarmSeed = uint64(time.Now().UnixMilli())
	}
	runSwarm(t, *firstSwarmSeed, suite.Repeats(1000, 1000))
}

// Each plan in testdata/swarm has found a fault.
func TestSwarmPlansThatFailed_Long(t *testing.T) {
	suite.Long(t)
	files, _ := filepath.Glob("testdata/swarm/*.json")
	if len(files) == 0 {
		t.Fatal("no plans")
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) { requirePlanPasses(t, decodePlan(t, read(t, file))) })
	}
}

func runSwarm(t *testing.T, firstSeed uint64, plans int) {
	counts := map[string]int{}
	for seed := firstSeed; seed < firstSeed+uint64(plans); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			for _, outcome := range requirePlanPasses(t, drawPlan(seed)) {
				counts[outcome]++
			}
		})
	}
	t.Logf("%d plans from seed %d: %v", plans, firstSeed, counts)
}

func decodePlan(t *testing.T, text string) (p swarmPlan) {
	if err := json.Unmarshal([]byte(text), &p); err != nil {
		t.Fatal(err)
	}
	return p
}

func requirePlanPasses(t *testing.T, p swarmPlan) []string {
	defer func() {
		if text, _ := json.Marshal(p); t.Failed() {
			t.Logf("repeat with: -run 'TestSwarm$' -v -logs -swarm.plan '%s'", text)
		}
	}()
	outcomes, err := playPlan(t, p)
	if err == nil {
		return outcomes
	}
	check, _, _ := strings.Cut(err.Error(), ":")
	failsAlike := func(q swarmPlan) bool {
		_, err := playPlan(t, q)
		return err != nil && strings.HasPrefix(err.Error(), check)
	}
	for *shrinksPlans {
		smaller := p.listSmaller()
		i := slices.IndexFunc(smaller, failsAlike)
		if i < 0 {
			break
		}
		p = smaller[i]
	}
	t.Error(err)
	return nil
}

// playPlan returns the waits and the endings of a plan's run. An error begins with the name of its check.
func playPlan(t *testing.T, p swarmPlan) (outcomes []string, err error) {
	synctest.Test(t, func(t *testing.T) {
		s := newSwarmLab(t, p)
		stopWatching := s.watchStatus()
		err = cmp.Or(s.play(), stopWatching())
		if s.stopAll(); err == nil {
			err = s.checkRecords()
		}
		outcomes = s.outcomes
	})
	runtime.GC() // pools keep the buffers of snapshots for two cycles, so the heap would grow with every plan
	return outcomes, err
}
