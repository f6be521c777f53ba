package web

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"weir/internal/json"
)

// Limits for HTTP requests to the other nodes. A status request waits at most peerRequestTimeout
// for an unresponsive node.
const (
	peerRequestTimeout = 400 * time.Millisecond
	PeerPollInterval   = 400 * time.Millisecond // minimum time between polls, however many visitors there are
	maxReportBytes     = 64 << 20               // enough for a leader's report with a million clients
)

// PeerPoller polls the other nodes' reports over HTTP, and caches them briefly.
type PeerPoller struct {
	localNode string
	client    *http.Client

	mu            sync.Mutex // held during a poll, so that concurrent callers share its result
	lastPoll      time.Time
	cachedReports Reports
}

// Reports maps each node's id to its newest report. An unresponsive node keeps its last report,
// with the role RoleGone.
type Reports map[string]Report

// NewPeerPoller returns a poller for the peers of the named node.
func NewPeerPoller(node string, t *tls.Config) *PeerPoller {
	return &PeerPoller{localNode: node, cachedReports: Reports{}, client: &http.Client{
		Timeout:   peerRequestTimeout,
		Transport: &http.Transport{TLSClientConfig: t, MaxIdleConnsPerHost: 1, IdleConnTimeout: 10 * time.Second},
	}}
}

// Close closes idle connections.
func (b *PeerPoller) Close() { b.client.CloseIdleConnections() }

// Poll polls the other members concurrently, or returns the cached reports if they are recent.
func (b *PeerPoller) Poll(ctx context.Context, members []Member) Reports {
	b.mu.Lock()
	defer b.mu.Unlock()
	if time.Since(b.lastPoll) < PeerPollInterval {
		return b.cachedReports
	}
	var wg sync.WaitGroup
	answers := make([]*Report, len(members))
	for i, m := range members {
		if m.ID != b.localNode && m.URL != "" {
			wg.Go(func() { answers[i] = b.fetchReport(ctx, m) })
		}
	}
	wg.Wait()
	if ctx.Err() != nil {
		return b.cachedReports // the request was cancelled, which says nothing about the other nodes
	}
	fresh := Reports{}
	for i, m := range members {
		if answers[i] != nil {
			fresh[m.ID] = *answers[i]
		} else if last, ok := b.cachedReports[m.ID]; ok {
			last.Node.Role = RoleGone
			fresh[m.ID] = last
		}
	}
	b.cachedReports, b.lastPoll = fresh, time.Now()
	return fresh
}

// fetchReport requests one node's report, and returns nil if the node does not respond.
func (b *PeerPoller) fetchReport(ctx context.Context, m Member) *Report {
	var r Report
	if err := getJSON(ctx, b.client, m.URL+nodePath, "", &r); err != nil || r.Node.ID != m.ID {
		return nil
	}
	return &r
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
		return &httpError{response.StatusCode, startingNode(response.Header, string(text)), message}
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

// startingNode returns the ID of the node whose error response says that it is starting, or "".
func startingNode(header http.Header, body string) string {
	if id := header.Get(nodeStartingHTTPHeader); id != "" {
		return id
	}
	// Nodes of 0.1.0 and 0.2.0 send no header. Their text cannot change any more.
	if id, _, found := strings.Cut(body, " is starting: "); found {
		return id
	}
	return ""
}

func (e *httpError) Error() string { return e.message }
