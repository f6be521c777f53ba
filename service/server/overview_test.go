package server

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"weir/service"
	"weir/service/member"
)

func TestTheRootPageNeedsItsOwnToken(t *testing.T) {
	link, err := member.CreateFirstServer(t.TempDir(), "team", "id", service.Member{Name: "srv1"})
	if err != nil {
		t.Fatal(err)
	}
	ada, site := service.Member{Name: "ada", Role: service.RoleSubmitter}, service.Member{Name: "a", Role: service.RoleSite}
	s := &server{Config: Config{Link: link}, liveness: new(service.Liveness)}
	s.state.Members = []service.Member{ada, site}
	mux, later := http.NewServeMux(), time.Now().Add(time.Hour).Unix()
	for _, r := range s.routes() {
		mux.Handle(r.pattern, s.newHandler(r))
	}
	for name, token := range map[string]string{
		"none": "", "of a run": s.makeAccessToken("1", ada, later), "of a site": s.makeAccessToken(overviewScope, site, later),
		"expired": s.makeAccessToken(overviewScope, ada, 1),
	} {
		r, w := httptest.NewRequest(http.MethodGet, "/?pass="+token, nil), httptest.NewRecorder()
		r.TLS = new(tls.ConnectionState)
		if mux.ServeHTTP(w, r); w.Code != http.StatusForbidden || !strings.Contains(w.Body.String(), "weir members --page") {
			t.Errorf("token %s: %d %q", name, w.Code, w.Body)
		}
	}
}

func TestTheRootPageLinksOnlyToOwnRuns(t *testing.T) {
	link, err := member.CreateFirstServer(t.TempDir(), "team", "id", service.Member{Name: "srv1"})
	if err != nil {
		t.Fatal(err)
	}
	s := &server{Config: Config{Link: link}, self: service.Member{Name: "srv1"}}
	c := &apiCall{state: &service.State{Name: "team"}, caller: service.Member{Name: "ada", Role: service.RoleSubmitter}}
	var runs []service.RunStatus
	for i, by := range []string{"ada", "ben"} {
		runs = append(runs, service.RunStatus{
			Run: service.Run{Number: uint64(i + 1), By: by, State: service.Running, Servers: []string{"srv1"}},
		})
	}
	rows := s.buildRunTable(c, runs, 2000).Rows
	if rows[0][6].Link != "" || !strings.HasPrefix(rows[1][6].Link, "/runs/1/page/ada.2000.") {
		t.Errorf("rows %+v", rows)
	}
}
