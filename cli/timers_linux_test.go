package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/internal/suite"
)

// The threads that Go starts before main have the slack, too, and the process keeps its number.
func TestTimersOfNodesAreRelaxed(t *testing.T) {
	t.Parallel()
	config, err := filepath.Abs("../configs/quickstart.yaml")
	if err != nil {
		t.Fatal(err)
	}
	up := process(t.TempDir(), "up", config)
	if err := up.Start(); err != nil {
		t.Fatal(err)
	}
	defer up.Wait()                          //nolint:errcheck // it was interrupted
	defer up.Process.Signal(syscall.SIGTERM) //nolint:errcheck // it may have ended
	suite.WaitFor(t, "slack of all threads", func() bool {
		files, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", up.Process.Pid))
		if err != nil {
			t.Fatal(err)
		}
		for _, task := range files {
			slack, err := os.ReadFile(filepath.Join("/proc", filepath.Base(task), "timerslack_ns"))
			if errors.Is(err, fs.ErrPermission) {
				t.Skip("only root may read it")
			}
			if strings.TrimSpace(string(slack)) != fmt.Sprint(int64(timerSlack/time.Nanosecond)) {
				return false
			}
		}
		return len(files) > 1
	})
}

// Threads under a real-time policy have no slack. Such a process starts once, as any other.
func TestProcessesInRealTimeStart(t *testing.T) {
	t.Parallel()
	if err := exec.Command("chrt", "--rr", "1", "true").Run(); err != nil {
		t.Skip("a real-time policy wants chrt, and root:", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), suite.HangTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, "chrt", "--rr", "1", "weir", "up").CombinedOutput()
	if !strings.Contains(string(out), "which config?") {
		t.Errorf("%v: %s", err, out)
	}
}
