package service

import (
	"errors"
	"fmt"
	"slices"
)

// Format is the number of the meaning of commands and of stored lists.
const Format = 1

// Local is the name of the service whose runs stay on the machine of its only server.
const Local = "local"

// List is what the servers of a service agree on.
type List struct {
	ID          string       `json:"id"` // random; empty before the service is founded
	Name        string       `json:"name"`
	Revision    uint64       `json:"revision"` // counts the changes
	Members     []Member     `json:"members"`
	Invitations []Invitation `json:"invitations"`
	Revoked     []string     `json:"revoked,omitempty"` // keys that were removed or replaced, the newest last
	Last        uint64       `json:"last"`              // number of the newest run
	Runs        []Run        `json:"runs"`              // the oldest first
}

// Limits of a list. Runs that ended long ago leave it.
const (
	MostWaiting = 1000
	MostOver    = 1000
	MostMembers = 1000 // with those who are invited
	MostServers = 9
	Slots       = 24 // runs at work at the same time
)

// Kind says what a command does.
type Kind string

// The kinds of commands, and the fields that they use.
const (
	Found    Kind = "found"    // the service begins with ID, Name and the server Member; its runs follow Run.Number
	Invite   Kind = "invite"   // Invitation is new
	Admit    Kind = "admit"    // Member has shown the secret of Invitation
	Describe Kind = "describe" // Member is at work, and says whether its data are its own
	Revoke   Kind = "revoke"   // Name is no member any more

	Submit Kind = "submit" // Run is new
	Place  Kind = "place"  // Run begins, with its Servers, Slot, Build and Seats
	Deal   Kind = "deal"   // Run has other Seats
	Stop   Kind = "stop"   // Run is to end, whatever its state
	End    Kind = "end"    // Run has ended as its State and Result say
)

// Command changes the list.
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

// Errors of commands. The list stays as it was.
var (
	ErrFull    = fmt.Errorf("%d runs are waiting: submit again when some have begun", MostWaiting)
	ErrUnknown = errors.New("there is no such run")
	ErrOver    = errors.New("the run is over")
	ErrCommand = errors.New("the command makes no sense here")
)

// Apply returns the list after a command. L stays as it was.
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
		return ErrCommand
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
		return l.describe(c.Member)
	case Revoke:
		return l.revoke(c.Name)
	case Submit:
		return l.submit(c.Run, c.Time)
	case Place, Deal, Stop, End:
		defer l.forget()
		return l.advance(c)
	}
	return ErrCommand
}
