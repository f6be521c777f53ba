package service

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"weir/internal/words"
)

// Timeouts of the scheduler, in milliseconds.
const (
	offlineTimeoutMillis    = 5_000   // a machine that has not reported for this long counts as offline
	siteAnswerTimeoutMillis = 10_000  // how long a run waits for sites that it could start without
	ReassignTimeoutMillis   = 600_000 // the clients of a shared-data site are reassigned after it is offline this long
)

// Liveness is the leader's unreplicated knowledge of the machines: their latest reports.
type Liveness struct {
	Now   int64                 // current time in Unix milliseconds
	Since int64                 // when this server became leader
	Heard map[string]LastReport // the latest report, by machine name

	Retention int64 // milliseconds after which a finished run is deleted; 0 is never
}

// LastReport is a machine's latest report, with its arrival time in Unix milliseconds.
type LastReport struct {
	Report
	At int64
}

// millisSinceLastReport returns the time since a machine's last report, at most since this leader
// started.
func (s *Liveness) millisSinceLastReport(machine string) int64 {
	return s.Now - max(s.Heard[machine].At, s.Since)
}

// IsOffline reports whether a machine has been silent for longer than offlineTimeoutMillis.
func (s *Liveness) IsOffline(machine string) bool {
	return s.millisSinceLastReport(machine) > offlineTimeoutMillis
}

// Plan is the scheduler's decision for a service state and the machines' reports.
type Plan struct {
	Next      *Command          // the command to propose; nil if there is nothing to do
	Waits     map[uint64]string // by run: what it waits for, or which sites are not taking part
	Undecided map[uint64]bool   // by run: machines are still expected to answer

	publicWaits map[uint64]string // by run: Waits without the sites' reasons, where it names sites by their status
}

// planner holds the working state while a Plan is computed.
type planner struct {
	Plan
	*State
	*Liveness
	isMember              map[string]bool
	reservedRunsByMachine map[string][]uint64 // by machine: the runs that are active there, or next in line
	slotInUse             [MaxActiveRuns + 1]bool
}

// Plan is the scheduler: it decides the next command, and explains why each run waits.
//
// Runs start in order of submission. A run starts when the ready sites cover enough of its clients
// and all have spare capacity. Until then no later run overtakes it at those sites. A run that
// waits for a review or for an offline site reserves no site.
func (st *State) Plan(s *Liveness) Plan {
	p := planner{State: st, Liveness: s, isMember: map[string]bool{}, reservedRunsByMachine: map[string][]uint64{}}
	p.Waits, p.publicWaits, p.Undecided = map[uint64]string{}, map[uint64]string{}, map[uint64]bool{}
	for _, m := range st.Members {
		p.isMember[m.Name] = true
		if h, heard := s.Heard[m.Name]; heard && !h.Learns && (!m.Works || m.Own != h.Own) {
			p.propose(Command{Kind: CmdActivate, Member: Member{Name: m.Name, Own: h.Own}})
		}
	}
	for _, r := range st.Runs {
		if r.State.IsActive() {
			p.slotInUse[r.Slot] = true
			p.reserveMachines(r.Number, r.Servers...)
			p.reserveMachines(r.Number, selectSites(r.Seats, func(s SiteAssignment) bool { return s.Key != "" })...)
		}
	}
	for _, r := range st.Runs {
		if r.State.IsActive() && !p.finishIfEnded(&r) && r.State == Running {
			p.rebalanceClients(&r)
		}
		if r.State.IsActive() {
			p.noteFullDisks(&r)
		}
	}
	for _, r := range st.Runs {
		if r.State == Queued {
			p.scheduleRun(&r)
		}
	}
	p.deleteExpiredRun()
	return p.Plan
}

// noteFullDisks adds the servers whose disk is full to the reasons why an active run waits.
func (p *planner) noteFullDisks(r *Run) {
	for _, name := range p.filterOnline(r.Servers) {
		if p.Heard[name].Answers[r.Number].Say == StatusPaused {
			for _, waits := range []map[uint64]string{p.Waits, p.publicWaits} {
				waits[r.Number] = strings.TrimSuffix(name+" has a full disk; "+waits[r.Number], "; ")
			}
		}
	}
}

