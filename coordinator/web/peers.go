package web

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"sync"
	"time"

	"weir/internal/json"
)

// Limits for HTTP requests to the other nodes.
const (
	peerRequestTimeout = 5 * time.Second
	maxNearAnswerTime  = 100 * time.Millisecond // a poll waits only for nodes whose last answer was this quick
	maxPollWait        = 400 * time.Millisecond
	PeerPollInterval   = 400 * time.Millisecond // minimum time between polls, however many visitors there are
	maxReportBytes     = 64 << 20               // enough for a leader's report with a million clients
)

// PeerPoller polls the other nodes' reports over HTTP, in the background, and caches them.
type PeerPoller struct {
	localNode string
	client    *http.Client
	requests  sync.WaitGroup

	mu       sync.Mutex
	peers    map[string]*polledPeer
	isClosed bool
}

// polledPeer is the state of the requests to one node, of which at most one is pending.
type polledPeer struct {
	report  *Report         // the newest; nil if the node has never answered
	err     error           // of the last finished request
	took    time.Duration   // by the last finished request
	began   time.Time       // of the newest request
	pending <-chan struct{} // closed at the end of the pending request; nil if there is none
	cancel  func()
}

// Reports maps each node's id to its newest report. An unresponsive node keeps its last report,
// with the role RoleGone.
type Reports map[string]Report

// NewPeerPoller returns a poller for the peers of the named node.
func NewPeerPoller(node string, t *tls.Config) *PeerPoller {
	return &PeerPoller{localNode: node, peers: map[string]*polledPeer{}, client: &http.Client{
		Timeout:   peerRequestTimeout,
		Transport: &http.Transport{TLSClientConfig: t, MaxIdleConnsPerHost: 1, IdleConnTimeout: 10 * time.Second},
	}}
}

// Close ends pending requests and closes the connections.
func (b *PeerPoller) Close() {
	b.mu.Lock()
	b.isClosed = true
	for _, p := range b.peers {
		p.cancel()
	}
	b.mu.Unlock()
	b.requests.Wait()
	b.client.CloseIdleConnections()
}

// Poll asks the other members for reports, unless it has just done so. It returns the new reports of near
// nodes, and the previous ones of distant nodes. A node whose answer is late counts as gone unless it answers raft.
func (b *PeerPoller) Poll(ctx context.Context, members []Member, answersRaft func(node string) bool) Reports {
	for _, p := range b.startRequests(ctx, members) {
		select {
		case <-p.pending:
		case <-ctx.Done():
		case <-time.After(time.Until(p.began.Add(maxPollWait))):
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	reports := Reports{}
	for _, m := range members {
		p := b.peers[m.ID]
		if p == nil {
			continue
		}
		isLate := os.IsTimeout(p.err) || p.pending != nil && time.Since(p.began) >= p.findPatience()
		isGone := p.err != nil && !os.IsTimeout(p.err) || isLate && !answersRaft(m.ID)
		r := reports.ForMember(m)
		switch {
		case p.report != nil:
			if r = *p.report; isGone {
				r.Node.Role = RoleGone
			}
		case p.pending != nil && answersRaft(m.ID):
			r.Node.Role = RoleUnknown
		default:
			continue
		}
		reports[m.ID] = r
	}
	return reports
}

// findPatience returns the time after which an answer is late. A new connection takes three round trips.
func (p *polledPeer) findPatience() time.Duration {
	if p.took <= maxNearAnswerTime {
		return maxPollWait
	}
	return maxPollWait + 3*p.took
}

// startRequests starts the requests that are due, and returns the near nodes with a pending request.
func (b *PeerPoller) startRequests(ctx context.Context, members []Member) (near []polledPeer) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, m := range members {
		if m.ID == b.localNode || m.URL == "" || b.isClosed {
			continue
		}
		p := cmp.Or(b.peers[m.ID], &polledPeer{})
		if b.peers[m.ID] = p; p.pending == nil && time.Since(p.began) >= PeerPollInterval {
			request, cancel := context.WithCancel(context.WithoutCancel(ctx))
			p.began, p.pending, p.cancel = time.Now(), request.Done(), cancel
			b.requests.Go(func() { b.fetchReport(request, m, p) })
		}
		if p.pending != nil && p.took <= maxNearAnswerTime {
			near = append(near, *p)
		}
	}
	return near
}

// fetchReport requests one node's report, and stores the result in p.
func (b *PeerPoller) fetchReport(ctx context.Context, m Member, p *polledPeer) {
	var r Report
	err := getJSON(ctx, b.client, m.URL+nodePath, "", &r)
	if err == nil && r.Node.ID != m.ID {
		err = fmt.Errorf("%s answers at the address of %s", r.Node.ID, m.ID)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if p.err, p.took, p.pending = err, time.Since(p.began), nil; err == nil {
		p.report = &r
	}
	p.cancel()
}

// ForMember returns a member's newest report. If there is none, the role is RoleGone, or RoleUnknown for a
// member without an HTTP address.
func (r Reports) ForMember(m Member) Report {
	if known, ok := r[m.ID]; ok {
		return known
	}
	s := NodeStatus{ID: m.ID, Role: RoleGone, Raft: m.Raft, HTTP: m.URL, LastContact: -1}
	if m.URL == "" {
		s.Role = RoleUnknown
	}
	return Report{Node: s}
}

// Leader returns the report of the leader with the highest term, or nil.
func (r Reports) Leader() (leader *Report) {
	for _, one := range r {
		if one.Node.Role == RoleLeader && (leader == nil || one.Node.Term > leader.Node.Term) {
			leader = &one
		}
	}
	return leader
}

// getJSON fetches and decodes a JSON document of at most maxReportBytes.
func getJSON(ctx context.Context, client *http.Client, url, token string, into any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body := io.LimitReader(response.Body, maxReportBytes)
	if response.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(body, 200)) //nolint:errcheck // a partial error text is still useful
		message := fmt.Sprintf("%s: %s: %s", url, response.Status, text)
		return &httpError{response.StatusCode, response.Header.Get(nodeStartingHTTPHeader), message}
	}
	text, err := io.ReadAll(body)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, into)
}

// httpError is the error for a response status other than 200.
type httpError struct {
	status       int
	startingNode string // ID of the node if it is still starting
	message      string
}

func (e *httpError) Error() string { return e.message }
