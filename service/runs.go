package service

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"weir/internal/words"
)

// RunState is the lifecycle state of a run. It only advances, in the order below.
type RunState string

// The states of a run.
const (
	Queued   RunState = "queued"
	Running  RunState = "running"
	Stopping RunState = "stopping" // the run was asked to stop, and its processes may still be alive
	Done     RunState = "done"
	Stopped  RunState = "stopped"
	Failed   RunState = "failed"
)

// IsFinished reports whether the state is final.
func (s RunState) IsFinished() bool { return s == Done || s == Stopped || s == Failed }

// IsActive reports whether the run may have live processes.
func (s RunState) IsActive() bool { return s == Running || s == Stopping }

// Run is one run in the queue. Times are in Unix milliseconds, and 0 until the event happens.
type Run struct {
	Number    uint64   `json:"run"` // starts at 1, and is never reused
	Name      string   `json:"name"`
	By        string   `json:"by"`
	ByKey     string   `json:"by_key,omitempty"` // the submitter's key; empty for a server, and in runs of 0.2.0
	State     RunState `json:"state"`
	Result    string   `json:"result,omitempty"` // what a finished run achieved, or why it failed
	Submitted int64    `json:"submitted"`
	Began     int64    `json:"began,omitzero"`
	Ended     int64    `json:"ended,omitzero"`

	Bundle    string `json:"bundle"`              // SHA-256 of the run's config and files; unique among runs
	Size      int64  `json:"size"`                // bundle size in bytes
	Signer    []byte `json:"signer,omitempty"`    // the submitter's certificate; cleared when the run finishes
	Signature []byte `json:"signature,omitempty"` // the submitter's signature of Bundle; cleared likewise

	Clients int              `json:"clients,omitzero"` // clients.count
	Least   int              `json:"least,omitzero"`   // minimum number of clients needed to start
	Seats   []SiteAssignment `json:"seats,omitempty"`  // one assignment for each invited site

	Servers []string `json:"servers,omitempty"` // the servers that host the run's nodes
	Slot    int      `json:"slot,omitzero"`     // starts at 1, and selects the nodes' ports
	Build   string   `json:"build,omitempty"`   // the build that all processes of the run use

	// Servers of 0.2.0 drop these fields, so no command may depend on them.
	Metric       Metric   `json:"metric,omitzero"`         // the main metric of the newest evaluation
	Participants []string `json:"participants,omitempty"`  // member keys of the sites that were ever admitted to the run
	Deleted      bool     `json:"deleted,omitzero"`        // the run is a tombstone
	PublicResult string   `json:"public_result,omitempty"` // Result without the sites' reasons; empty up to release 0.7.0
	Refusals     string   `json:"refusals,omitempty"`      // the part of Result that names the refusing sites; likewise
}

// Metric is the value of an evaluation metric.
type Metric struct {
	Name  string  `json:"name"`
	Value float64 `json:"value"`
}

// SiteAssignment is the assignment of a run's clients to one site.
type SiteAssignment struct {
	Site    string        `json:"site"`
	Own     bool          `json:"own,omitzero"`      // the site has its own data: one fixed client, even while it is offline
	Clients []ClientRange `json:"clients,omitempty"` // the clients that the site hosts
	Key     string        `json:"key,omitempty"`     // per-run key of the site's worker; empty while the site is not taking part
	Removed bool          `json:"removed,omitzero"`  // the run's owner has taken the site out; its client's number stays reserved
}

// ClientRange is a contiguous range of client IDs.
type ClientRange struct {
	First int `json:"first"`
	Count int `json:"count"`
}

// ClientIDs returns the IDs of the clients assigned to the site.
func (s SiteAssignment) ClientIDs() (ids []uint32) {
	for _, span := range s.Clients {
		for i := range span.Count {
			ids = append(ids, uint32(span.First+i))
		}
	}
	return ids
}

// RunAddress returns the name by which users refer to a run, such as team:17.
func RunAddress(service string, number uint64) string {
	return service + ":" + strconv.FormatUint(number, 10)
}

// NewAssignments returns empty assignments for the named sites, or for all active sites if none is named.
func (st *State) NewAssignments(sites []string) (assignments []SiteAssignment, err error) {
	all := st.activeMemberNames(RoleSite)
	if len(all) == 0 && st.Name != LocalName {
		return nil, errors.New("no site has joined yet; run weir invite NAME on a server to invite one")
	}
	for _, name := range sites {
		if !slices.Contains(all, name) {
			return nil, fmt.Errorf("%s is not a site of %s; the sites are %s", name, st.Name, strings.Join(all, ", "))
		}
	}
	for _, m := range st.MembersWithRole(RoleSite) {
		if m.Works && (len(sites) == 0 || slices.Contains(sites, m.Name)) {
			assignments = append(assignments, SiteAssignment{Site: m.Name, Own: m.Own})
		}
	}
	return assignments, nil
}

// CountOwnDataSites counts the assignments of sites that have their own data.
func CountOwnDataSites(assignments []SiteAssignment) int {
	return countMatching(assignments, func(s SiteAssignment) bool { return s.Own })
}

