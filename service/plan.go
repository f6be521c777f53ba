package service

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"weir/internal/words"
)

// Times of a plan, in milliseconds.
const (
	awayAfter    = 5_000   // a machine that has not reported for so long is not waited for
	answerWithin = 10_000  // a run waits so long for sites without which it could begin
	MoveAfter    = 600_000 // the clients of a site that shares its data move when it is away for so long
)

// Scene is what a leader knows besides the list.
type Scene struct {
	Now   int64
	Since int64            // when it began to lead
	Heard map[string]Heard // by machine
}

// Heard is a machine's newest report.
type Heard struct {
	Report
	At int64
}

// silence is the time since a machine has reported, as far as this leader knows.
func (s *Scene) silence(machine string) int64 { return s.Now - max(s.Heard[machine].At, s.Since) }

// Away reports whether a machine has been silent for too long to wait for it.
func (s *Scene) Away(machine string) bool { return s.silence(machine) > awayAfter }

// Plan is what follows from a list and a scene.
type Plan struct {
	Next      *Command          // nil while nothing is to be done
	Waits     map[uint64]string // by run: for whom it waits, or which sites take no part
	Undecided map[uint64]bool   // by run: answers are about to come
}

// planner makes a plan.
type planner struct {
	Plan
	*List
	*Scene
	members map[string]bool
	holders map[string][]uint64 // by machine: the runs that are at work there, or next in turn
	slots   [Slots + 1]bool
}

// Plan decides what happens next.
//
// The oldest run begins first. A run begins when the sites that are ready have enough of its
// clients, and all of them have room. Until they have, no younger run passes it there. A run that
// waits for a person, or for a site that is away, holds no site.
func (l *List) Plan(s *Scene) Plan {
	p := planner{List: l, Scene: s, members: map[string]bool{}, holders: map[string][]uint64{}}
	p.Waits, p.Undecided = map[uint64]string{}, map[uint64]bool{}
	for _, m := range l.Members {
		p.members[m.Name] = true
		if h, heard := s.Heard[m.Name]; heard && !h.Learns && (!m.Works || m.Own != h.Own) {
			p.do(Command{Kind: Describe, Member: Member{Name: m.Name, Own: h.Own}})
		}
	}
	for _, r := range l.Runs {
		if r.State.Works() {
			p.slots[r.Slot] = true
			p.hold(r.Number, r.Servers...)
			p.hold(r.Number, sitesOf(r.Seats, func(s Seat) bool { return s.Key != "" })...)
		}
	}
	for _, r := range l.Runs {
		if r.State.Works() && !p.ends(&r) && r.State == Running {
			p.reseat(&r)
		}
	}
	for _, r := range l.Runs {
		if r.State == Queued {
			p.begin(&r)
		}
	}
	return p.Plan
}

// do makes a command the next one, unless there is one.
func (p *planner) do(c Command) {
	if p.Next == nil {
		p.Next = &c
	}
}

func (p *planner) hold(run uint64, machines ...string) {
	for _, m := range machines {
		p.holders[m] = append(p.holders[m], run)
	}
}

func (p *planner) full(machine string) bool { return len(p.holders[machine]) >= p.Heard[machine].Runs }

// here returns those of the machines that are members and not away.
func (p *planner) here(machines []string) []string {
	return slices.DeleteFunc(slices.Clone(machines), func(m string) bool { return !p.members[m] || p.Away(m) })
}

// ends ends a run whose nodes have ended, or cannot work.
func (p *planner) ends(r *Run) bool {
	var end Answer
	failure := "too many of its servers have left the service"
	here, over := p.here(r.Servers), 0
	lost := count(r.Servers, func(name string) bool { return !p.members[name] })
	silent := len(here)
	for _, name := range here {
		switch a := p.Heard[name].Answers[r.Number]; a.Say {
		case Over:
			if over, silent = over+1, silent-1; end.Say == "" || a.Long {
				end = a
			}
		case No:
			lost, silent, failure = lost+1, silent-1, name+": "+a.Why
		}
	}
	switch {
	case over > 0 && (silent == 0 || end.Long):
	case over == 0 && 2*lost >= len(r.Servers):
		end = Answer{State: Failed, Why: failure}
	default:
		return over > 0
	}
	switch t := p.tally(r); {
	case len(r.Servers) == 0: // see failUnbegun
		end.Why = cmp.Or(t.describeRefusals(), "its sites have refused it")
	case end.State == Stopped && r.isRefused(&t):
		end.State, end.Why = Failed, strings.TrimSuffix(t.describeRefusals()+"; "+end.Why, "; ")
	case end.State != Failed && len(t.refusing) > 0:
		end.Why = strings.TrimPrefix(end.Why+"; "+t.describeRefusals(), "; ")
	}
	p.do(Command{Kind: End, Run: Run{Number: r.Number, State: end.State, Result: end.Why}})
	return true
}

