//go:build unix

package cli

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"go.uber.org/zap"

	"weir/config"
	"weir/internal/faketrainer"
	"weir/internal/suite"
	"weir/keys"
	"weir/service"
	"weir/service/member"
	"weir/transport"
)

// A key opens what its role needs, in its own runs, and nothing else.
func TestStrangersOfAService_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	m := newTeam(t).found(1)
	m.login("ben")
	m.join(anyOfAda, "a", "b")
	endless := []string{"--set", "stop.versions=1000000000", "--set", "aggregate={kind: fedfix, window: 200ms}", "--sites"}
	m.shows(m.submit(append(endless, "a")...), ", version ")
	m.shows(m.submit(append(endless, "b")...), ", version ")
	suite.WaitFor(t, "a model to save", func() bool { return !strings.Contains(m.shows("team:1", ", version "), ", version 0") })
	var runs []service.RunStatus
	m.read(&runs, "runs", "team:")
	nobody, err := member.CreateFirstServer(filepath.Join(m.dir, "nobody"), "team", "", service.Member{Name: "ada"})
	if err == nil {
		err = nobody.UpdateServers(&service.View{Revision: 1, Servers: m.link("srv1").Membership().Servers})
	}
	if err != nil {
		t.Fatal(err)
	}
	defer nobody.Close()
	links := map[string]*member.Link{
		"nobody": nobody, "ada": m.link("ada/logins/team"), "ben": m.link("ben/logins/team"), "a": m.link("a/site"), "b": m.link("b/site"),
	}
	server := nobody.Membership().Servers[0]
	for _, c := range []struct {
		path string
		in   any
		may  string
	}{
		{"/runs", nil, "ada ben"},
		{"/members", nil, "ada ben"},
		{"/view", nil, "a b"},
		{"/invitations", service.Invitation{Name: "eve", Role: service.RoleServer}, ""},
		{"/members/a/revoke", true, ""},
		{"/members", service.JoinRequest{Member: service.Member{Name: "eve", Role: service.RoleSite}, Secret: "guessed"}, ""},
		{"/bundles/" + runs[0].Bundle, nil, "ada a"},
		{"/bundles/" + runs[0].Bundle, true, ""},
		{"/bundles/..%2Fkey.pem", nil, ""},
		{"/runs", service.Submission{Bundle: runs[0].Bundle}, ""},
		{"/runs/1/live/status.json", nil, "ada"},
		{"/runs/1/page", nil, "ada"},
		{"/runs/1/page/ada.99999999999.0/", nil, ""},
		{"/runs/1/logs", map[string]int{}, "ada"},
		{"/runs/1/log", []byte("a line\n"), "a"},
		{"/runs/1/record", nil, "ada"},
		{"/runs/1/model", true, "ada"},
		{"/runs/1/model", nil, "ada"},
		{"/runs/1", nil, "ada ben a"},
		{"/runs/1/delete", true, ""},
	} {
		for name, l := range links {
			err := l.CallServer(t.Context(), server, c.path, c.in, nil)
			may := strings.Contains(" "+c.may+" ", " "+name+" ")
			if may && err != nil || !may && !errors.As(err, new(*member.StatusError)) {
				t.Errorf("%s, %s with %v: %v", name, c.path, c.in, err)
			}
		}
	}
	var v service.View
	if err := links["b"].Call(t.Context(), "/view", nil, &v); err != nil || len(v.Runs) != 1 || v.Runs[0].Number != 2 {
		t.Errorf("b sees %+v: %v", v.Runs, err)
	}
	m.refuses("team:1 is a run of ada, and you are ben", "ben", "stop", "team:1")
	m.refuses("team:1 is a run of ada, and you are ben", "ben", "status", "team:1")
	m.refuses("team:1 is a run of ada, and you are ben", "ben", "logs", "team:1")

	// A browser has no key, and the address of one run opens no other.
	_, page, _ := strings.Cut(m.must("ada", "status", "team:1"), "live page: ")
	browser := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}}
	for address, want := range map[string]int{page: 200, page + "main": 200, strings.Replace(page, "/runs/1/", "/runs/2/", 1): 403} {
		answer, err := browser.Get(address)
		if err != nil {
			t.Fatal(err)
		}
		if text, _ := io.ReadAll(answer.Body); answer.StatusCode != want {
			t.Errorf("%s: %s: %.100s", address, answer.Status, text)
		}
		answer.Body.Close()
	}

	// The key of b's worker opens the gate of its own run, and not the other.
	folder, err := keys.Load(filepath.Join(m.dir, "b/site/runs/2/keys"))
	if err != nil {
		t.Fatal(err)
	}
	folder.Role = keys.Operator // which does not wait for the end of a bar
	for file, want := range map[string]error{"b/site/runs/2": nil, "a/site/runs/1": nats.ErrAuthorization} {
		cluster, err := config.LoadCluster(filepath.Join(m.dir, file, member.ClusterFile))
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		conn, err := transport.Dial(ctx, transport.DialConfig{Cluster: cluster, Name: "b", Keys: folder, Log: zap.NewNop()})
		if cancel(); !errors.Is(err, want) {
			t.Errorf("b at the gate of %s: %v", file, err)
		} else if err == nil {
			conn.Close()
		}
	}

	// An invitation is good once. A revoked site ends its workers, and its run fails for want of
	// it.
	used := m.invite("cleo", "submit")
	m.refuses("use it with weir login", "cleo", "join", used)
	m.must("cleo", "login", used)
	m.refuses("this invitation was used", "eve", "login", used)
	m.must("srv1", "members", "--revoke", "b")
	if m.running["b"].Wait(); m.running["b"].ProcessState.ExitCode() != exitUsage || len(processesOf(filepath.Join(m.dir, "b")+"/")) > 0 { //nolint:errcheck // the state has it
		t.Errorf("b: %v", m.running["b"].ProcessState)
	}
	m.shows("team:2", "b refused the run (it has left the service)")
}