// propose makes c the plan's next command, unless the plan already has one.
func (p *planner) propose(c Command) {
	if p.Next == nil {
		p.Next = &c
	}
}

func (p *planner) reserveMachines(run uint64, machines ...string) {
	for _, m := range machines {
		p.reservedRunsByMachine[m] = append(p.reservedRunsByMachine[m], run)
	}
}

func (p *planner) isAtCapacity(machine string) bool {
	return len(p.reservedRunsByMachine[machine]) >= p.Heard[machine].Runs
}

// filterOnline returns those of the machines that are members and not offline.
func (p *planner) filterOnline(machines []string) []string {
	return slices.DeleteFunc(slices.Clone(machines), func(m string) bool { return !p.isMember[m] || p.IsOffline(m) })
}

// finishIfEnded proposes to finish a run whose nodes have ended or cannot work. It reports whether
// the run has ended, even if the command must still wait for the other servers.
func (p *planner) finishIfEnded(r *Run) bool {
	var end Answer
	failure := "too many of its servers have left the service"
	online, finished := p.filterOnline(r.Servers), 0
	lost := countMatching(r.Servers, func(name string) bool { return !p.isMember[name] })
	silent := len(online)
	for _, name := range online {
		switch a := p.Heard[name].Answers[r.Number]; a.Say {
		case StatusFinished:
			if finished, silent = finished+1, silent-1; end.Say == "" || a.Long {
				end = a
			}
		case StatusRefused:
			lost, silent, failure = lost+1, silent-1, name+": "+a.Why
		}
	}
	switch {
	case finished > 0 && (silent == 0 || end.Long):
	case finished == 0 && 2*lost >= len(r.Servers):
		end = Answer{State: Failed, Why: failure}
	default:
		return finished > 0
	}
	t := p.tallySites(r)
	result := Run{Number: r.Number, PublicResult: end.Why, Metric: end.Metric}
	switch {
	case len(r.Servers) == 0: // see failQueuedRun
		result.Refusals = t.describeRefusals()
		end.Why = cmp.Or(result.Refusals, "its sites refused it")
	case end.State == Stopped && r.isRefused(&t):
		result.Refusals = t.describeRefusals()
		end.State, end.Why = Failed, strings.TrimSuffix(result.Refusals+"; "+end.Why, "; ")
	case end.State != Failed && len(t.refusingSites) > 0:
		result.PublicResult = strings.TrimPrefix(end.Why+"; "+t.withoutReasons().describeRefusals(), "; ")
		result.Refusals = t.describeRefusals()
		end.Why = strings.TrimPrefix(end.Why+"; "+result.Refusals, "; ")
	}
	result.State, result.Result = end.State, end.Why
	if end.State == Failed { // a trainer's error may quote data
		result.PublicResult = ""
	}
	p.propose(Command{Kind: CmdFinish, Run: result})
	return true
}

// scheduleRun starts a queued run if it can, and otherwise records what the run waits for.
func (p *planner) scheduleRun(r *Run) {
	t, servers := p.tallySites(r), p.activeMemberNames(RoleServer)
	if !p.isSubmitterStillMember(r) {
		p.propose(Command{Kind: CmdStop, Run: Run{Number: r.Number}})
		return
	}
	if r.isRefused(&t) && p.Now-max(r.Submitted, p.Since) >= siteAnswerTimeoutMillis {
		p.failQueuedRun(r)
		return
	}
	online := p.filterOnline(servers)
	awaitsReports := slices.ContainsFunc(online, func(name string) bool { return p.Heard[name].At == 0 })
	p.Undecided[r.Number] = len(online) == 0 || awaitsReports ||
		len(t.unansweredSites) > 0 && p.Now-max(r.Submitted, p.Since) < siteAnswerTimeoutMillis
	if enough := r.countCoveredClients(t.readySites) >= r.Least || len(r.Seats) == 0; !enough || p.Undecided[r.Number] {
		p.Waits[r.Number], p.publicWaits[r.Number] = cmp.Or(t.String(), "for the servers"), t.withoutReasons().String()
		if p.Undecided[r.Number] { // the run keeps its place in the queue
			p.reserveMachines(r.Number, slices.Concat(t.readySites, t.unansweredSites)...)
		} else {
			p.Waits[r.Number] += r.describeSiteShortfall(&t)
		}
		return
	}
	build, lacking := p.chooseBuild(online, t.readySites)
	if ready := slices.DeleteFunc(slices.Clone(t.readySites), func(s string) bool {
		return slices.Contains(lacking, s)
	}); len(lacking) > 0 {
		if len(ready)+len(lacking) > len(t.readySites) || r.countCoveredClients(ready) < r.Least {
			// A server or too many sites lack the build.
			p.Waits[r.Number] = fmt.Sprintf("for %s to be upgraded to %s", words.ShortList(lacking), build)
			return
		}
		t.readySites = ready
	}
	slot := p.findFreeSlot(r.Number)
	if p.Waits[r.Number] = p.describeBlockingRuns(online, t.readySites, slot); p.Waits[r.Number] == "" {
		placed := Run{Number: r.Number, Servers: servers, Slot: slot, Build: build, Seats: p.initialAssignments(r, t.readySites)}
		p.propose(Command{Kind: CmdPlace, Run: placed})
	}
	if p.Waits[r.Number] == "" || slices.ContainsFunc(online, p.isAtCapacity) { // otherwise runs at other sites may use the servers
		p.reserveMachines(r.Number, online...)
	}
	p.reserveMachines(r.Number, t.readySites...)
}

