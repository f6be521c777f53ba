package trace

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"weir/config"
	"weir/internal/suite"
	"weir/problem"
	"weir/record"
	"weir/simulate"
)

// Every committed update has a flow from its base over its round to its version.
func TestFlows(t *testing.T) {
	for name, settings := range map[string][]string{
		"rounds":           {"aggregate.kind=fedavg"},
		"one at a time":    {"aggregate.kind=fedasync"},
		"late ones":        {"aggregate.kind=fedbuff", "aggregate.size=2", "staleness.max=1"},
		"refused ones":     {"aggregate.kind=fedbuff", "aggregate.max_norm=1"},
		"overlapping ones": {"aggregate.kind=fedbuff", "clients.concurrency=0", "local.pipeline=1", "clients.link.up=1Mbit"},
	} {
		t.Run(name, func(t *testing.T) {
			shown, run := written(t, simulated(t, settings...), nil)
			var got, want []string
			for _, flow := range flowsOf(shown) {
				line := ""
				for i, e := range flow {
					line += fmt.Sprintf("%s %s %v\n", e.path, e.name, e.details)
					if i > 0 && e.at < flow[i-1].at {
						t.Errorf("an arrow points back in time:\n%s", line)
					}
				}
				got = append(got, line)
			}
			err := record.EachUpdate(run, func(r roundRow) {
				if r.Version > 0 {
					want = append(want, fmt.Sprintf(
						"/coordinator/bases version %d map[]\n/clients/client %d round %d %v\n/coordinator/versions version %d map[]\n",
						r.Base, r.Client, r.Seq, map[string]float64{
							"base": float64(r.Base), "staleness": float64(r.Staleness), "weight": r.Weight, "loss": r.Loss,
							"steps": r.Steps, "bytes_up": r.BytesUp, "bytes_down": float64(r.BytesDown),
						}, r.Version))
				}
			})
			if err != nil || len(want) == 0 {
				t.Fatalf("%d committed updates, %v", len(want), err)
			}
			slices.Sort(got)
			slices.Sort(want)
			if diff := cmp.Diff(want, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// A run of a cluster that was killed: clocks differ, and the newest version has no row yet.
func TestKilledCluster(t *testing.T) {
	dir := t.TempDir()
	run, err := record.Create(dir, []byte("name: killed\n"))
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range []record.VersionRow{
		{Version: 0, Time: 0, Metrics: problem.Metrics{{Name: "loss", Value: 2}}},
		{Version: 1, Time: 3, Updates: 2, Metrics: problem.Metrics{{Name: "loss", Value: math.Inf(1)}}},
		{Version: 2, Time: 6, Updates: 1, Metrics: problem.Metrics{{Name: "loss", Value: 1.5}}},
	} {
		if err := run.Version(v); err != nil {
			t.Fatal(err)
		}
	}
	for _, u := range []record.UpdateRow{
		{Client: 0, Seq: 1, Assigned: 0, Started: 1, Finished: 2, Arrived: 2.5, Verdict: "admitted", Version: 1},
		{Client: 1, Seq: 1, Assigned: 0, Started: 1.5, Finished: 1.4, Arrived: 3, Verdict: "admitted", Version: 1},
		{Client: 0, Seq: 1, Assigned: 0, Started: 1, Finished: 2, Arrived: 3.5, Verdict: "duplicate"},
		{Client: 2, Seq: 1, Assigned: 0, Started: 1, Finished: 4, Arrived: 5, Verdict: "refused", Reason: "too large"},
		{Client: 0, Seq: 2, Base: 1, Assigned: 2.9, Started: 3.1, Finished: 4, Arrived: 6, Verdict: "admitted", Version: 2},
		{Client: 1, Seq: 2, Base: 1, Assigned: 3, Started: 3, Finished: 7, Arrived: 8, Verdict: "admitted", Version: 3, Staleness: 1},
	} {
		if err := run.Update(u); err != nil {
			t.Fatal(err)
		}
	}
	if err := run.Close(); err != nil {
		t.Fatal(err)
	}
	cluster, err := config.LoadCluster(filepath.Join("testdata", "cluster.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	want := `
/coordinator/bases: 0-0 version 0
/coordinator/bases: 3000-3000 version 1
/coordinator/bases: 6000-6000 version 2
/coordinator/loss: 0-0 2
/coordinator/loss: 6000-6000 1.5
/coordinator/versions: 0-3000 version 0
/coordinator/versions: 3000-6000 version 1
/coordinator/versions: 6000-8000 version 2
/worker-1/client 0: 0-2500 round 1
/worker-1/client 0:   0-1000 download
/worker-1/client 0:   1000-2000 compute
/worker-1/client 0:   2000-2500 upload
/worker-1/client 0: 3000-6000 round 2
/worker-1/client 0:   3000-3100 download
/worker-1/client 0:   3100-4000 compute
/worker-1/client 0:   4000-6000 upload
/worker-1/client 1: 0-3000 round 1
/worker-1/client 1:   0-1500 download
/worker-1/client 1:   1500-1500 compute
/worker-1/client 1:   1500-3000 upload
/worker-1/client 1: 3000-8000 round 2
/worker-1/client 1:   3000-3000 download
/worker-1/client 1:   3000-7000 compute
/worker-1/client 1:   7000-8000 upload
/worker-2/client 2: 0-5000 refused: too large
/worker-2/client 2:   0-1000 download
/worker-2/client 2:   1000-4000 compute
/worker-2/client 2:   4000-5000 upload
/coordinator/bases version 0 -> /worker-1/client 0 round 1 -> /coordinator/versions version 1
/coordinator/bases version 0 -> /worker-1/client 1 round 1 -> /coordinator/versions version 1
/coordinator/bases version 1 -> /worker-1/client 0 round 2 -> /coordinator/versions version 2`
	shown, _ := written(t, dir, cluster.Workers)
	if diff := cmp.Diff(strings.Split(strings.TrimSpace(want), "\n"), text(shown)); diff != "" {
		t.Error(diff)
	}
}

// simulated returns the folder of a run of 20 clients.
func simulated(t *testing.T, settings ...string) (dir string) {
	t.Helper()
	cfg, err := config.New(append([]string{"clients.count=20", "clients.concurrency=10", "stop.versions=30"}, settings...)...)
	if err != nil {
		t.Fatal(err)
	}
	folder, err := record.Create(t.TempDir(), []byte("name: flows\n"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := simulate.Run(t.Context(), cfg, simulate.Options{Rows: folder}); err != nil {
		t.Fatal(err)
	}
	if err := folder.Close(); err != nil {
		t.Fatal(err)
	}
	return folder.Dir
}

// written returns the events of the trace of the run in dir. If WEIR_TOOLS has it, Perfetto's
// own trace processor must show the same: CONTRIBUTING.md.
func written(t *testing.T, dir string, workers []config.Worker) ([]*event, *record.Loaded) {
	t.Helper()
	run, err := record.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	var trace bytes.Buffer
	if err := Write(&trace, run, workers); err != nil {
		t.Fatal(err)
	}
	shown := read(t, trace.Bytes())
	if processor := suite.FindTool("perfetto"); processor != "" {
		query := exec.CommandContext(t.Context(), "node", "testdata/perfetto.mjs", processor, "testdata/text.sql")
		query.Stdin, query.Stderr = &trace, t.Output()
		lines, err := query.Output()
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(text(shown), strings.Split(strings.TrimSpace(string(lines)), "\n")); diff != "" {
			t.Error("Perfetto shows other events (+):\n", diff)
		}
	}
	return shown, run
}

// A private run's trace lacks the values that its record withholds.
func TestWithheldValuesAreAbsent(t *testing.T) {
	folder, err := record.Create(t.TempDir(), []byte("privacy: {kind: client}\n"))
	if err != nil {
		t.Fatal(err)
	}
	update := record.UpdateRow{Seq: 1, Arrived: 1, Verdict: "admitted", Loss: math.NaN(), BytesDown: 100}
	if err := errors.Join(folder.Version(record.VersionRow{}), folder.Update(update), folder.Close()); err != nil {
		t.Fatal(err)
	}
	shown, run := written(t, folder.Dir, nil)
	rounds := 0
	for _, e := range shown {
		if !strings.HasPrefix(e.name, "round") {
			continue
		}
		rounds++
		if names := slices.Sorted(maps.Keys(e.details)); !slices.Equal(names, []string{"base", "bytes_down", "staleness", "weight"}) {
			t.Fatalf("%s has %v", e.name, e.details)
		}
	}
	var spans spanExporter
	if err := record.EachUpdate(run, spans.addRound); err != nil || rounds == 0 {
		t.Fatalf("%d rounds, %v", rounds, err)
	}
	if text := fmt.Sprint(spans.batch); strings.Contains(text, "weir.bytes_up") || !strings.Contains(text, "weir.bytes_down") {
		t.Error("the spans have weir.bytes_up, or lack weir.bytes_down")
	}
}