func init() {
	programs["stateless"] = (&faketrainer.Trainer{
		Dim: 1, Evaluate: func(x []float32) faketrainer.Message { return faketrainer.Message{"loss": x[0]} },
		Work: func(_ faketrainer.Message, _ []byte, x []float32) (faketrainer.Message, []byte) {
			x[0]--
			return nil, nil
		},
	}).Serve
}

// A site runs what it has allowed, as it was signed, on the files that it shows, and sends what may
// leave.
func TestASiteDecides_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	m := newTeam(t).found(1)
	m.join("data: shared", "a")
	write(t, filepath.Join(m.dir, "own", "run.yaml"), "problem: {kind: program, command: [sh, run.sh]}\nclients: {count: 2}\nstop: {versions: 5}\n")
	write(t, filepath.Join(m.dir, "own", "run.sh"), "exec stateless # harmless\n")
	submit := func(sets ...string) string {
		return m.must("ada", append([]string{"submit", "own/run.yaml", "--quiet"}, sets...)...)
	}
	allow := func() {
		shown := m.must("a", "allow")
		if !strings.Contains(shown, m.ada) || !strings.Contains(shown, "sh run.sh") {
			t.Errorf("the review:\n%s", shown)
		}
		m.must("a", "allow", regexp.MustCompile(`weir allow (\w+)`).FindStringSubmatch(shown)[1])
	}

	// A refused run waits ten seconds for a change of mind. On a slow machine it has failed before the stop.
	stopRefused := func(run string) {
		if out, err := m.command("ada", "stop", run).CombinedOutput(); err != nil && !strings.Contains(string(out), run+" failed: a refused") {
			t.Fatalf("weir stop %s: %v: %s", run, err, out)
		}
	}

	// The server changes a byte while the site is away.
	m.kill("a")
	run := submit()
	bundles, _ := filepath.Glob(filepath.Join(m.dir, "srv1", "bundles", strings.Repeat("?", 64)))
	text, _ := os.ReadFile(bundles[0])
	write(t, bundles[0], strings.Replace(string(text), "harmless", "harmles5", 1))
	m.start("a")
	m.shows(run, "a refused the run (the received bundle does not match its signed digest)")
	if exists(filepath.Join(m.dir, "a/site/runs/1/submitted")) {
		t.Error("it has unpacked them")
	}
	stopRefused(run)

	m.shows(submit(), "a is reviewing a new program")
	allow()
	m.shows("team:2", "5 versions, stopped by versions")
	m.shows(submit("--set", "local.lr=0.5"), "5 versions, stopped by versions") // the same program

	m.rules("a", "{data: shared, leaves: {norm: 0.001}}")
	m.shows(submit(), "the site's egress limits block the update: its norm is above 0.001")
	m.rules("a", "{data: shared, leaves: {samples: 1000}}")
	m.shows(submit(), "it was trained on fewer than 1000 samples")

	// Another file is another program. One that does not start says why, if the site lets it.
	write(t, filepath.Join(m.dir, "own", "run.sh"), "echo patient $PATIENT >&2; exit 3\n")
	m.rules("a", "{data: shared, env: {PATIENT: 17}, logs: all}")
	run = submit()
	m.shows(run, "a is reviewing")
	allow()
	m.shows(run, "a refused the run (the trainer failed to start")
	suite.WaitFor(t, "the site's log", func() bool { return strings.Contains(m.must("ada", "logs", run), "patient 17") })
	for _, logs := range []string{", logs: none", ""} {
		m.rules("a", "{data: shared, env: {PATIENT: 17}"+logs+"}")
		run = submit()
		if m.shows(run, "the site does not disclose the reason"); strings.Contains(m.must("ada", "logs", run), "patient") {
			t.Error("its log has left the site")
		}
	}

	for rules, want := range map[string]string{
		"from: ['ben:" + strings.Repeat("0", 32) + "']": "is not listed under from in site.yaml",
		"programs: known": "runs only programs that it has already approved",
	} {
		m.rules("a", "data: shared\n"+rules)
		run = m.submit()
		m.shows(run, want)
		stopRefused(run)
	}

	// Built-in models read the site's data sets, and no other file. A fault in the rules changes
	// nothing.
	m.rules("a", anyOfAda)
	write(t, filepath.Join(m.dir, "a/site/data/rows.csv"), "x,label\n"+strings.Repeat("1,a\n2,b\n", 40))
	learns := func(file string) string {
		write(t, filepath.Join(m.dir, "own", "run.yaml"), fmt.Sprintf("problem: {dataset: 'csv:%s'}\nclients: {count: 2}\nstop: {versions: 5}\n", file))
		return submit()
	}
	m.shows(learns(filepath.Join(m.dir, "a/site/data/rows.csv")), "5 versions, stopped by versions")
	m.rules("a", "programs: all")
	m.hears("a", "keeping the previous settings")
	m.shows(learns(filepath.Join(m.dir, "a/site/data/../key.pem")), "key.pem is outside both the run's files and the site's datasets folder")
	m.refuses("servers have no data", "ada", "submit", "short.yaml", "--set", "evaluate.by=node")
}
