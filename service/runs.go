package service

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"weir/internal/words"
)

// State is the lifecycle state of a run. It only advances, in the order below.
type State string

// The states of a run.
const (
	Queued   State = "queued"
	Running  State = "running"
	Stopping State = "stopping" // the run was asked to stop, and its processes may still be alive
	Done     State = "done"
	Stopped  State = "stopped"
	Failed   State = "failed"
)

// Over reports whether the state is final.
func (s State) Over() bool { return s == Done || s == Stopped || s == Failed }

// Works reports whether the run may have live processes.
func (s State) Works() bool { return s == Running || s == Stopping }

// Run is one run in the queue. Times are in Unix milliseconds, and 0 until the event happens.
type Run struct {
	Number    uint64 `json:"run"` // starts at 1, and is never reused
	Name      string `json:"name"`
	By        string `json:"by"`
	ByKey     string `json:"by_key,omitempty"` // the submitter's key; empty for a server, and in runs of 0.2.0
	State     State  `json:"state"`
	Result    string `json:"result,omitempty"` // what a finished run achieved, or why it failed
	Submitted int64  `json:"submitted"`
	Began     int64  `json:"began,omitzero"`
	Ended     int64  `json:"ended,omitzero"`

	Bundle    string `json:"bundle"`              // SHA-256 of the run's config and files; unique among runs
	Size      int64  `json:"size"`                // bundle size in bytes
	Signer    []byte `json:"signer,omitempty"`    // the submitter's certificate; cleared when the run finishes
	Signature []byte `json:"signature,omitempty"` // the submitter's signature of Bundle; cleared likewise

	Clients int    `json:"clients,omitzero"` // clients.count
	Least   int    `json:"least,omitzero"`   // minimum number of clients needed to start
	Seats   []Seat `json:"seats,omitempty"`  // one assignment for each invited site

	Servers []string `json:"servers,omitempty"` // the servers that host the run's nodes
	Slot    int      `json:"slot,omitzero"`     // starts at 1, and selects the nodes' ports
	Build   string   `json:"build,omitempty"`   // the build that all processes of the run use
}

// Seat is the assignment of a run's clients to one site.
type Seat struct {
	Site    string `json:"site"`
	Own     bool   `json:"own,omitzero"`      // the site has its own data: one fixed client, even while it is offline
	Clients []Span `json:"clients,omitempty"` // the clients that the site hosts
	Key     string `json:"key,omitempty"`     // per-run key of the site's worker; empty while the site is not taking part
}

// Span is a contiguous range of client IDs.
type Span struct {
	First int `json:"first"`
	Count int `json:"count"`
}

// IDs returns the IDs of the clients assigned to the site.
func (s Seat) IDs() (ids []uint32) {
	for _, span := range s.Clients {
		for i := range span.Count {
			ids = append(ids, uint32(span.First+i))
		}
	}
	return ids
}

// Address returns the name by which users refer to a run, such as team:17.
func Address(service string, number uint64) string {
	return service + ":" + strconv.FormatUint(number, 10)
}

// Seats returns empty assignments for the named sites, or for all active sites if none is named.
func (l *List) Seats(sites []string) (assignments []Seat, err error) {
	all := l.activeNames(Site)
	if len(all) == 0 && l.Name != Local {
		return nil, errors.New("no site has joined yet; run weir invite NAME on a server to invite one")
	}
	for _, name := range sites {
		if !slices.Contains(all, name) {
			return nil, fmt.Errorf("%s is not a site of %s; the sites are %s", name, l.Name, strings.Join(all, ", "))
		}
	}
	for _, m := range l.With(Site) {
		if m.Works && (len(sites) == 0 || slices.Contains(sites, m.Name)) {
			assignments = append(assignments, Seat{Site: m.Name, Own: m.Own})
		}
	}
	return assignments, nil
}

// Owners counts the assignments of sites that have their own data.
func Owners(assignments []Seat) int {
	return countMatching(assignments, func(s Seat) bool { return s.Own })
}

