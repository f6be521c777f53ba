//go:build unix

package cli

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/coordinator/web"
	"weir/internal/faketrainer"
	"weir/internal/suite"
	"weir/record"
)

// The values that the trainer leaky takes from its data. Their many digits occur nowhere by chance.
// Record-level privacy publishes the data's size, so with it the trainer states another.
const (
	canaryLoss    = 0.918273645546
	canarySize    = 5647382910
	canarySamples = 4738291056
)

// canaries maps each thing that leaky gives away to the text by which it is found.
var canaries = map[string]string{
	"loss": "918273645546", "data size": "5647382910", "samples": "4738291056", "metric": "canary_metric",
	"evaluation": "canary_evaluation", "failure": "canary-failure", "print": "canary-print",
}

func init() { programs["leaky"] = leak }

// leak is a trainer that puts a canary wherever a trainer can. With the argument sample it claims to
// follow the plan of record-level privacy, and with crash it fails to start.
func leak() {
	if slices.Contains(os.Args, "crash") {
		fmt.Fprintln(os.Stderr, canaries["failure"])
		os.Exit(3)
	}
	p := faketrainer.Trainer{Dim: 3, Describe: faketrainer.Message{
		"samples": canarySize, "metrics": []any{faketrainer.Message{"name": canaries["evaluation"], "larger": true}},
	}}
	isSample := slices.Contains(os.Args, "sample")
	if isSample {
		p.Describe["privacy"], p.Describe["samples"] = "sample", 100
	}
	p.Work = func(m faketrainer.Message, _ []byte, x []float32) (faketrainer.Message, []byte) {
		fmt.Println(canaries["print"])
		time.Sleep(20 * time.Millisecond)
		if m["client"] == 0.0 && m["round"] == 2.0 {
			return faketrainer.Message{"op": "failed", "error": canaries["failure"]}, nil
		}
		x[0] -= 1 + float32(m["client"].(float64))
		done := faketrainer.Message{"loss": canaryLoss, "samples": canarySamples, "metrics": faketrainer.Message{canaries["metric"]: 1}}
		if isSample {
			done["noisy_steps"], done["items"] = 1, 100
			return done, nil
		}
		return done, []byte("canary-state")
	}
	p.Evaluate = func([]float32) faketrainer.Message { return faketrainer.Message{canaries["evaluation"]: 1} }
	p.Serve()
}

// Sites that disclose all logs run a trainer that gives its data away. In a private run nothing of it
// reaches the submitter, or even the server's disk. The run without privacy shows that the search
// finds every canary.
func TestCanariesStayAtTheSites_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	m := newTeam(t).found(1)
	m.join("{from: [ADA], programs: any, logs: all}", "a", "b")
	write(t, filepath.Join(m.dir, "own", "run.yaml"), "problem: {kind: program, command: [leaky]}\nlocal: {steps: 1}\n"+
		"aggregate: {kind: fedbuff, size: 1}\nstop: {versions: 20000}\n")
	submit := func(sets ...string) string {
		args := []string{"submit", "own/run.yaml", "--quiet"}
		for _, set := range sets {
			args = append(args, "--set", set)
		}
		lines := strings.Split(m.must("ada", args...), "\n")
		return lines[len(lines)-1]
	}
	const client = "privacy={kind: client, noise: independent}"
	crashed := submit(client, "problem.command=[leaky, crash]")
	m.shows(crashed, "the site does not disclose the reason")
	seen := map[string]map[string]string{crashed: {"runs": m.must("ada", "runs", "team:")}}

	clientRun := submit(client)
	seen[clientRun] = m.watchAndFetch(clientRun)
	sampleRun := submit("privacy={kind: sample}", "problem.command=[leaky, sample]")
	seen[sampleRun] = m.watchAndFetch(sampleRun)
	open := submit()
	openSeen := m.watchAndFetch(open)
	suite.WaitFor(t, "the logs of the run without privacy",
		func() bool { return strings.Contains(m.must("ada", "logs", open), canaries["print"]) })
	m.addStoredFiles(openSeen, open)
	for what, text := range canaries {
		if findText(openSeen, text) == nil {
			t.Errorf("the search misses the %s in a run without privacy", what)
		}
	}

	for run, all := range seen {
		m.addStoredFiles(all, run)
		for what, text := range canaries {
			if places := findText(all, text); places != nil {
				t.Errorf("%s: the %s is in %v", run, what, places)
			}
		}
	}
	for run, kind := range map[string]string{clientRun: "client", sampleRun: "sample"} {
		l, err := record.Open(filepath.Join(m.dir, fetchedFolder(run)))
		if err != nil {
			t.Fatal(err)
		}
		if s := l.Summary.Privacy; s == nil || s.Kind != kind || !s.Protects || s.Epsilon != 2 || s.Sigma+s.NoiseMultiplier <= 0 {
			t.Errorf("%s states %+v", run, s)
		}
		if findText(seen[run], "its site does not disclose the reason") == nil {
			t.Errorf("%s does not mention its failed round", run)
		}
		if kind == "client" {
			checkUpdatesAreHidden(t, l, seen[run]["metrics"])
		}
	}
}

