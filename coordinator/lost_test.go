package coordinator

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"weir/problem"
	"weir/worker"
)

// A worker that has lost its folder costs the others no round, although the update memory of all
// clients begins anew.
func TestLostFolderCostsNoOther(t *testing.T) {
	cfg := lossyConfig(t, "clients.concurrency=20", "aggregate={kind: fedbuff, size: 3, memory: mean}", "stop.time=40s")
	opened, err := cfg.OpenProblem(t.Context(), problem.Machine{})
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, 1)
		core, logs := observer.New(zap.WarnLevel)
		l.log = zap.New(core)
		l.serve = func(ctx context.Context, c worker.Config) error {
			c.Emulate, c.Cores = false, len(c.Clients)
			step := time.Second + time.Duration(len(c.Clients))*100*time.Millisecond
			return worker.Serve(ctx, c, problem.Problem[float64](paced{opened.(problem.Problem[float64]), step}))
		}
		l.begin(hosted)
		time.Sleep(15 * time.Second)
		lost := sorted(hosted)[0]
		l.kill(lost)
		l.link()
		if err := os.RemoveAll(filepath.Join(l.dir, lost)); err != nil {
			t.Fatal(err)
		}
		l.startWorker(lost, hosted[lost]...)
		l.end()
		if n := strings.Count(l.file("node-1", "updates.csv"), "out of step"); n > 0 {
			t.Errorf("%d updates are refused as out of step", n)
		}
		if n := logs.FilterMessageSnippet("lost its feedback memory").Len(); n == 0 {
			t.Error("no line says why the memory begins anew")
		}
	})
}