// isSubmitterStillMember reports whether the key that submitted a run still belongs to a member.
func (p *planner) isSubmitterStillMember(r *Run) bool {
	m, known := p.Member(r.By)
	return r.By == "" || known && r.IsAccessibleBy(m)
}

// failQueuedRun fails a queued run. It places the run on no server, and the next plan finishes it:
// the servers of 0.2.0 accept CmdFinish only for a run that has been placed.
func (p *planner) failQueuedRun(r *Run) {
	p.propose(Command{Kind: CmdPlace, Run: Run{Number: r.Number, Seats: r.Seats}})
}

// describeBlockingRuns names the runs that use the capacity which a queued run needs. It returns an
// empty string if there is enough capacity.
func (p *planner) describeBlockingRuns(servers, sites []string, slot int) string {
	full := slices.DeleteFunc(slices.Clone(sites), func(name string) bool { return !p.isAtCapacity(name) })
	where := "at " + words.ShortList(full)
	if i := slices.IndexFunc(servers, p.isAtCapacity); i >= 0 {
		full, where = servers[i:i+1], fmt.Sprintf("(%s at a time)", words.Count(p.Heard[servers[i]].Runs, "run"))
	} else if slot == 0 {
		full, where = servers[:1], fmt.Sprintf("(%s at a time)", words.Count(MaxActiveRuns, "run"))
	}
	if len(full) == 0 {
		return ""
	}
	var blocking []string
	var numbers []uint64
	for _, name := range full {
		numbers = append(numbers, p.reservedRunsByMachine[name]...)
	}
	slices.Sort(numbers)
	for _, number := range slices.Compact(numbers) {
		blocking = append(blocking, RunAddress(p.Name, number))
	}
	return "behind " + words.ShortList(blocking) + " " + where
}

// findFreeSlot returns a free slot, or 0. Successive runs get different slots, because the nodes of
// the previous run may hold their ports for a moment longer.
func (p *planner) findFreeSlot(number uint64) int {
	for i := range uint64(MaxActiveRuns) {
		if slot := int((number+i)%MaxActiveRuns) + 1; !p.slotInUse[slot] {
			return slot
		}
	}
	return 0
}

// chooseBuild returns the newest build that all machines have. If there is none, it returns the
// first server's current build and the machines that lack it.
func (p *planner) chooseBuild(servers, sites []string) (string, []string) {
	machinesWithout := func(build string) []string {
		return slices.DeleteFunc(slices.Concat(servers, sites), func(m string) bool { return slices.Contains(p.Heard[m].Builds, build) })
	}
	builds := p.Heard[servers[0]].Builds
	if i := slices.IndexFunc(builds, func(b string) bool { return len(machinesWithout(b)) == 0 }); i >= 0 {
		return builds[i], nil
	}
	newest, _ := findFirst(builds, func(string) bool { return true })
	return newest, machinesWithout(newest)
}
