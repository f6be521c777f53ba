package service

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"weir/internal/words"
)

// State is where a run is in its life. It only moves on, in the order below.
type State string

// The states of a run.
const (
	Queued   State = "queued"
	Running  State = "running"
	Stopping State = "stopping" // it was asked to end, and its processes may still be there
	Done     State = "done"
	Stopped  State = "stopped"
	Failed   State = "failed"
)

// Over reports whether nothing more happens to the run.
func (s State) Over() bool { return s == Done || s == Stopped || s == Failed }

// Works reports whether processes may work on the run.
func (s State) Works() bool { return s == Running || s == Stopping }

// Run is one run of the list. Times are in Unix milliseconds, and 0 before they come.
type Run struct {
	Number    uint64 `json:"run"` // from 1; no two runs ever have the same
	Name      string `json:"name"`
	By        string `json:"by"`
	ByKey     string `json:"by_key,omitempty"` // of a person; empty for a server, and in runs of 0.2.0
	State     State  `json:"state"`
	Result    string `json:"result,omitempty"` // of a run that is over: what it reached, or why it failed
	Submitted int64  `json:"submitted"`
	Began     int64  `json:"began,omitzero"`
	Ended     int64  `json:"ended,omitzero"`

	Bundle    string `json:"bundle"`              // SHA-256 of its config and files; no two runs have the same
	Size      int64  `json:"size"`                // of the bundle, in bytes
	Signer    []byte `json:"signer,omitempty"`    // certificate of By, until the run is over
	Signature []byte `json:"signature,omitempty"` // of Bundle, likewise

	Clients int    `json:"clients,omitzero"` // clients.count
	Least   int    `json:"least,omitzero"`   // clients with which it begins
	Seats   []Seat `json:"seats,omitempty"`  // of the sites that are asked

	Servers []string `json:"servers,omitempty"` // that have its nodes
	Slot    int      `json:"slot,omitzero"`     // from 1: decides their ports
	Build   string   `json:"build,omitempty"`   // of all its processes
}

// Seat is a site's part in a run.
type Seat struct {
	Site    string `json:"site"`
	Own     bool   `json:"own,omitzero"`      // it has one client for the whole run, also while it is away
	Clients []Span `json:"clients,omitempty"` // that it hosts
	Key     string `json:"key,omitempty"`     // of its worker, made for this run; empty while it takes no part
}

// Span is a range of clients.
type Span struct {
	First int `json:"first"`
	Count int `json:"count"`
}

// IDs lists the clients of a seat.
func (s Seat) IDs() (ids []uint32) {
	for _, span := range s.Clients {
		for i := range span.Count {
			ids = append(ids, uint32(span.First+i))
		}
	}
	return ids
}

// Address is what people call a run of the service with a name.
func Address(service string, number uint64) string {
	return service + ":" + strconv.FormatUint(number, 10)
}

// Seats returns the seats of the named sites, or of all.
func (l *List) Seats(sites []string) (seats []Seat, err error) {
	all := l.working(Site)
	if len(all) == 0 && l.Name != Local {
		return nil, errors.New("no site has joined yet: weir invite NAME, on a server, prints the command for one")
	}
	for _, name := range sites {
		if !slices.Contains(all, name) {
			return nil, fmt.Errorf("%s is no site of %s, which has %s", name, l.Name, strings.Join(all, ", "))
		}
	}
	for _, m := range l.With(Site) {
		if m.Works && (len(sites) == 0 || slices.Contains(sites, m.Name)) {
			seats = append(seats, Seat{Site: m.Name, Own: m.Own})
		}
	}
	return seats, nil
}

// Owners counts the seats with data of their own.
func Owners(seats []Seat) int { return count(seats, func(s Seat) bool { return s.Own }) }

// submit adds a run. Its sites with data of their own get the first clients.
func (l *List) submit(r Run, now int64) error {
	own := Owners(r.Seats)
	switch _, again := l.Bundled(r.Bundle); {
	case again:
		return nil // the answer was lost
	case count(l.Runs, func(r Run) bool { return r.State == Queued }) >= MostWaiting:
		return ErrFull
	case own > 0 && own == len(r.Seats) && r.Clients != own:
		return fmt.Errorf("clients.count is %d, and each of %s is one client: set clients.count=%d", r.Clients, words.Count(own, "site"), own)
	case own < len(r.Seats) && r.Clients <= own:
		return fmt.Errorf("clients.count is %d: must be more than the %s with data of their own", r.Clients, words.Count(own, "site"))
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

// advance applies a command to a run of the list.
func (l *List) advance(c *Command) error {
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
		r.end(Stopped, "", c.Time)
	case c.Kind == Stop:
		r.State = Stopping
	case c.Kind == End && r.State.Works() && to.State.Over():
		r.end(to.State, to.Result, c.Time)
	default:
		return ErrCommand
	}
	return nil
}

func (r *Run) end(state State, result string, now int64) {
	r.State, r.Result, r.Ended = state, result, now
	r.Signer, r.Signature, r.Seats = nil, nil, slices.Clone(r.Seats)
	for i, s := range r.Seats {
		r.Seats[i] = Seat{Site: s.Site}
	}
}

// forget removes the oldest runs that are over, where there are too many.
func (l *List) forget() {
	excess := count(l.Runs, func(r Run) bool { return r.State.Over() }) - MostOver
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
	return first(l.Runs, func(r Run) bool { return r.Number == number })
}

// Bundled returns the run of a bundle.
func (l *List) Bundled(digest string) (Run, bool) {
	return first(l.Runs, func(r Run) bool { return r.Bundle == digest })
}

// Seat returns a site's part in the run.
func (r *Run) Seat(site string) (Seat, bool) {
	return first(r.Seats, func(s Seat) bool { return s.Site == site })
}

// Opens reports whether a member may read the run's page, logs and record, and stop it. A
// name can be given to another person, so the key decides.
func (r *Run) Opens(m Member) bool {
	return m.Role == Server || m.Role == Submitter && m.Name == r.By && (r.ByKey == "" || r.ByKey == m.Key)
}

func count[T any](all []T, is func(T) bool) (n int) {
	for _, each := range all {
		if is(each) {
			n++
		}
	}
	return n
}
