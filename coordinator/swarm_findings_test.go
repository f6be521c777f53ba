package coordinator

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"weir/internal/finding"
	"weir/record"
	"weir/report/causes"
)

// The oracle for findings watches the leader's status throughout every plan.

// standstillTimeout is minStandstill, and time for a leader whose clock stands still while its disk is slow.
const standstillTimeout = minStandstill + 10*time.Second

// hangingPrograms has the user's programs, each with what a standstill names while it hangs.
var hangingPrograms = map[string][]string{
	"start": {"model"}, "train": {"rounds"}, "evaluate": {"evaluation", "rounds"}, "combine": {"combine"}, "select": {"select"},
}

// drawHang has a random stream of its own, so that a seed keeps the rest of its plan. A hang takes the place of
// the faults whose checks rest on the rounds' usual durations.
func (p *swarmPlan) drawHang(seed uint64) {
	r := rand.New(rand.NewPCG(seed, 120))
	if r.IntN(5) > 0 || !strings.Contains(p.Sets[0], "wards") || strings.Contains(fmt.Sprint(p.Sets), "secure") {
		return
	}
	p.Hang = pick(r, "start", "train", "train", "evaluate", "combine", "select")
	p.HangsAtOnce = r.IntN(2) == 0 || p.Hang == "start"
	p.addIfValid(map[string][]string{"select": {"selection.kind=logged"}, "combine": {aggregationProgram}}[p.Hang]...)
	p.Faults = slices.DeleteFunc(p.Faults, func(f swarmFault) bool { return slices.Contains(trainerFaultKinds, f.Kind) })
}

// keepHanging lets the plan's program hang until the status has named what is open, or the run is over.
func (s *swarmLab) keepHanging() error {
	lacksProgram := s.plan.Hang == "select" && !s.cfg.Selection.UsesProgram() || s.plan.Hang == "combine" && !s.cfg.Combines()
	if s.plan.Hang == "" || lacksProgram { // some settings rule the program out
		return nil
	}
	defer s.typo.hangs.Store(false)
	if !s.plan.HangsAtOnce {
		pollUntil(10*time.Second, func() bool { return s.readStatus().Version > 0 })
		s.typo.hangs.Store(true)
	}
	open, isOver := "", false
	pollUntil(stallTimeout, func() bool {
		n := s.findStatus(s.findLeader())
		open = findStandstill(n).Subject.Name
		// A lost message may hold up the run before it has called the program, and the status then names that first.
		isEarlier := s.plan.Lossy && !slices.Contains(hangingPrograms[s.plan.Hang], open) && open != "wait"
		isOver = n != nil && n.nodeStatus().Finished || s.plan.Exits && s.readStatus().Stopped != ""
		return open != "" && !isEarlier || isOver
	})
	if isOver && s.plan.Lossy {
		return nil
	}
	if open == "" || open == "wait" || open == "start" { // watchStatus checks that a standstill is named at all
		return nil
	}
	s.outcomes = append(s.outcomes, "named: hang in "+s.plan.Hang)
	if !slices.Contains(hangingPrograms[s.plan.Hang], open) {
		return fmt.Errorf("standstill: %s hangs, but the status says: %w", s.plan.Hang, findStandstill(s.findStatus(s.findLeader())))
	}
	return nil
}

func findStandstill(n *nodeProbe) (none finding.Finding) {
	if n == nil {
		return none
	}
	for _, f := range n.listPassingFindings() {
		if f.Kind == finding.Standstill {
			return f
		}
	}
	return none
}

// slowsLinks reports whether the plan delays or drops any message between two running processes.
func (p *swarmPlan) slowsLinks() bool {
	sets := fmt.Sprint(p.Sets)
	isCrowded := strings.Contains(sets, "kind: none") // its uploads wait for their turns
	return p.Lossy || isCrowded || strings.Contains(sets, "clients.link") ||
		p.hasFault("slow links", "slow queues", "slow processes", "cut", "freeze")
}

// watchStatus checks every second that a lasting standstill is named, and that no sound link is blamed. The
// returned function ends that, and returns the first failure.
func (s *swarmLab) watchStatus() (stop func() error) {
	type progress struct {
		leader          *sessionTable
		version, sent   uint64
		evaluated       uint64
		model           float64
		isOver, started bool
	}
	var last progress
	since := time.Now()
	check := func(n *nodeProbe) error {
		status := n.runStatus()
		now := progress{
			n.findSessions(), status.Version, status.Updates.Sent, *cmp.Or(status.EvaluatedVersion, new(uint64(math.MaxUint64))),
			status.Model, status.Stopped != "", n.statusView.Load().started,
		}
		if now != last || n.nodeStatus().Finished {
			last, since = now, time.Now()
		}
		if time.Since(since) > standstillTimeout && findStandstill(n).Kind == "" {
			return fmt.Errorf("standstill: nothing has advanced at version %d for %v, and the status does not say so", now.version, time.Since(since))
		}
		status.Workers = n.workerStatuses()
		status.NameSlowWorkers()
		for _, f := range append(status.Findings, n.listPassingFindings()...) {
			if isLink := f.Kind == finding.SlowLink || f.Kind == finding.SlowWorkerLink; isLink && !s.plan.slowsLinks() {
				return fmt.Errorf("links: the status says: %w", f)
			}
		}
		return nil
	}
	stopping, result := make(chan struct{}), make(chan error)
	go func() {
		var err error
		for {
			select {
			case <-stopping:
				result <- err
				return
			case <-time.After(time.Second):
			}
			for _, id := range s.ids {
				if n := s.findStatus(id); err == nil && n != nil && n.findSessions() != nil {
					err = check(n)
				}
			}
		}
	}()
	return func() error {
		close(stopping)
		return <-result
	}
}

// maxSoundTransferSeconds bounds all transfers on a run's critical path, if each message takes a millisecond.
const maxSoundTransferSeconds = 3

// checkLinks checks that the report blames no sound link.
func (s *swarmLab) checkLinks(r *record.Loaded) error {
	analysis := causes.Analyse(r)
	shares := analysis.Shares()
	if s.plan.slowsLinks() || shares == nil {
		return nil
	}
	if phase := shares.Culprit.Phase; phase == causes.Upload.String() || phase == causes.Download.String() {
		return fmt.Errorf("links: the report says that the run has waited for the phase %s: %+v", phase, shares.Phases)
	}
	if seconds := shares.Seconds * (shares.Phases[causes.Upload] + shares.Phases[causes.Download]); seconds > maxSoundTransferSeconds {
		return fmt.Errorf("links: the report says that the run has waited %.3g of %.3g s for transfers: %+v", seconds, shares.Seconds, shares.Phases)
	}
	_, found := analysis.Diagnose(shares)
	for _, f := range found {
		if f.Resource != causes.WorkerCompute && f.Resource != causes.NodeDisk {
			return fmt.Errorf("links: the report blames %+v", f)
		}
	}
	return nil
}
