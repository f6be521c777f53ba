package coordinator

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"weir/config"
	"weir/coordinator/quorum"
	"weir/coordinator/web"
	"weir/internal/suite"
	"weir/keys"
)

// metricsUntil asks for the metrics until they have a line.
func metricsUntil(t *testing.T, url, line string) string {
	t.Helper()
	text := ""
	for began := time.Now(); time.Since(began) < suite.HangTimeout; time.Sleep(20 * time.Millisecond) {
		if _, text = get(t, url+"/metrics"); strings.Contains(text, line) {
			return text
		}
	}
	t.Fatalf("%s never came: %s", line, text)
	return ""
}

var metricName = regexp.MustCompile("(?m)^# TYPE (weir_[a-z_]+) ([a-z]+)$")

// What a node exports is what docs/metrics.md says, by name and kind, and fits Prometheus's own
// rules.
func TestMetricsAreThoseOfTheDocument(t *testing.T) {
	s := newHTTPLab(t, loadConfig(t, onSite), 1)
	s.conf = func(c *Config) { c.Dir = filepath.Join(s.dir, c.Node) } // whose disk is measured
	url := s.startNodes()[0]
	s.startWorker("worker-1", 0, 1, 2, 3, 4, 5)
	statusUntil(t, url, "an evaluation", func(s *web.Status) bool { return s.Version > 5 && s.Metrics["loss"] != 0 })
	stranger := s.net.Connect("stranger")
	defer stranger.Close()
	if err := stranger.Publish(s.subjects(stranger).WithSender("stranger").Update(0, "p"), []byte("?")); err != nil {
		t.Fatal(err)
	}
	text := metricsUntil(t, url, `weir_refusals_total{reason="another process's client"} 1`)

	document, err := os.ReadFile("../docs/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	exported := []string{"weir_certificate_expiry_timestamp_seconds gauge"} // with keys: TestATokenForOthers
	var documented []string
	for _, m := range metricName.FindAllStringSubmatch(text, -1) {
		exported = append(exported, m[1]+" "+m[2])
	}
	for _, m := range regexp.MustCompile("(?m)^\\| `(weir_[a-z_]+)` \\| ([a-z]+)").FindAllStringSubmatch(string(document), -1) {
		documented = append(documented, m[1]+" "+m[2])
	}
	slices.Sort(exported)
	slices.Sort(documented)
	if !slices.Equal(exported, documented) {
		t.Errorf("exported %q\ndocumented %q", exported, documented)
	}
	for _, line := range []string{
		`weir_run_info{node="node-1",run="on-site"} 1`, `weir_raft_role{role="leader"} 1`, `weir_raft_role{role="follower"} 0`,
		`weir_updates_total{reason="",verdict="admitted"}`, `weir_clients{state="absent"} 0`, `weir_evaluation{metric="test_accuracy"}`,
		`weir_update_staleness_versions_bucket{le="+Inf"}`, "go_goroutines ", "process_resident_memory_bytes ",
	} {
		if !strings.Contains(text, line) {
			t.Errorf("no %s in\n%s", line, text)
		}
	}
	problems, err := promlint.New(strings.NewReader(text)).Lint()
	if err != nil || len(problems) > 0 {
		t.Errorf("%v %v", problems, err)
	}
}

// keysFor makes keys for so many nodes on this machine and a worker with six clients, and returns
// what reads a folder of them.
func keysFor(t *testing.T, nodes int) func(name string) *keys.Folder {
	t.Helper()
	c := config.Cluster{Workers: []config.Worker{{ID: "worker-1", Clients: config.NewClientIDs([]uint32{0, 1, 2, 3, 4, 5})}}}
	for i := range nodes {
		c.Nodes = append(c.Nodes, config.Node{ID: fmt.Sprintf("node-%d", i+1), Host: "127.0.0.1"})
	}
	dir := filepath.Join(t.TempDir(), "keys")
	if _, err := keys.Make(dir, c, time.Hour); err != nil {
		t.Fatal(err)
	}
	return func(name string) *keys.Folder {
		f, err := keys.Load(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
}

// Nodes with keys know each other by their certificates; whoever asks from outside needs the token,
// and is told so.
func TestATokenForOthers(t *testing.T) {
	s := newHTTPLab(t, loadConfig(t, onSite), 3)
	folder := keysFor(t, 3)
	s.conf = func(c *Config) {
		c.Keys = folder(c.Node)
		c.HTTP = tls.NewListener(c.HTTP, c.Keys.HTTPServerTLS())
	}
	urls := s.startNodes()
	for i := range urls {
		urls[i] = strings.Replace(urls[i], "http", "https", 1)
	}
	operator := folder("operator")
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: operator.ClientTLS()}}
	defer client.CloseIdleConnections()
	for _, c := range []struct{ path, want string }{
		{"/healthz", "up"},
		{"/status.json", "http.token"},
		{"/metrics", "http.token"},
		{"/node.json", "http.token"},
		{"/", "http.token"},
	} {
		answer, err := client.Get(urls[0] + c.path)
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(answer.Body)
		answer.Body.Close()
		if err != nil || !strings.Contains(string(text), c.want) {
			t.Errorf("%s says %q, %v", c.path, text, err)
		}
	}
	stranger := web.NewStatusClient(urls, "wrong", operator.ClientTLS())
	defer stranger.Close()
	suite.WaitFor(t, "the refusal of another token", func() bool { // a request may time out
		_, err := stranger.Status(t.Context())
		if err == nil {
			t.Fatal("another token was accepted")
		}
		return errors.Is(err, web.ErrToken)
	})
	s.startWorker("worker-1", 0, 1, 2, 3, 4, 5)
	asker := web.NewStatusClient(append([]string{"https://127.0.0.1:1"}, urls...), operator.Token, operator.ClientTLS())
	defer asker.Close()
	for began := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		got, err := asker.Status(t.Context())
		if time.Since(began) > suite.HangTimeout {
			t.Fatalf("the nodes never know of each other: %v, %+v", err, got.Nodes)
		}
		if err == nil && got.Version > 3 && slices.ContainsFunc(got.Alarms,
			func(a web.Alarm) bool { return a.Kind == web.ExpiringKeys }) &&
			!slices.ContainsFunc(got.Nodes, func(n web.NodeStatus) bool { return n.Version == 0 || n.Role == web.RoleGone }) {
			break
		}
	}
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, urls[0]+"/metrics", nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+operator.Token)
	answer, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if want := fmt.Sprintf("weir_certificate_expiry_timestamp_seconds %g\n", float64(folder("node-1").Expires.Unix())); err != nil ||
		!strings.Contains(string(text), want) {
		t.Errorf("no %s in %s, %v", want, text, err)
	}
}

// A node that strangers could read without credentials does not start.
func TestPublicHTTPNeedsKeys(t *testing.T) {
	public, err := net.Listen("tcp", "0.0.0.0:0")
	if err != nil {
		t.Fatal(err)
	}
	defer public.Close()
	const fault = "use keys, or explicitly make it public"
	cfg := Config{Node: "a", Members: []quorum.Member{{ID: "a"}}, HTTP: public}
	if err := cfg.validate(); err == nil || !strings.Contains(err.Error(), fault) {
		t.Errorf("a node that everybody can read: %v", err)
	}
	cfg.HTTPPublic = true
	if err := cfg.validate(); err != nil && strings.Contains(err.Error(), fault) {
		t.Errorf("public by name: %v", err)
	}
}
