//go:build unix

package cli

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"weir/internal/json"
	"weir/internal/suite"
	"weir/service"
	"weir/service/agent"
)

func wantMatch(t *testing.T, text string, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(text) {
			t.Errorf("no match for %q in:\n%s", pattern, text)
		}
	}
}

// A run is reviewed, fetched while it trains, stopped, resumed without a new review, fetched by a
// site, compared and deleted. The site's audit log outlives all that.
func TestTheLifeOfASubmittedRun_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	m := newTeam(t).found(1)
	m.login("ben")
	m.joinWards("")
	m.join("data: own", "c") // never takes part
	// The maximum is valid only for the number of sites.
	for _, seeds := range []string{"--seeds=0", "--seeds=2"} {
		wantMatch(t, m.must("ada", "submit", "countdown/run.yaml", "--sites=a,b", "--dry-run", seeds,
			"--set=clients={count: 100, maximum: 5}"), "setting clients.count to 2")
	}
	allow := func(run string) (review string) {
		for _, site := range []string{"a", "b"} {
			suite.WaitFor(t, "a review of "+run, func() bool {
				review = m.must(site, "allow")
				return strings.Contains(review, "to allow it")
			})
			m.must(site, "allow", regexp.MustCompile(`weir allow (\w+)`).FindStringSubmatch(review)[1])
		}
		return review
	}
	fetch := func(who, run string) uint64 {
		lines := strings.Split(m.must(who, "fetch", run), "\n")
		return readCountdown(t, filepath.Join(m.dir, lines[len(lines)-1]))
	}
	m.must("ada", "submit", "countdown/run.yaml", "--sites", "a,b", "--set", "stop.versions=100000", "--set", "problem.args={depth: 7}")
	wantMatch(t, allow("team:1"), `problem\.args.*depth.*7`, `stop: versions=100000`)

	suite.WaitFor(t, "a version", func() bool {
		return regexp.MustCompile(`loss \d+.* running .*version [1-9]`).MatchString(m.must("ada", "runs", "team:"))
	})
	during := fetch("ada", "team:1")
	m.refuses("only after the run has finished", "a", "fetch", "team:1")
	m.refuses("stop it first", "ada", "delete", "team:1")
	m.refuses("is still running", "ada", "submit", "--resume", "team:1")
	m.must("ada", "stop", "team:1")
	stopped := fetch("ada", "team:1")
	if during == 0 || stopped < during {
		t.Errorf("fetched version %d during the run, and %d after it", during, stopped)
	}

	wantMatch(t, m.must("ada", "submit", "--resume", "team:1", "--set", "stop.versions=3"),
		fmt.Sprintf("from version %d of team:1", stopped))
	m.shows("team:2", "3 versions, stopped by versions")
	if got := fetch("a", "team:2"); got != stopped+3 {
		t.Errorf("three versions after %d, site a has the model of %d", stopped, got)
	}
	var runs []service.RunStatus
	if m.read(&runs, "runs", "team:"); runs[1].Metric != (service.Metric{Name: "loss", Value: float64(1000 - stopped - 3)}) ||
		!slices.Equal(runs[1].Sites, []string{"a", "b"}) {
		t.Errorf("the resumed run: %+v", runs[1])
	}
	if list := m.must("ben", "runs", "team:"); strings.Contains(list, "loss") {
		t.Errorf("another person reads the metric:\n%s", list)
	}
	m.refuses("took no part", "c", "fetch", "team:2")
	m.refuses("is a run of ada", "ben", "delete", "team:2")
	m.refuses("say how much longer to train", "ada", "submit", "--resume", "team:2")
	wantMatch(t, m.must("ada", "report", "team:1", "team:2"), "loss", "compare.html")
	wantMatch(t, m.must("ada", "report", "team:2"), "team-2.html")

	// A changed program needs a review, which shows the change. A site's time limit ends the run.
	write(t, filepath.Join(m.dir, "countdown", "run.sh"), "echo changed\nexec countdown\n")
	m.rules("b", m.wardRules("b", "limits: {time: 1s}"))
	m.must("ada", "submit", "countdown/run.yaml", "--sites", "a,b", "--set", "stop.versions=100000")
	wantMatch(t, allow("team:3"), `since the program allowed for run 1`, `run\.sh: changed`, `\+echo changed`)
	m.shows("team:3", "b refused the run (the run has reached this site's time limit of 1s)")

	m.must("ada", "delete", "team:1", "team:2")
	m.refuses("there is no such run", "ada", "fetch", "team:1")
	suite.WaitFor(t, "the removal of the files", func() bool {
		return !exists(filepath.Join(m.dir, "srv1/runs/2")) && !exists(filepath.Join(m.dir, "srv1/bundles", runs[1].Bundle))
	})
	var log []agent.AuditEntry
	if err := json.Unmarshal([]byte(m.must("b", "audit", "--json")), &log); err != nil {
		t.Fatal(err)
	}
	var events []string
	for _, e := range log {
		events = append(events, fmt.Sprint(e.Event, " ", e.Run))
	}
	if want := []string{"allowed 1", "started 1", "ended 1", "started 2", "ended 2", "allowed 3", "started 3"}; len(events) < len(want) ||
		!slices.Equal(events[:len(want)], want) {
		t.Fatalf("the audit log has %q, want %q", events, want)
	}
	code, _ := os.ReadFile(filepath.Join(m.dir, "b/site", log[1].Code, "run.sh"))
	settings, _ := os.ReadFile(filepath.Join(m.dir, "b/site", log[1].Config))
	if string(code) != "exec countdown\n" || !strings.Contains(string(settings), "depth") || log[1].By+":"+log[1].Key != m.ada {
		t.Errorf("%+v has the code %q and the config:\n%s", log[1], code, settings)
	}
}

