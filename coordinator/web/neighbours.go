package web

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"weir/internal/json"
)

// Timeouts and intervals of HTTP requests to the other nodes. A visitor waits at most askTimeout
// for a node that does not answer.
const (
	askTimeout = 400 * time.Millisecond
	AskEvery   = 400 * time.Millisecond // at most so often, however many visitors there are
	maxReport  = 64 << 20               // bytes: a leader's, with a million clients
)

// Neighbours requests the reports of the other nodes over HTTP.
type Neighbours struct {
	node   string
	client *http.Client

	mu    sync.Mutex // held during the requests: concurrent callers wait, and get the same answers
	asked time.Time
	known Reports
}

// Reports are the newest answers by node. A node that does not answer keeps its last report, with
// RoleGone.
type Reports map[string]Report

// NewNeighbours returns the neighbours of a node.
func NewNeighbours(node string, t *tls.Config) *Neighbours {
	return &Neighbours{node: node, known: Reports{}, client: &http.Client{
		Timeout:   askTimeout,
		Transport: &http.Transport{TLSClientConfig: t, MaxIdleConnsPerHost: 1, IdleConnTimeout: 10 * time.Second},
	}}
}

// Close closes idle connections.
func (b *Neighbours) Close() { b.client.CloseIdleConnections() }

// Ask asks the other members concurrently, unless they were asked just before.
func (b *Neighbours) Ask(ctx context.Context, members []Member) Reports {
	b.mu.Lock()
	defer b.mu.Unlock()
	if time.Since(b.asked) < AskEvery {
		return b.known
	}
	var all sync.WaitGroup
	answers := make([]*Report, len(members))
	for i, m := range members {
		if m.ID != b.node && m.URL != "" {
			all.Go(func() { answers[i] = b.fetch(ctx, m) })
		}
	}
	all.Wait()
	if ctx.Err() != nil {
		return b.known // the request was cancelled, which says nothing about the other nodes
	}
	fresh := Reports{}
	for i, m := range members {
		if answers[i] != nil {
			fresh[m.ID] = *answers[i]
		} else if last, once := b.known[m.ID]; once {
			last.Node.Role = RoleGone
			fresh[m.ID] = last
		}
	}
	b.known, b.asked = fresh, time.Now()
	return fresh
}

// fetch asks one node; nil if it does not answer.
func (b *Neighbours) fetch(ctx context.Context, m Member) *Report {
	var r Report
	if err := getJSON(ctx, b.client, m.URL+nodePath, "", &r); err != nil || r.Node.ID != m.ID {
		return nil
	}
	return &r
}

// Of returns a member's newest report. Without one, the role is RoleGone, or RoleUnknown for a
// member without an HTTP address.
func (r Reports) Of(m Member) Report {
	if known, ok := r[m.ID]; ok {
		return known
	}
	s := NodeStatus{ID: m.ID, Role: RoleGone, Raft: m.Raft, HTTP: m.URL, LastContact: -1}
	if m.URL == "" {
		s.Role = RoleUnknown
	}
	return Report{Node: s}
}

// Leader is the report of the newest leader; nil for none.
func (r Reports) Leader() (leader *Report) {
	for _, one := range r {
		if one.Node.Role == RoleLeader && (leader == nil || one.Node.Term > leader.Node.Term) {
			leader = &one
		}
	}
	return leader
}

// getJSON fetches a document of at most maxReport bytes.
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
	body := io.LimitReader(response.Body, maxReport)
	if response.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(body, 200)) //nolint:errcheck // as much of the reason as can be read
		return &httpError{response.StatusCode, string(text), fmt.Sprintf("%s: %s: %s", url, response.Status, text)}
	}
	text, err := io.ReadAll(body)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, into)
}

// httpError is a response status other than 200.
type httpError struct {
	status     int
	body, text string
}

func (e *httpError) Error() string { return e.text }
