package service

import (
	"errors"
	"fmt"
	"slices"
)

// Format is the format version of commands and of stored snapshots of the state.
const Format = 1

// Local is the name of the single-machine service, whose runs stay on its only server.
const Local = "local"

// List is the replicated service state: the members and the queue of runs.
type List struct {
	ID          string       `json:"id"` // random; empty until the service is created
	Name        string       `json:"name"`
	Revision    uint64       `json:"revision"` // incremented by every applied command
	Members     []Member     `json:"members"`
	Invitations []Invitation `json:"invitations"`
	Revoked     []string     `json:"revoked,omitempty"` // fingerprints of revoked or replaced keys, newest last
	Last        uint64       `json:"last"`              // number of the newest run
	Runs        []Run        `json:"runs"`              // oldest first
}

// Limits of the service state. The oldest finished runs are pruned from it.
const (
	MostWaiting = 1000
	MostOver    = 1000
	MostMembers = 1000 // including pending invitations
	MostServers = 9
	Slots       = 24 // each active run takes one slot, a range of ports
)

// Kind identifies the operation of a command.
type Kind string

// The kinds of commands, and the fields that they use.
const (
	Found    Kind = "found"    // creates the service with ID, Name and first server Member; run numbers continue after Run.Number
	Invite   Kind = "invite"   // adds Invitation
	Admit    Kind = "admit"    // adds Member, which has presented the secret of Invitation
	Describe Kind = "describe" // marks Member as active, and records whether it has its own data
	Revoke   Kind = "revoke"   // removes the member or invitation called Name

	Submit Kind = "submit" // adds Run to the queue
	Place  Kind = "place"  // starts Run with its Servers, Slot, Build and Seats
	Deal   Kind = "deal"   // replaces the site assignments (Seats) of Run
	Stop   Kind = "stop"   // asks Run to stop, whatever its state
	End    Kind = "end"    // marks Run as finished, with its State and Result
)

// Command is a raft log entry that changes the service state.
type Command struct {
	Format     int        `json:"format"`
	Kind       Kind       `json:"kind"`
	Time       int64      `json:"time"` // Unix milliseconds
	ID         string     `json:"id,omitempty"`
	Name       string     `json:"name,omitempty"`
	Member     Member     `json:"member,omitzero"`
	Invitation Invitation `json:"invitation,omitzero"`
	Run        Run        `json:"run,omitzero"`
}

// Errors of commands. A failed command leaves the state unchanged.
var (
	ErrFull    = fmt.Errorf("the queue is full (%d runs); submit again when some have started", MostWaiting)
	ErrUnknown = errors.New("there is no such run")
	ErrOver    = errors.New("the run has already finished")
	ErrCommand = errors.New("cannot apply command")
)

// Apply returns the state that results from a command. It does not modify the receiver.
func (l List) Apply(c Command) (List, error) {
	next := l
	next.Runs, next.Members, next.Invitations = slices.Clone(l.Runs), slices.Clone(l.Members), slices.Clone(l.Invitations)
	if err := next.apply(&c); err != nil {
		return l, err
	}
	if c.Kind == Admit || c.Kind == Revoke {
		next.recordRevoked(l.Members)
	}
	next.Revision++
	return next, nil
}

func (l *List) apply(c *Command) error {
	if (c.Kind == Found) != (l.ID == "") {
		return fmt.Errorf("%w %s: a service must be created exactly once, by its first command", ErrCommand, c.Kind)
	}
	switch c.Kind {
	case Found:
		l.ID, l.Name, l.Members, l.Last = c.ID, c.Name, []Member{c.Member}, c.Run.Number
		return nil
	case Invite:
		return l.invite(c.Invitation, c.Time)
	case Admit:
		return l.admit(c.Member, c.Invitation.Secret, c.Time)
	case Describe:
		return l.markActive(c.Member)
	case Revoke:
		return l.revoke(c.Name)
	case Submit:
		return l.submit(c.Run, c.Time)
	case Place, Deal, Stop, End:
		defer l.pruneFinishedRuns()
		return l.applyToRun(c)
	}
	return fmt.Errorf("%w %q: unknown kind", ErrCommand, c.Kind)
}
