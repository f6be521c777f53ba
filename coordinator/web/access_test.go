package web

import (
	"fmt"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/config"
	"weir/keys"
)

// Where others can reach a node, all but its health wants the token: in a header, once in the
// address, or as the cookie that the address brought.
func TestAccess(t *testing.T) {
	inside := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { writeText(w, http.StatusOK, "inside") })
	dir := filepath.Join(t.TempDir(), "keys")
	if _, err := keys.Make(dir, config.Cluster{Nodes: []config.Node{{ID: "node-1", Host: "127.0.0.1"}}}, time.Hour); err != nil {
		t.Fatal(err)
	}
	folder := func(name string) *keys.Folder {
		f, err := keys.Load(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	cfg := Config{Keys: folder("node-1")}
	right := folder("operator").Token
	server := httptest.NewTLSServer(cfg.requireAuth(inside))
	defer server.Close()
	client := server.Client()
	client.Jar, _ = cookiejar.New(nil)
	ask := func(address string, header ...string) (int, string) {
		t.Helper()
		r, err := http.NewRequest(http.MethodGet, address, nil)
		if err != nil {
			t.Fatal(err)
		}
		if len(header) > 0 {
			r.Header.Set(header[0], header[1])
		}
		answer, err := client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		return answer.StatusCode, answer.Request.URL.String()
	}
	for _, c := range []struct {
		name, query string
		header      []string
		want        int
	}{
		{"nothing", "", nil, 401},
		{"another token", "", []string{"Authorization", "Bearer wrong"}, 401},
		{"no token", "", []string{"Authorization", "Bearer "}, 401},
		{"the token as another scheme", "", []string{"Authorization", "Basic " + right}, 401},
		{"another token in the address", "?token=wrong", nil, 401},
		{"the token as the cookie", "", []string{"Cookie", "weir=" + right}, 401},
		{"the token", "", []string{"Authorization", "Bearer " + right}, 200},
		{"the token in the address", "?token=" + right, nil, 200},
		{"the cookie", "", nil, 200},
	} {
		status, at := ask(server.URL+"/"+c.query, c.header...)
		if status != c.want {
			t.Errorf("%s: %d, want %d", c.name, status, c.want)
		}
		if status == 200 && strings.Contains(at, right) {
			t.Errorf("%s: the token stays in the address %s", c.name, at)
		}
	}
}

// A cookie is good for hours, for one token, at the node that made it.
func TestCookies(t *testing.T) {
	c, now := newCookieSigner(), time.Now()
	cookie := c.issue("token", now)
	for _, test := range []struct {
		name, token string
		at          time.Duration
		c           cookieSigner
		want        bool
	}{
		{"now", "token", 0, c, true},
		{"shortly before the end", "token", cookieLifetime - 2*time.Second, c, true},
		{"after the end", "token", cookieLifetime + time.Second, c, false},
		{"when the operator has another token", "other", 0, c, false},
		{"at another node", "token", 0, newCookieSigner(), false},
	} {
		if got := test.c.isValid(cookie, test.token, now.Add(test.at)); got != test.want {
			t.Errorf("%s: %v", test.name, got)
		}
	}
	later := fmt.Sprint(now.Add(9*cookieLifetime).Unix()) + cookie[strings.Index(cookie, "."):]
	if c.isValid(later, "token", now) {
		t.Error("the end can be changed")
	}
}

// A node without keys answers who asks for it by a name of its own, and lets no page be framed or
// taken for another type.
func TestHostsAndFrames(t *testing.T) {
	cfg := Config{Members: []Member{{ID: "a", URL: "http://One.example.org:8080"}}}
	inside := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { writeText(w, http.StatusOK, "inside") })
	for host, want := range map[string]int{
		"127.0.0.1:8080": 200, "[::1]:8080": 200, "10.0.0.1": 200, "localhost:8080": 200, "one.example.org:9999": 200,
		"evil.example.org:8080": 421, "one.example.org.evil.net": 421, "": 421,
	} {
		r, w := httptest.NewRequest(http.MethodGet, "/", nil), httptest.NewRecorder()
		r.Host = host
		withSecurityHeaders(cfg.requireAuth(inside)).ServeHTTP(w, r)
		if w.Code != want {
			t.Errorf("%q: %d, want %d", host, w.Code, want)
		}
		h := w.Header()
		if h.Get("X-Content-Type-Options") != "nosniff" || h.Get("X-Frame-Options") != "DENY" ||
			!strings.Contains(h.Get("Content-Security-Policy"), "frame-ancestors 'none'") {
			t.Errorf("%q: %v", host, h)
		}
	}
}

// Asking nobody who answers names everybody who was asked.
func TestAskingNobody(t *testing.T) {
	asker := NewStatusClient([]string{"http://127.0.0.1:1", "http://127.0.0.1:2"}, "", nil)
	defer asker.Close()
	_, err := asker.Status(t.Context())
	if err == nil || !strings.Contains(err.Error(), "127.0.0.1:1") || !strings.Contains(err.Error(), "127.0.0.1:2") {
		t.Errorf("%v", err)
	}
}