// A browser sees the operator's certificate on the port on which members pin the server's key. A
// sweep queues its grid, and finished runs are deleted after the retention period.
func TestOptionsOfAServer_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	m := newTeam(t)
	authority := httptest.NewTLSServer(nil) // only for its certificate, which is valid for example.com
	authority.Close()
	key, err := x509.MarshalPKCS8PrivateKey(authority.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(m.dir, "cert.pem"),
		string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: authority.Certificate().Raw})))
	write(t, filepath.Join(m.dir, "key.pem"), string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
	m.refuses("--tls-cert key.pem", "srv1", "serve", "--tls-cert", "key.pem", "--tls-key", "key.pem")
	m.start("srv1", "serve", "--host", m.subnet+"1:8443", "--tls-cert", "cert.pem", "--tls-key", "key.pem", "--retention", "1s")
	m.hears("srv1", " serves team at ")
	m.ada = m.login("ada")
	m.join(anyOfAda, "a")
	roots := x509.NewCertPool()
	roots.AddCert(authority.Certificate())
	browser := http.Client{Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: "example.com"}, ForceAttemptHTTP2: true, DisableKeepAlives: true,
	}}
	if response, err := browser.Get("https://" + m.subnet + "1:8443/healthz"); err != nil {
		t.Error(err)
	} else {
		response.Body.Close()
	}

	m.refuses("stop.versions", "ada", "submit", "short.yaml", "--over", "stop.versions=2,-1")
	wantMatch(t, m.must("ada", "submit", "short.yaml", "--over", "stop.versions=20,2", "--seeds", "1"),
		`team:1  stop.versions=20 seed=1\nteam:2  stop.versions=2 seed=1\n.*weir report team:1 team:2$`)
	m.hears("srv1", "20 versions, stopped by versions")
	suite.WaitFor(t, "the deletion of both runs", func() bool {
		left, _ := os.ReadDir(filepath.Join(m.dir, "srv1", "runs"))
		return len(left) == 0 && !strings.Contains(m.must("ada", "runs", "team:"), "team:")
	})
}

// The list of runs names the machine whose disk is full, and the run continues when there is room.
func TestTheServiceStateNamesAFullDisk_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	m := newTeam(t)
	if !m.mountDisk("b") || !m.mountDisk("srv1") {
		t.Skip("needs root")
	}
	m.found(1).joinWards(trustAda)
	makeRoom := m.shrinkDisk("b")
	m.must("ada", "submit", "countdown/run.yaml", "--set", "stop.versions=100000")
	m.shows("team:1", "b has a full disk")
	makeRoom()
	m.shows("team:1", "2 of 2 sites")
	suite.WaitFor(t, "a round", func() bool { return exists(filepath.Join(m.dir, "b/site/runs/1/state/client-1.state")) })
	for _, machine := range []string{"b", "srv1"} {
		makeRoom = m.shrinkDisk(machine)
		m.shows("team:1", machine+" has a full disk")
		makeRoom()
		suite.WaitFor(t, "the recovery", func() bool { return !strings.Contains(m.must("ada", "runs", "team:"), "disk") })
	}
	wantMatch(t, m.must("ada", "stop", "team:1"), "stopped: after version")
}