// submit queues a run. Sites that have their own data get the lowest client IDs.
func (st *State) submit(r Run, now int64) error {
	own := CountOwnDataSites(r.Seats)
	switch _, isDuplicate := st.FindRunByBundle(r.Bundle); {
	case isDuplicate:
		return nil // a retry after a lost response
	case countMatching(st.Runs, func(r Run) bool { return r.State == Queued }) >= MaxQueuedRuns:
		return ErrQueueFull
	case own > 0 && own == len(r.Seats) && r.Clients != own:
		return fmt.Errorf("clients.count is %d, but the run has %s with one client each: set clients.count=%d",
			r.Clients, words.Count(own, "site"), own)
	case own < len(r.Seats) && r.Clients <= own:
		return fmt.Errorf("clients.count is %d: must exceed the %s with their own data", r.Clients, words.Count(own, "site"))
	}
	r.Seats, own = slices.Clone(r.Seats), 0
	for i := range r.Seats {
		if r.Seats[i].Own {
			r.Seats[i].Clients = []ClientRange{{own, 1}}
			own++
		}
	}
	st.Last++
	r.Number, r.State, r.Submitted = st.Last, Queued, now
	st.Runs = append(st.Runs, r)
	return nil
}

// applyToRun applies a command that changes an existing run.
func (st *State) applyToRun(c *Command) error {
	i := slices.IndexFunc(st.Runs, func(r Run) bool { return r.Number == c.Run.Number })
	if i < 0 {
		return ErrUnknownRun
	}
	switch r, to := &st.Runs[i], &c.Run; {
	case r.State.IsFinished():
		return ErrRunFinished
	case c.Kind == CmdPlace && r.State == Queued:
		r.State, r.Began = Running, c.Time
		r.Servers, r.Slot, r.Build, r.Seats = to.Servers, to.Slot, to.Build, to.Seats
		st.recordParticipants(r)
	case c.Kind == CmdRebalance && r.State == Running:
		r.Seats = to.Seats
		st.recordParticipants(r)
	case c.Kind == CmdStop && r.State == Queued:
		r.finish(Stopped, "", c.Time)
	case c.Kind == CmdStop:
		r.State = Stopping
	case c.Kind == CmdFinish && r.State.IsActive() && to.State.IsFinished():
		r.finish(to.State, to.Result, c.Time)
		r.Metric, r.PublicResult, r.Refusals = to.Metric, to.PublicResult, to.Refusals
	default:
		return fmt.Errorf("%w %s to run %d in state %s", ErrInvalidCommand, c.Kind, r.Number, r.State)
	}
	return nil
}

// recordParticipants adds the sites that are taking part in a run to its participants.
func (st *State) recordParticipants(r *Run) {
	for _, s := range r.Seats {
		if m, known := st.Member(s.Site); known && s.Key != "" && !slices.Contains(r.Participants, m.Key) {
			r.Participants = append(slices.Clip(r.Participants), m.Key)
		}
	}
}

// HasParticipant reports whether a member is a site that has taken part in the run. As for the
// owner, the key decides.
func (r *Run) HasParticipant(m Member) bool {
	return m.Role == RoleSite && slices.Contains(r.Participants, m.Key)
}

func (r *Run) finish(state RunState, result string, now int64) {
	r.State, r.Result, r.Ended = state, result, now
	r.Signer, r.Signature, r.Seats = nil, nil, slices.Clone(r.Seats)
	for i, s := range r.Seats {
		r.Seats[i] = SiteAssignment{Site: s.Site}
	}
}

// pruneFinishedRuns removes the oldest finished runs beyond MaxFinishedRuns.
func (st *State) pruneFinishedRuns() {
	excess := countMatching(st.Runs, func(r Run) bool { return r.State.IsFinished() }) - MaxFinishedRuns
	st.Runs = slices.DeleteFunc(st.Runs, func(r Run) bool {
		if excess <= 0 || !r.State.IsFinished() {
			return false
		}
		excess--
		return true
	})
}

// FindRun returns the run with a number.
func (st *State) FindRun(number uint64) (Run, bool) {
	return findFirst(st.Runs, func(r Run) bool { return r.Number == number })
}

// FindRunByBundle finds the run whose bundle has the given digest.
func (st *State) FindRunByBundle(digest string) (Run, bool) {
	return findFirst(st.Runs, func(r Run) bool { return r.Bundle == digest })
}

// AssignmentOf returns a site's assignment in the run, and false if the site was not invited.
func (r *Run) AssignmentOf(site string) (SiteAssignment, bool) {
	return findFirst(r.Seats, func(s SiteAssignment) bool { return s.Site == site && !s.Removed })
}

// IsAccessibleBy reports whether a member may read the run's page, logs and record, and stop the run. A
// name can be reassigned to another person, so the key decides.
func (r *Run) IsAccessibleBy(m Member) bool {
	return m.Role == RoleServer || m.Role == RoleSubmitter && m.Name == r.By && (r.ByKey == "" || r.ByKey == m.Key)
}

func countMatching[T any](all []T, match func(T) bool) (n int) {
	for _, each := range all {
		if match(each) {
			n++
		}
	}
	return n
}