// submit queues a run. Sites that have their own data get the lowest client IDs.
func (l *List) submit(r Run, now int64) error {
	own := Owners(r.Seats)
	switch _, isDuplicate := l.Bundled(r.Bundle); {
	case isDuplicate:
		return nil // a retry after a lost response
	case countMatching(l.Runs, func(r Run) bool { return r.State == Queued }) >= MostWaiting:
		return ErrFull
	case own > 0 && own == len(r.Seats) && r.Clients != own:
		return fmt.Errorf("clients.count is %d, but the run has %s with one client each: set clients.count=%d",
			r.Clients, words.Count(own, "site"), own)
	case own < len(r.Seats) && r.Clients <= own:
		return fmt.Errorf("clients.count is %d: must exceed the %s with their own data", r.Clients, words.Count(own, "site"))
	}
	r.Seats, own = slices.Clone(r.Seats), 0
	for i := range r.Seats {
		if r.Seats[i].Own {
			r.Seats[i].Clients = []Span{{own, 1}}
			own++
		}
	}
	l.Last++
	r.Number, r.State, r.Submitted = l.Last, Queued, now
	l.Runs = append(l.Runs, r)
	return nil
}

// applyToRun applies a command that changes an existing run.
func (l *List) applyToRun(c *Command) error {
	i := slices.IndexFunc(l.Runs, func(r Run) bool { return r.Number == c.Run.Number })
	if i < 0 {
		return ErrUnknown
	}
	switch r, to := &l.Runs[i], &c.Run; {
	case r.State.Over():
		return ErrOver
	case c.Kind == Place && r.State == Queued:
		r.State, r.Began = Running, c.Time
		r.Servers, r.Slot, r.Build, r.Seats = to.Servers, to.Slot, to.Build, to.Seats
	case c.Kind == Deal && r.State == Running:
		r.Seats = to.Seats
	case c.Kind == Stop && r.State == Queued:
		r.finish(Stopped, "", c.Time)
	case c.Kind == Stop:
		r.State = Stopping
	case c.Kind == End && r.State.Works() && to.State.Over():
		r.finish(to.State, to.Result, c.Time)
	default:
		return fmt.Errorf("%w %s to run %d in state %s", ErrCommand, c.Kind, r.Number, r.State)
	}
	return nil
}

func (r *Run) finish(state State, result string, now int64) {
	r.State, r.Result, r.Ended = state, result, now
	r.Signer, r.Signature, r.Seats = nil, nil, slices.Clone(r.Seats)
	for i, s := range r.Seats {
		r.Seats[i] = Seat{Site: s.Site}
	}
}

// pruneFinishedRuns removes the oldest finished runs beyond MaxFinishedRuns.
func (l *List) pruneFinishedRuns() {
	excess := countMatching(l.Runs, func(r Run) bool { return r.State.Over() }) - MostOver
	l.Runs = slices.DeleteFunc(l.Runs, func(r Run) bool {
		if excess <= 0 || !r.State.Over() {
			return false
		}
		excess--
		return true
	})
}

// Find returns the run with a number.
func (l *List) Find(number uint64) (Run, bool) {
	return findFirst(l.Runs, func(r Run) bool { return r.Number == number })
}

// Bundled finds the run whose bundle has the given digest.
func (l *List) Bundled(digest string) (Run, bool) {
	return findFirst(l.Runs, func(r Run) bool { return r.Bundle == digest })
}

// Seat returns a site's assignment in the run, and false if the site was not invited.
func (r *Run) Seat(site string) (Seat, bool) {
	return findFirst(r.Seats, func(s Seat) bool { return s.Site == site })
}

// Opens reports whether a member may read the run's page, logs and record, and stop the run. A
// name can be reassigned to another person, so the key decides.
func (r *Run) Opens(m Member) bool {
	return m.Role == Server || m.Role == Submitter && m.Name == r.By && (r.ByKey == "" || r.ByKey == m.Key)
}

func countMatching[T any](all []T, match func(T) bool) (n int) {
	for _, each := range all {
		if match(each) {
			n++
		}
	}
	return n
}