// checkUpdatesAreHidden checks that nothing tells apart the updates of two clients, of which one
// sends twice the other's.
func checkUpdatesAreHidden(t *testing.T, l *record.Loaded, metrics string) {
	for _, u := range l.Updates {
		if u.Norm >= 0 || u.BytesUp != 0 || u.Version > 0 && u.Weight != 1 {
			t.Fatalf("updates.csv has %+v", u)
		}
	}
	if len(l.Updates) == 0 || l.Summary.Bytes.Up != 0 || l.Summary.Sites[0].Rows != 0 {
		t.Errorf("%d updates, and the summary %+v", len(l.Updates), l.Summary)
	}
	sizes := regexp.MustCompile(`weir_(received_bytes_total|log_since_snapshot_bytes)`)
	if sizes.MatchString(metrics) || !strings.Contains(metrics, "weir_sent_bytes_total") {
		t.Errorf("the metrics have the sizes of updates:\n%s", metrics)
	}
}

func fetchedFolder(run string) string { return "fetched-" + strings.TrimPrefix(run, "team:") }

// watchAndFetch lets a run pass its failed round, stops it, and fetches it. It returns what its
// submitter saw meanwhile, by source.
func (m *team) watchAndFetch(run string) map[string]string {
	m.shows(run, ", version ")
	suite.WaitFor(m.t, "the rounds of "+run, func() bool {
		var s web.Status
		m.read(&s, "status", run)
		return s.Updates.Refused > 0 && !slices.ContainsFunc(s.Clients, func(c web.ClientStatus) bool { return c.Updates < 4 })
	})
	seen := map[string]string{"status": m.must("ada", "status", run), "status.json": m.must("ada", "status", run, "--json")}
	link := m.link("ada/logins/team")
	for _, path := range []string{"", "main", "metrics"} {
		address := "/runs/" + strings.TrimPrefix(run, "team:") + "/live/" + path
		body, err := link.Send(m.t.Context(), link.Membership().Servers[0], "GET", address, nil)
		if err != nil {
			m.t.Fatal(address, err)
		}
		text, err := io.ReadAll(body)
		if seen[path] = string(text); errors.Join(err, body.Close()) != nil {
			m.t.Fatal(address, err)
		}
	}
	m.addStoredFiles(seen, run) // the node's raft log may not outlive the run
	m.must("ada", "stop", run)
	m.shows(run, " stopped ")
	seen["fetch"] = m.must("ada", "fetch", run, "--out", fetchedFolder(run))
	seen["report"] = m.must("ada", "report", fetchedFolder(run))
	m.must("ada", "trace", fetchedFolder(run))
	return seen
}

// addStoredFiles adds a run's logs, its fetched folder, and all that the server has stored of it.
func (m *team) addStoredFiles(seen map[string]string, run string) {
	logs, _ := m.command("ada", "logs", run).CombinedOutput() // a run that never began may have none
	seen["logs"] = string(logs)
	for _, folder := range []string{fetchedFolder(run), filepath.Join("srv1", "runs", strings.TrimPrefix(run, "team:"))} {
		files := os.DirFS(m.dir)
		fs.WalkDir(files, folder, func(name string, d fs.DirEntry, err error) error { //nolint:errcheck // it returns none
			if err == nil && d.Type().IsRegular() {
				text, _ := fs.ReadFile(files, name) // the server may just have removed it
				seen[name] = string(text)
			}
			return nil
		})
	}
}

// findText returns the sources that contain a text.
func findText(seen map[string]string, text string) (sources []string) {
	for _, source := range slices.Sorted(maps.Keys(seen)) {
		if strings.Contains(seen[source], text) {
			sources = append(sources, source)
		}
	}
	return sources
}
