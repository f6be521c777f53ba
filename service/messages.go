package service

import "cmp"

// Members exchange JSON messages. Readers ignore unknown fields, so that an older build can read
// the messages of a newer one.

// Report is the status that a machine sends to the leader, every second and on every change.
type Report struct {
	Runs    int               `json:"runs"`            // the machine's limit of concurrent runs
	Share   int               `json:"share,omitzero"`  // a site's capacity weight: its number of GPUs, or else of cores
	Own     bool              `json:"own,omitzero"`    // the site has its own data
	Learns  bool              `json:"learns,omitzero"` // the server is a raft learner: it has no vote yet
	Builds  []string          `json:"builds"`          // the builds that the machine can start, the current one first
	Answers map[uint64]Answer `json:"answers"`         // the machine's status for each run, by run number
}

// Status is a machine's status for one run.
type Status string

// The statuses. A site reports none while it downloads and verifies the bundle.
const (
	StatusReady     Status = "ready"     // the site is willing to take part, or already does
	StatusReviewing Status = "reviewing" // a person at the site must approve the program
	StatusPaused    Status = "paused"    // the machine cannot proceed until its site.yaml is valid, or its disk has room
	StatusRefused   Status = "no"        // the machine refuses the run, or its process cannot start
	StatusFinished  Status = "over"      // the run has finished on this server
)

// Answer is a machine's status for one run, with details. It is part of a Report.
type Answer struct {
	Say   Status   `json:"say"`
	Why   string   `json:"why,omitempty"`   // reason if refused; result if finished; if ready, why the worker restarts
	Key   string   `json:"key,omitempty"`   // if ready: the public key of the site's worker
	State RunState `json:"state,omitempty"` // if finished: the run's final state
	Long  bool     `json:"long,omitzero"`   // if finished: the grace period for the other nodes to finish has passed

	Metric Metric `json:"metric,omitzero"` // if finished: the run's main metric
	Spent  bool   `json:"spent,omitzero"`  // if ready: the site has used all rounds of the run's privacy budget
}

// DiskFullReason is the Why of a machine whose disk is full.
const DiskFullReason = "its disk is full"

// SavedModel describes the newest model of a run that a server has on disk.
type SavedModel struct {
	Version uint64  `json:"version"`
	Seconds float64 `json:"seconds"`         // the run's own time at that version
	Sim     bool    `json:"sim,omitzero"`    // the run is a simulation
	Rounds  int     `json:"rounds,omitzero"` // completed rounds per client, as stop.rounds counts them
	Steps   uint64  `json:"steps,omitzero"`  // the spent part of stop.steps
}

// View is the part of the service state that one member may see: its desired state.
type View struct {
	ID       string   `json:"id"`
	Name     string   `json:"name"`
	Revision uint64   `json:"revision"`
	Servers  []Member `json:"servers"`
	Runs     []Run    `json:"runs"` // the unfinished runs
}

// Limits on the queued runs whose bundles a machine is asked to prefetch.
const (
	maxPrefetchRuns  = 100
	maxPrefetchBytes = 1e9
)

// View returns the part of the state that concerns a member. A site sees only the runs that it is
// invited to, and only its own assignment.
func (st *State) View(m Member) View {
	v := View{ID: st.ID, Name: st.Name, Revision: st.Revision, Servers: st.MembersWithRole(RoleServer)}
	prefetchRuns, prefetchBytes := 0, int64(0)
	for _, r := range st.Runs {
		if r.State.IsFinished() {
			continue
		}
		if assignment, invited := r.AssignmentOf(m.Name); m.Role == RoleSite && invited {
			r.Seats, r.Participants = []SiteAssignment{assignment}, nil
		} else if m.Role != RoleServer {
			continue
		}
		if r.State == Queued {
			prefetchRuns, prefetchBytes = prefetchRuns+1, prefetchBytes+r.Size
			if prefetchRuns > maxPrefetchRuns || prefetchBytes > maxPrefetchBytes {
				continue
			}
		}
		v.Runs = append(v.Runs, r)
	}
	return v
}

// Server finds a server by its name.
func (v *View) Server(name string) (Member, bool) {
	return findFirst(v.Servers, func(m Member) bool { return m.Name == name })
}

// RunStatus is a run with its live status, as listed for users.
type RunStatus struct {
	Run
	Waits     string `json:"waits,omitempty"`    // what the run waits for, or which sites are not taking part
	Undecided bool   `json:"undecided,omitzero"` // machines are still expected to answer
	Progress  string `json:"progress,omitempty"`

	Sites []string `json:"sites,omitempty"` // the sites that the run was offered to
}

// Redact removes what only the run's owner may read. Errors of sites and trainers can quote data.
func (s *RunStatus) Redact(p *Plan) {
	s.Waits = cmp.Or(p.publicWaits[s.Number], s.Waits)
	s.Result = cmp.Or(s.PublicResult, cutReasonOfRelease070(s.Result))
	s.Metric, s.Sites, s.Refusals = Metric{}, nil, ""
	if s.State == Failed {
		s.Result = ""
	}
}

// MemberStatus is a member with its live status, as listed for users.
type MemberStatus struct {
	Member
	Says  string `json:"says,omitempty"`  // status: leads, joins, here, away or invited
	Build string `json:"build,omitempty"` // the build of the member's service process
}

// Submission is the request to queue a run whose bundle was already uploaded to a server.
type Submission struct {
	Bundle    string   `json:"bundle"`
	Signature []byte   `json:"signature"`
	Sites     []string `json:"sites,omitempty"` // the sites to invite; empty means all
}

// JoinRequest is the request to become a member. The new member's key is the TLS client key.
type JoinRequest struct {
	Member
	Secret string `json:"secret"`
}

// MaxLogResponseBytes limits the bytes of a run's logs in one response.
const MaxLogResponseBytes = 256 << 10
