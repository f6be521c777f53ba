package service

import "strings"

// The messages between members are JSON. Readers ignore unknown fields, so that a build understands
// the next one.

// Report is what a machine tells the leader, every second and whenever it changes.
type Report struct {
	Runs    int               `json:"runs"`           // that it takes at the same time
	Share   int               `json:"share,omitzero"` // of a site: its GPUs, or else its cores
	Own     bool              `json:"own,omitzero"`
	Learns  bool              `json:"learns,omitzero"` // the server has no vote yet
	Builds  []string          `json:"builds"`          // that it can start, its present one first
	Answers map[uint64]Answer `json:"answers"`         // by run
}

// Say is the gist of an answer.
type Say string

// What a machine says to a run. A site says nothing while it fetches and checks the bundle.
const (
	Ready     Say = "ready"     // the site would take part, or does
	Reviewing Say = "reviewing" // a person at the site has to allow it
	Paused    Say = "paused"    // the site starts no new run until its site.yaml is valid again
	No        Say = "no"        // the machine refuses, or its process cannot work
	Over      Say = "over"      // the server has the run's end
)

// Answer is a machine's part of a report for one run.
type Answer struct {
	Say   Say    `json:"say"`
	Why   string `json:"why,omitempty"`   // with No the reason, with Over the result, with Ready why the worker is retried
	Key   string `json:"key,omitempty"`   // with Ready: of the site's worker
	State State  `json:"state,omitempty"` // with Over
	Long  bool   `json:"long,omitzero"`   // with Over: the other nodes have had time to end too
}

// View is the part of the list that concerns a member.
type View struct {
	ID       string   `json:"id"`
	Name     string   `json:"name"`
	Revision uint64   `json:"revision"`
	Servers  []Member `json:"servers"`
	Runs     []Run    `json:"runs"` // that are not over
}

// The most that a machine is asked to fetch ahead, of runs that wait.
const (
	mostOffers  = 100
	mostOffered = 1e9 // bytes
)

// View returns what concerns a member. A site sees only the runs that ask it, and only its own
// seat.
func (l *List) View(m Member) View {
	v := View{ID: l.ID, Name: l.Name, Revision: l.Revision, Servers: l.With(Server)}
	offers, offered := 0, int64(0)
	for _, r := range l.Runs {
		if r.State.Over() {
			continue
		}
		if seat, asked := r.Seat(m.Name); m.Role == Site && asked {
			r.Seats = []Seat{seat}
		} else if m.Role != Server {
			continue
		}
		if r.State == Queued {
			if offers, offered = offers+1, offered+r.Size; offers > mostOffers || offered > mostOffered {
				continue
			}
		}
		v.Runs = append(v.Runs, r)
	}
	return v
}

// Server finds a server by its name.
func (v *View) Server(name string) (Member, bool) {
	return first(v.Servers, func(m Member) bool { return m.Name == name })
}

// Shown is a run as people see it.
type Shown struct {
	Run       `json:",inline"`
	Waits     string `json:"waits,omitempty"`    // for whom it waits, or which sites take no part
	Undecided bool   `json:"undecided,omitzero"` // answers are about to come
	Progress  string `json:"progress,omitempty"`
}

// Redact removes what only the run's owner may read. Errors of sites and trainers can quote data.
func (s *Shown) Redact() {
	s.Waits, _, _ = strings.Cut(s.Waits, " (") // every reason follows a parenthesis
	s.Result, _, _ = strings.Cut(s.Result, " (")
	if s.State == Failed {
		s.Result = ""
	}
}

// Present is a member as people see it.
type Present struct {
	Member `json:",inline"`
	Says   string `json:"says,omitempty"`  // leads, follows, is here, is away, is invited
	Build  string `json:"build,omitempty"` // of its service process
}

// Submission asks for a run, whose bundle a server has.
type Submission struct {
	Bundle    string   `json:"bundle"`
	Signature []byte   `json:"signature"`
	Sites     []string `json:"sites,omitempty"` // all if empty
}

// Application asks to become a member. Its key is that of the connection.
type Application struct {
	Member `json:",inline"`
	Secret string `json:"secret"`
}

// LogsAtOnce is the most that an answer has of a run's logs, in bytes.
const LogsAtOnce = 256 << 10
