package coordinator

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"weir/coordinator/web"
	"weir/record"
)

// The oracle for statements: a lasting fault of a worker is named in time, and only by its own alarm.

// workerFaults gives the alarm for each fault that holds up the rounds of a worker that still answers.
var workerFaults = map[string]string{"hang trainer": web.HungClient, "break disk": web.WorkerDisk}

// namingTimeout exceeds the 30 s after which a client's first rounds are overdue.
const namingTimeout = 45 * time.Second

// hang blocks the rounds of client 0 while it is on.
type hang struct{ isOn, hasBegun atomic.Bool }

func (h *hang) wait(ctx context.Context, client int) {
	for h != nil && client == 0 && h.isOn.Load() && ctx.Err() == nil {
		h.hasBegun.Store(true)
		sleepMs(100)
	}
}

// drawWorkerFaults has a random stream of its own, so that a seed keeps the rest of its plan. The faults
// come first, while the rounds have their usual durations, and are repeated.
func (p *swarmPlan) drawWorkerFaults(seed uint64) {
	r := rand.New(rand.NewPCG(seed, 103))
	if r.IntN(4) > 0 || p.Sets[0] == logisticProblem || p.Lossy || p.StartGapMs > 1000 || strings.Contains(fmt.Sprint(p.Sets), "secure") {
		return
	}
	kind := pick(r, sorted(workerFaults)...)
	for range 2 {
		p.Faults = slices.Insert(p.Faults, 0, swarmFault{Kind: kind, AfterMs: r.IntN(2000), ForMs: r.IntN(60000)})
	}
}

// holdUpWorker keeps a fault of client 0's worker up until its alarm is raised, and then for the fault's time.
func (s *swarmLab) holdUpWorker(f swarmFault) error {
	if !pollUntil(10*time.Second, func() bool { return s.readStatus().Version > 0 }) || s.readStatus().Stopped != "" {
		return nil
	}
	s.log.Info("fault: " + f.Kind)
	if f.Kind == "break disk" {
		defer s.breakDisk(siteName(0))()
	} else {
		s.hang.hasBegun.Store(false)
		s.hang.isOn.Store(true)
		defer s.hang.isOn.Store(false)
	}
	leader := s.findStatus(s.findLeader())
	isNamed := func() bool { return leader.alarms.Counts()[workerFaults[f.Kind]] > 0 }
	readClient := func() web.ClientStatus { return leader.clientStatuses()[0] }
	if !pollUntil(10*time.Second, func() bool { return isNamed() || s.hang.hasBegun.Load() }) {
		return nil // the worker has had no round to hold up
	}
	if !pollUntil(namingTimeout, func() bool { return isNamed() || s.readStatus().Stopped != "" }) && s.cfg.Staleness.Cutoff == 0 &&
		readClient().State == web.Working {
		return fmt.Errorf("statements: %s is not named after %v: %+v", f.Kind, namingTimeout, readClient())
	}
	if isNamed() {
		s.outcomes = append(s.outcomes, "named: "+f.Kind)
	}
	sleepMs(f.ForMs)
	return nil
}

func (p *swarmPlan) breaksDisk() bool {
	return slices.ContainsFunc(p.Faults, func(f swarmFault) bool { return f.Kind == "break disk" })
}

// explainsExit accepts the error of a worker whose disk is still broken when the run ends.
func (s *swarmLab) explainsExit(err error) bool {
	return s.plan.breaksDisk() && strings.Contains(err.Error(), "writing its state file")
}

// checkAlarms checks that the plan has the cause that each recorded alarm names.
func (s *swarmLab) checkAlarms(summary *record.Summary) error {
	hasOtherFaults := slices.ContainsFunc(s.plan.Faults, func(f swarmFault) bool { return f.Kind != "break disk" })
	for _, e := range summary.Events {
		blamesDisk, blamesTrainer := strings.Contains(e.Text, "cannot write to its disk"), strings.Contains(e.Text, "has been training for")
		if e.Kind == record.AlarmRaised && (blamesDisk && !s.plan.breaksDisk() || blamesTrainer && !hasOtherFaults) {
			return fmt.Errorf("statements: no fault explains %q", e.Text)
		}
	}
	return nil
}
