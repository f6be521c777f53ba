//go:build unix

package cli

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"weir/internal/suite"
	"weir/record"
)

// A cluster with clients.durations resumes after an interruption, and after kill -9.
func TestUpResumesWithFixedDurations_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	for _, how := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		t.Run(how.String(), func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			write(t, filepath.Join(dir, "run.yaml"), "problem: {kind: none, dim: 100}\nclients: {count: 4, durations: [0.1, 0.13, 0.17, 2.9]}\n"+
				"aggregate: {kind: fedbuff, size: 3}\ncoordinator: {nodes: 1}\nstop: {versions: 60}")
			up := process(dir, "up", "run.yaml", "--quiet", "--workers", "2", "--out", filepath.Join(dir, "run"))
			if err := up.Start(); err != nil {
				t.Fatal(err)
			}
			suite.WaitFor(t, "some versions", func() bool {
				rows, _ := os.ReadFile(filepath.Join(dir, "run", "nodes", "node-1", "run", "versions.csv"))
				return bytes.Count(rows, []byte("\n")) > 2
			})
			if err := up.Process.Signal(how); err != nil {
				t.Fatal(err)
			}
			if up.Wait() == nil {
				t.Fatal("the run has finished before the signal")
			}
			suite.WaitFor(t, "the end of its processes", func() bool { return len(processesOf(dir)) == 0 })
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			must(t, exec.CommandContext(ctx, "weir", "up", "--resume", filepath.Join(dir, "run"), "--quiet"))
			if s, _, err := record.ReadSummary(filepath.Join(dir, "run")); err != nil || s.Versions != 60 || s.StoppedBy != "versions" {
				t.Errorf("%d versions, stopped by %q: %v", s.Versions, s.StoppedBy, err)
			}
		})
	}
}
