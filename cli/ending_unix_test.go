//go:build unix

package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/internal/faketrainer"
	"weir/internal/suite"
	"weir/record"
)

// The script of client i has 2+3i rounds. Client 1 learns only in a further round that it has no step left.
// After the run a script takes a while, and then writes the final model into the folder of its argument.
func init() {
	programs["ends"] = func() {
		p := faketrainer.Trainer{Dim: 1, Describe: faketrainer.Message{"finishes": true, "own": 10, "samples": 1}}
		rounds := 0
		p.Work = func(m faketrainer.Message, _ []byte, x []float32) (faketrainer.Message, []byte) {
			client := int(m["client"].(float64))
			if rounds++; rounds > 2+3*client {
				return faketrainer.Message{"last": true, "steps": 0}, nil
			}
			x[0] += float32(client+1) / 8
			return faketrainer.Message{"last": rounds == 2+3*client && client != 1}, nil
		}
		p.Evaluate = func(x []float32) faketrainer.Message { return faketrainer.Message{"loss": -x[0]} }
		p.Finish = func(m faketrainer.Message, x []float32) {
			time.Sleep(time.Second)
			name := filepath.Join(os.Args[1], fmt.Sprint("site-", p.Welcome["client"]))
			if err := os.WriteFile(name, fmt.Append(nil, m["version"], " ", -x[0]), 0o666); err != nil {
				panic(err)
			}
		}
		p.Serve()
	}
}

func writeEndingConfig(t *testing.T, m *team) (sites string) {
	sites = t.TempDir()
	write(t, filepath.Join(m.dir, "own", "run.yaml"), fmt.Sprintf(`
problem: {kind: program, command: [ends, %q], isolate: true}
clients: {count: 3, concurrency: 3, durations: [0.03, 0.02, 0.05]}
stop: {versions: 0}`, sites))
	return sites
}

func TestScriptsEndWithTheFinalModel_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	for _, c := range []struct{ command, sets, stoppedBy string }{
		{"sim", "seed=1", "finished"},
		{"sim", "aggregate.kind=fedavg", "finished"},
		{"sim", "aggregate.kind=fedavg clients.concurrency=1", "finished"},
		{"sim", "aggregate.kind=fedasync local.pipeline=1", "finished"},
		{"sim", "aggregate.kind=fedbuff aggregate.size=2", "finished"},
		{"sim", "aggregate.kind=fedfix aggregate.window=40ms", "finished"},
		{"sim", "aggregate.kind=co2", "finished"},
		{"sim", "stop.versions=2", "versions"},
		{"up", "aggregate.kind=fedavg", "finished"},
		{"up", "aggregate.kind=fedbuff aggregate.size=2 local.pipeline=1", "finished"},
		{"up", "stop.versions=2", "versions"},
	} {
		t.Run(c.command+" "+c.sets, func(t *testing.T) {
			t.Parallel()
			m := newTeam(t)
			sites := writeEndingConfig(t, m)
			args := []string{c.command, "own/run.yaml", "--quiet", "--out", "run"}
			if c.command == "up" {
				args = append(args, "--coordinators", "1", "--workers", "2")
			}
			for set := range strings.FieldsSeq(c.sets) {
				args = append(args, "--set", set)
			}
			m.must("ada", args...)
			s, _, err := record.ReadSummary(filepath.Join(m.dir, "run"))
			if err != nil || s.StoppedBy != c.stoppedBy {
				t.Fatalf("stopped by %q: %v", s.StoppedBy, err)
			}
			if c.stoppedBy == "finished" && s.Updates.Admitted != 2+5+8 {
				t.Errorf("the scripts have 15 rounds, and the run has %+v", s.Updates)
			}
			want := fmt.Sprint(s.Versions, " ", float32(s.Metrics["loss"].Final))
			for client := range 3 {
				if got, err := os.ReadFile(filepath.Join(sites, fmt.Sprint("site-", client))); string(got) != want {
					t.Errorf("client %d has saved %q, want %q: %v", client, got, want, err)
				}
			}
		})
	}
}

func TestScriptsOfAServiceOutliveTheirRun_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	m := newTeam(t).found(1)
	m.join("data: shared", "a")
	m.rules("a", fmt.Sprintf("{data: shared, programs: any, from: ['%s']}", m.ada))
	sites := writeEndingConfig(t, m)
	m.shows(m.must("ada", "submit", "own/run.yaml", "--quiet"), "stopped by finished")
	suite.WaitFor(t, "the scripts' files", func() bool {
		files, _ := os.ReadDir(sites)
		return len(files) == 3
	})
}
