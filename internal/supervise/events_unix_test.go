//go:build unix

package supervise

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// With SUPERVISE_TEST_CHILD set, the test binary is a child that behaves as its argument says.
func TestMain(m *testing.M) {
	if os.Getenv("SUPERVISE_TEST_CHILD") == "" {
		m.Run()
		return
	}
	Connect()
	switch os.Args[1] {
	case "full":
		Report(Event{Kind: TrainerError, Message: "client 1 failed", Error: "bad \xff\n" + strings.Repeat("\x01", 2*maxMessageBytes)})
		Report(Event{Kind: DiskFullExit})
		os.Exit(1)
	case "invalid":
		os.Stderr.WriteString("weir: bad config\n") //nolint:errcheck // the test notices
		ExitWith(ExitPermanent)
	case "panic once":
		if os.Mkdir(os.Args[2], 0o700) == nil {
			go func() { panic("a bug") }()
			select {}
		}
	case "crash once":
		if os.Mkdir(os.Args[2], 0o700) == nil {
			os.Exit(1)
		}
	}
}

// monitor runs a command to its end, and returns its exit and the kinds of its events.
func monitor(t *testing.T, dir string, args ...string) (exit Exit, kinds []EventKind) {
	t.Helper()
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = append(os.Environ(), "SUPERVISE_TEST_CHILD=1")
	m, err := NewMonitor(cmd, func(e Event) { kinds = append(kinds, e.Kind) })
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Run(); cmd.ProcessState == nil {
		t.Fatal(err)
	}
	exit = m.Exit(cmd.ProcessState, dir)
	return exit, kinds
}

func TestOnlyEventsSayThatTheDiskIsFull(t *testing.T) {
	for _, c := range []struct {
		name, script string
		diskFull     bool
		kinds        []EventKind
	}{
		{"reported", `exec "$0" full`, true, []EventKind{TrainerError, DiskFullExit}},
		{"reported by a grandchild", `"$0" full; exit 1`, false, nil},
		{"only mentioned in the output", "echo weir: " + syscall.ENOSPC.Error() + "; exit 1", false, nil},
		{"survived", `echo '{"kind":"disk_full"}' >&3; exit 1`, false, []EventKind{DiskFull}},
		{"a later release", `echo nonsense >&3; echo '{"kind":"disk_full_exit","new":1}' >&3; exit 1`, true, []EventKind{DiskFullExit}},
	} {
		dir := t.TempDir()
		exit, kinds := monitor(t, dir, "sh", "-c", c.script, os.Args[0])
		if exit.Code != 1 || exit.DiskFull != c.diskFull || !slices.Equal(kinds, c.kinds) {
			t.Errorf("%s: %+v with events %q", c.name, exit, kinds)
		}
		if left, _ := os.ReadDir(dir); len(left) > 0 {
			t.Errorf("%s: the probe left %v", c.name, left)
		}
	}
}

// A process of a release without events cannot announce its exit, and its status 2 stays permanent.
func TestStatus2WithoutEventsIsPermanent(t *testing.T) {
	exit, _ := monitor(t, t.TempDir(), "sh", "-c", "exit 2")
	if _, err := new(RestartPolicy).Next(exit); !errors.Is(err, ErrPermanent) {
		t.Errorf("%+v: %v", exit, err)
	}
}

func TestPIDFile(t *testing.T) {
	t.Setenv("SUPERVISE_TEST_CHILD", "1")
	path := filepath.Join(t.TempDir(), "pid")
	check := func(name string, cmd *exec.Cmd, err error) {
		t.Helper()
		if pid, known := ReadPID(path); err != nil || !known || pid != cmd.Process.Pid {
			t.Errorf("%s: the file has PID %d of %+v: %v", name, pid, cmd.Process, err)
		}
	}
	old := exec.Command("true")
	err := StartWithPIDFile(old, path)
	check("a release that ignores the file", old, errors.Join(err, old.Wait()))

	orphan := exec.Command(os.Args[0], "succeed")
	orphan.Env = append(os.Environ(), pidFileEnvVar+"="+path)
	grandchild := exec.Command(os.Args[0], "succeed")
	grandchild.Env = orphan.Env
	check("a grandchild that inherits the variable", old, grandchild.Run())
	err = errors.Join(os.Truncate(path, 0), orphan.Run())
	check("a parent that died right after the start", orphan, err)
}

func TestGroupRestartsCrashesButNotInvalidCommands(t *testing.T) {
	t.Setenv("SUPERVISE_TEST_CHILD", "1")
	dir := t.TempDir()
	g, err := NewGroup(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := g.Run(t.Context(), "a", 0, "crash once", filepath.Join(dir, "crashed")); err != nil {
		t.Error(err)
	}
	if err := g.Run(t.Context(), "p", 0, "panic once", filepath.Join(dir, "panicked")); err != nil {
		t.Errorf("a panic: %v", err)
	}
	if log, _ := os.ReadFile(g.LogPath("p")); !strings.Contains(string(log), "panic: a bug") {
		t.Errorf("the process did not panic: %q", log)
	}
	if err := g.Run(t.Context(), "b", 0, "invalid"); err == nil || err.Error() != "b: bad config" || errors.Is(err, ErrCrashLoop) {
		t.Errorf("status 2: %v", err)
	}
	if log, _ := os.ReadFile(g.LogPath("b")); string(log) != "weir: bad config\n" || len(g.PIDs()) > 0 {
		t.Errorf("log %q, PIDs %v", log, g.PIDs())
	}
}

// The child keeps the pipe until the test's folder is removed, so waiting for it would never end.
func TestExitDoesNotWaitForALeakedPipe(t *testing.T) {
	dir := t.TempDir()
	if exit, _ := monitor(t, dir, "sh", "-c", `while [ -d "$0" ]; do sleep 1; done &`, dir); exit.Code != 0 {
		t.Errorf("%+v", exit)
	}
}

// A process that exits with an error has explained itself. One that is killed has not.
func TestOnlyACrashIsReported(t *testing.T) {
	dir := t.TempDir()
	var events []Event
	g := &Group{executable: "sh", logDir: dir, pids: map[string]int{}, OnEvent: func(_ string, e Event) { events = append(events, e) }}
	err := g.Run(t.Context(), "worker", 0, "-c", `mkdir "$0/first" && kill -9 $$; mkdir "$0/second" && exit 1; exit 0`, dir)
	if err != nil || len(events) != 1 || events[0] != (Event{Kind: Crashed, Error: "signal: killed"}) {
		t.Errorf("%+v, %v", events, err)
	}
}
