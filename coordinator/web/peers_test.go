package web

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// distantNode answers after a delay, or refuses if the delay is negative.
type distantNode struct{ delay atomic.Int64 }

func (n *distantNode) RoundTrip(r *http.Request) (*http.Response, error) {
	if n.delay.Load() < 0 {
		return nil, syscall.ECONNREFUSED
	}
	select {
	case <-r.Context().Done():
		return nil, r.Context().Err()
	case <-time.After(time.Duration(n.delay.Load())):
	}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(`{"node":{"id":"b","role":"follower"}}`))}, nil
}

func TestPollDoesNotWaitForDistantNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, node, m := NewPeerPoller("a", nil), &distantNode{}, Member{ID: "b", URL: "http://b"}
		defer b.Close()
		b.client.Transport = node
		for _, c := range []struct {
			delay       time.Duration
			answersRaft bool
			want        string
		}{
			{2 * time.Second, false, RoleFollower},
			{time.Hour, true, RoleFollower},
			{time.Hour, false, RoleGone},
			{0, false, RoleFollower},
			{-1, true, RoleGone},
		} {
			node.delay.Store(int64(c.delay))
			poll := func() Reports { return b.Poll(t.Context(), []Member{m}, func(string) bool { return c.answersRaft }) }
			for range 12 {
				poll()
				time.Sleep(time.Second)
			}
			began := time.Now()
			if role := poll().ForMember(m).Node.Role; role != c.want || time.Since(began) > 0 {
				t.Errorf("%+v: %s after %v", c, role, time.Since(began))
			}
		}
	})
}
