package web

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"testing"

	"weir/internal/json"
	"weir/internal/suite"
)

// startFakeNode starts a node that answers with a status.
func startFakeNode(t *testing.T, s *Status) string {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		text, err := json.Marshal(s)
		if err != nil {
			t.Error(err)
		}
		w.Write(text) //nolint:errcheck // see above
	}))
	t.Cleanup(node.Close)
	return node.URL
}

// unstartedNode is a node that never finishes starting.
type unstartedNode struct{ Node }

func (unstartedNode) Started() <-chan struct{} { return nil }
func (unstartedNode) StartupStep() string      { return "is reading its log" }

// A node that is cut off answers first, and knows no leader. The result is the leader's status, in which
// the nodes that the leader cannot reach have the roles that they report themselves.
func TestNewestStatus(t *testing.T) {
	cut := Status{Node: "node-1", Version: 3, Nodes: []NodeStatus{
		{ID: "node-1", Role: RoleCandidate, Term: 7, Version: 3}, {ID: "node-2", Role: RoleGone}, {ID: "node-3", Role: RoleGone},
	}}
	healthy := Status{Node: "node-2", Leader: "node-2", Version: 90, Nodes: []NodeStatus{
		{ID: "node-1", Role: RoleGone},
		{ID: "node-2", Role: RoleLeader, Term: 5, Version: 90},
		{ID: "node-3", Role: RoleGone},
		{ID: "node-4", Role: RoleGone},
		{ID: "node-5", Role: RoleGone},
	}}
	starting := httptest.NewServer((&Config{Node: "node-3"}).handler(unstartedNode{}))
	defer starting.Close()
	reworded := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		response := httptest.NewRecorder()
		(&Config{Node: "node-5"}).handler(unstartedNode{}).ServeHTTP(response, r)
		maps.Copy(w.Header(), response.Header())
		http.Error(w, "other words", response.Code)
	}))
	defer reworded.Close()
	urls := []string{startFakeNode(t, &cut), "http://127.0.0.1:1", starting.URL, startFakeNode(t, &healthy), reworded.URL}
	a := NewStatusClient(urls, "", nil)
	defer a.Close()
	a.client.Timeout = suite.HangTimeout
	s, err := a.NewestStatus(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{RoleCutOff, RoleLeader, RoleStarting, RoleGone, RoleStarting} {
		if s.Nodes[i].Role != want {
			t.Errorf("%s is %s, want %s", s.Nodes[i].ID, s.Nodes[i].Role, want)
		}
	}
	if s.Version != 90 || s.Leader != "node-2" || s.Nodes[0].Version != 3 {
		t.Errorf("%+v", s)
	}
}

// A node that has just started knows less than the leader's report, and shows that.
func TestLearnWhatTheLeaderKnows(t *testing.T) {
	s := Status{Version: 0, Time: 0}
	s.MergeLeaderReport(&Report{Node: NodeStatus{Version: 1021}, Time: 60, Done: .5})
	if s.Version != 1021 || s.Time != 60 || s.Done != .5 {
		t.Errorf("%+v", s)
	}
}

func TestALaggingNodesStatusIsNotTheNewest(t *testing.T) {
	lagging, current := Status{Version: 9}, Status{Version: 9}
	if current.Updates.Committed = 18; !current.isNewerThan(&lagging) || lagging.isNewerThan(&current) {
		t.Error("of two nodes that report the leader's version, the one with fewer updates is chosen")
	}
}
