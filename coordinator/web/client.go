package web

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"sync"
	"time"
)

// StatusClient is an HTTP client that fetches a cluster's status from any node that responds.
type StatusClient struct {
	urls                   []string
	token                  string
	client                 *http.Client
	lastRespondingURLIndex int // index of the node that responded last, which is tried first
}

// statusRequestTimeout is the timeout of a request to one node.
const statusRequestTimeout = 2 * time.Second

// ErrToken is wrapped by the error that Status returns if the token is missing or wrong.
var ErrToken = errors.New("the node requires the run's token")

// NewStatusClient returns a client for the nodes at urls. The token may be empty. A nil TLS configuration
// trusts the system's certificate authorities.
func NewStatusClient(urls []string, token string, t *tls.Config) *StatusClient {
	return NewStatusClientWithTransport(urls, token, &http.Transport{TLSClientConfig: t})
}

// NewStatusClientWithTransport returns a client that uses a custom transport, such as a tunnel through a service.
func NewStatusClientWithTransport(urls []string, token string, t http.RoundTripper) *StatusClient {
	return &StatusClient{urls: urls, token: token, client: &http.Client{Timeout: statusRequestTimeout, Transport: t}}
}

// Close closes idle connections.
func (a *StatusClient) Close() { a.client.CloseIdleConnections() }

// Status returns the status from the first node that responds. If none does, the error includes
// each node's error.
func (a *StatusClient) Status(ctx context.Context) (Status, error) {
	var errs []error
	for i := range a.urls {
		at := (a.lastRespondingURLIndex + i) % len(a.urls)
		s, err := a.fetchStatus(ctx, a.urls[at])
		if err == nil {
			a.lastRespondingURLIndex = at
			return s, nil
		}
		if errors.Is(err, ErrToken) {
			return Status{}, err
		}
		errs = append(errs, err)
	}
	return Status{}, noResponseError(errs)
}

func noResponseError(errs []error) error {
	return errors.Join(append([]error{errors.New("no node answers")}, errs...)...)
}

// fetchStatus fetches the status from one node.
func (a *StatusClient) fetchStatus(ctx context.Context, url string) (s Status, err error) {
	err = getJSON(ctx, a.client, url+statusPath, a.token, &s)
	if answer := (*httpError)(nil); errors.As(err, &answer) && answer.status == http.StatusUnauthorized {
		err = errors.Join(ErrToken, err)
	}
	return s, err
}

// NewestStatus queries all nodes and returns the most up-to-date status, because a node that is
// partitioned or has just started may lag. Such nodes are marked as cut off or starting in the
// result.
func (a *StatusClient) NewestStatus(ctx context.Context) (Status, error) {
	answers, errs := make([]Status, len(a.urls)), make([]error, len(a.urls))
	var wg sync.WaitGroup
	for i, url := range a.urls {
		wg.Go(func() { answers[i], errs[i] = a.fetchStatus(ctx, url) })
	}
	wg.Wait()
	var best *Status
	for i := range answers {
		if errors.Is(errs[i], ErrToken) {
			return Status{}, errs[i]
		}
		if errs[i] == nil && (best == nil || answers[i].isNewerThan(best)) {
			best = &answers[i]
		}
	}
	if best == nil {
		return Status{}, noResponseError(errs)
	}
	for i := range best.Nodes {
		n := &best.Nodes[i]
		for j := range answers {
			best.mergeSelfReport(n, &answers[j], errs[j])
		}
	}
	return *best, nil
}

// isNewerThan reports whether s is more up to date than o: by knowing a leader, then by term, then
// by version.
func (s *Status) isNewerThan(o *Status) bool {
	if known := s.Leader != ""; known != (o.Leader != "") {
		return known
	}
	// A node that lags reports the leader's version, but its own counts and metrics.
	return cmp.Or(cmp.Compare(s.reporterTerm(), o.reporterTerm()), cmp.Compare(s.Version, o.Version),
		cmp.Compare(s.Updates.Committed, o.Updates.Committed)) > 0
}

// reporterTerm returns the raft term of the node that reported s.
func (s *Status) reporterTerm() uint64 {
	for i := range s.Nodes {
		if s.Nodes[i].ID == s.Node {
			return s.Nodes[i].Term
		}
	}
	return 0
}

// mergeSelfReport updates a node that the other nodes cannot reach with that node's own response.
func (s *Status) mergeSelfReport(n *NodeStatus, own *Status, err error) {
	if n.Role != RoleGone && n.Role != RoleUnknown {
		return
	}
	if answer := (*httpError)(nil); errors.As(err, &answer) && answer.startingNode == n.ID {
		n.Role = RoleStarting
	}
	if err != nil || own.Node != n.ID {
		return
	}
	for i := range own.Nodes {
		if own.Nodes[i].ID == n.ID {
			*n = own.Nodes[i]
			n.Role = RoleCutOff
		}
	}
}

// RequestInterim asks the node at url to save its newest model, and waits until it has done so.
func RequestInterim(ctx context.Context, url string, t http.RoundTripper) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url+interimPath, nil)
	if err != nil {
		return err
	}
	response, err := t.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	return nil
}