// begin places a run that waits, or says for whom it does.
func (p *planner) begin(r *Run) {
	t, servers := p.tally(r), p.working(Server)
	if !p.hasOwner(r) {
		p.do(Command{Kind: Stop, Run: Run{Number: r.Number}})
		return
	}
	if r.isRefused(&t) && p.Now-max(r.Submitted, p.Since) >= answerWithin {
		p.failUnbegun(r)
		return
	}
	here := p.here(servers)
	unheard := slices.ContainsFunc(here, func(name string) bool { return p.Heard[name].At == 0 })
	p.Undecided[r.Number] = len(here) == 0 || unheard || len(t.silent) > 0 && p.Now-max(r.Submitted, p.Since) < answerWithin
	if enough := r.covered(t.ready) >= r.Least || len(r.Seats) == 0; !enough || p.Undecided[r.Number] {
		p.Waits[r.Number] = cmp.Or(t.String(), "for the servers")
		if p.Undecided[r.Number] { // it keeps its turn
			p.hold(r.Number, slices.Concat(t.ready, t.silent)...)
		} else {
			p.Waits[r.Number] += r.lacks(&t)
		}
		return
	}
	build, lacking := p.build(here, t.ready)
	if ready := slices.DeleteFunc(slices.Clone(t.ready), func(s string) bool { return slices.Contains(lacking, s) }); len(lacking) > 0 {
		if len(ready)+len(lacking) > len(t.ready) || r.covered(ready) < r.Least { // a server lacks it, or too many sites
			p.Waits[r.Number] = fmt.Sprintf("for %s to be upgraded to %s", words.Some(lacking), build)
			return
		}
		t.ready = ready
	}
	slot := p.slot(r.Number)
	if p.Waits[r.Number] = p.behind(here, t.ready, slot); p.Waits[r.Number] == "" {
		p.do(Command{Kind: Place, Run: Run{Number: r.Number, Servers: servers, Slot: slot, Build: build, Seats: p.seat(r, t.ready)}})
	}
	if p.Waits[r.Number] == "" || slices.ContainsFunc(here, p.full) { // else it leaves the servers to runs at other sites
		p.hold(r.Number, here...)
	}
	p.hold(r.Number, t.ready...)
}

// hasOwner reports whether the key that submitted a run is still a member's.
func (p *planner) hasOwner(r *Run) bool {
	m, known := p.Member(r.By)
	return r.By == "" || known && r.Opens(m)
}

// failUnbegun fails a queued run. It places the run on no server, which the next plan ends: the
// servers of 0.2.0 accept End only for a run that has been placed.
func (p *planner) failUnbegun(r *Run) {
	p.do(Command{Kind: Place, Run: Run{Number: r.Number, Seats: r.Seats}})
}

// behind says behind which runs the newest one waits, and is empty if there is room for it.
func (p *planner) behind(servers, sites []string, slot int) string {
	full := slices.DeleteFunc(slices.Clone(sites), func(name string) bool { return !p.full(name) })
	where := "at " + words.Some(full)
	if i := slices.IndexFunc(servers, p.full); i >= 0 {
		full, where = servers[i:i+1], fmt.Sprintf("(%s at a time)", words.Count(p.Heard[servers[i]].Runs, "run"))
	} else if slot == 0 {
		full, where = servers[:1], fmt.Sprintf("(%s at a time)", words.Count(Slots, "run"))
	}
	if len(full) == 0 {
		return ""
	}
	var before []string
	var numbers []uint64
	for _, name := range full {
		numbers = append(numbers, p.holders[name]...)
	}
	slices.Sort(numbers)
	for _, number := range slices.Compact(numbers) {
		before = append(before, Address(p.Name, number))
	}
	return "behind " + words.Some(before) + " " + where
}

// slot returns a free slot, or 0. Successive runs get different ones: the nodes of the last run may
// have their ports for a moment longer.
func (p *planner) slot(number uint64) int {
	for i := range uint64(Slots) {
		if slot := int((number+i)%Slots) + 1; !p.slots[slot] {
			return slot
		}
	}
	return 0
}

// build returns the newest build that all machines have. If there is none, it is the first
// server's, and the others are those that lack it.
func (p *planner) build(servers, sites []string) (string, []string) {
	lacks := func(build string) []string {
		return slices.DeleteFunc(slices.Concat(servers, sites), func(m string) bool { return slices.Contains(p.Heard[m].Builds, build) })
	}
	builds := p.Heard[servers[0]].Builds
	if i := slices.IndexFunc(builds, func(b string) bool { return len(lacks(b)) == 0 }); i >= 0 {
		return builds[i], nil
	}
	newest, _ := first(builds, func(string) bool { return true })
	return newest, lacks(newest)
}
