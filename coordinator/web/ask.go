package web

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"strings"
	"sync"
	"time"
)

// Asker requests the status of a cluster over HTTP, from any node that answers.
type Asker struct {
	urls   []string
	token  string
	client *http.Client
	last   int // index of the node that answered last, which is asked first
}

// answerWithin is the timeout of a request to one node.
const answerWithin = 2 * time.Second

// ErrToken is wrapped by errors of Status for a missing or wrong token.
var ErrToken = errors.New("the node wants the run's token")

// NewAsker returns an Asker for the nodes at urls. The token may be empty. A nil TLS configuration
// trusts the system's authorities.
func NewAsker(urls []string, token string, t *tls.Config) *Asker {
	return NewAskerOver(urls, token, &http.Transport{TLSClientConfig: t})
}

// NewAskerOver is NewAsker for nodes that are reached in another way, such as through a service.
func NewAskerOver(urls []string, token string, t http.RoundTripper) *Asker {
	return &Asker{urls: urls, token: token, client: &http.Client{Timeout: answerWithin, Transport: t}}
}

// Close closes idle connections.
func (a *Asker) Close() { a.client.CloseIdleConnections() }

// Status returns the status from the first node that answers. If none does, the error has each
// node's reason.
func (a *Asker) Status(ctx context.Context) (Status, error) {
	var faults []error
	for i := range a.urls {
		at := (a.last + i) % len(a.urls)
		s, err := a.ask(ctx, a.urls[at])
		if err == nil {
			a.last = at
			return s, nil
		}
		if errors.Is(err, ErrToken) {
			return Status{}, err
		}
		faults = append(faults, err)
	}
	return Status{}, noAnswer(faults)
}

func noAnswer(faults []error) error {
	return errors.Join(append([]error{errors.New("no node answers")}, faults...)...)
}

// ask asks one node.
func (a *Asker) ask(ctx context.Context, url string) (s Status, err error) {
	err = getJSON(ctx, a.client, url+statusPath, a.token, &s)
	if answer := (*httpError)(nil); errors.As(err, &answer) && answer.status == http.StatusUnauthorized {
		err = errors.Join(ErrToken, err)
	}
	return s, err
}

// Newest asks all nodes, and returns the status from the one that knows most: a node that is cut
// off or has just started can only tell what it knows. The status says so of those nodes.
func (a *Asker) Newest(ctx context.Context) (Status, error) {
	answers, faults := make([]Status, len(a.urls)), make([]error, len(a.urls))
	var all sync.WaitGroup
	for i, url := range a.urls {
		all.Go(func() { answers[i], faults[i] = a.ask(ctx, url) })
	}
	all.Wait()
	var best *Status
	for i := range answers {
		if errors.Is(faults[i], ErrToken) {
			return Status{}, faults[i]
		}
		if faults[i] == nil && (best == nil || answers[i].knowsMoreThan(best)) {
			best = &answers[i]
		}
	}
	if best == nil {
		return Status{}, noAnswer(faults)
	}
	for i := range best.Nodes {
		n := &best.Nodes[i]
		for j := range answers {
			best.correct(n, &answers[j], faults[j])
		}
	}
	return *best, nil
}

// knowsMoreThan reports whether the node that gave s is further in the run than that of o.
func (s *Status) knowsMoreThan(o *Status) bool {
	if known := s.Leader != ""; known != (o.Leader != "") {
		return known
	}
	return cmp.Or(cmp.Compare(s.term(), o.term()), cmp.Compare(s.Version, o.Version)) > 0
}

// term is that of the node that gave s.
func (s *Status) term() uint64 {
	for i := range s.Nodes {
		if s.Nodes[i].ID == s.Node {
			return s.Nodes[i].Term
		}
	}
	return 0
}

// correct takes in what a node said of itself, where the others do not hear it.
func (s *Status) correct(n *NodeStatus, own *Status, fault error) {
	if n.Role != RoleGone && n.Role != RoleUnknown {
		return
	}
	if answer := (*httpError)(nil); errors.As(fault, &answer) && strings.HasPrefix(answer.body, n.ID+" is starting") {
		n.Role = RoleStarting
	}
	if fault != nil || own.Node != n.ID {
		return
	}
	for i := range own.Nodes {
		if own.Nodes[i].ID == n.ID {
			*n = own.Nodes[i]
			n.Role = RoleCutOff
		}
	}
}
