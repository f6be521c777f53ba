package cli

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"weir/internal/suite"
	"weir/record"
)

// process is one of the real binary, in dir.
func process(dir string, args ...string) *exec.Cmd {
	c := exec.Command("weir", args...)
	c.Dir = dir
	return c
}

// must runs a process to its end, which has to be a good one, and returns what it said.
func must(t *testing.T, c *exec.Cmd) string {
	t.Helper()
	out, err := c.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v\n%s", c.Args, err, out)
	}
	return string(out)
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o777), os.WriteFile(path, []byte(text), 0o666)); err != nil {
		t.Fatal(err)
	}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// A sweep that starts all its simulations at once: each has a folder of its own.
func TestSimulationsStartedAtOnceShareNoFolder(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write(t, filepath.Join(dir, "sweep.yaml"), "problem: {kind: none}\nclients: {count: 4}\nstop: {versions: 20}")
	const runs = 24
	var all [runs]*exec.Cmd
	var said [runs]strings.Builder
	for i := range all {
		all[i] = process(dir, "sim", "sweep.yaml", "--quiet", "--set", fmt.Sprintf("seed=%d", i+1))
		all[i].Stdout, all[i].Stderr = &said[i], &said[i]
		if err := all[i].Start(); err != nil {
			t.Fatal(err)
		}
	}
	folders := map[string]bool{}
	for i, c := range all {
		if err := c.Wait(); err != nil {
			t.Fatalf("seed %d: %v: %s", i+1, err, &said[i])
		}
		folder := strings.TrimSpace(said[i].String())
		folders[folder] = true
		run, err := record.Open(filepath.Join(dir, folder))
		if err != nil {
			t.Fatal(err)
		}
		if s := run.Summary; s.Seed != uint64(i+1) || len(run.Versions) != 21 ||
			!strings.Contains(string(run.Config), fmt.Sprintf("\nseed: %d\n", i+1)) {
			t.Errorf("%s, of seed %d: the summary has seed %d, there are %d versions, and this config:\n%s", folder, i+1, s.Seed,
				len(run.Versions), run.Config)
		}
	}
	if len(folders) != runs {
		t.Errorf("%d folders for %d runs", len(folders), runs)
	}
}

// Whatever ends a simulation, it leaves its rows, and continues from its last checkpoint to the same
// bits.
func TestAKilledSimulationContinues_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	for _, how := range []syscall.Signal{syscall.SIGKILL, syscall.SIGHUP} {
		t.Run(how.String(), func(t *testing.T) {
			if signal.Ignored(how) {
				t.Skip("whoever started the tests has this signal ignored, as nohup does")
			}
			dir := t.TempDir()
			run := filepath.Join(dir, "run")
			for versions := 1000; ; versions *= 4 { // until it takes longer than killing it
				if versions > 1_000_000 {
					t.Fatal("the simulation ends, whatever it is sent")
				}
				write(t, filepath.Join(dir, "small.yaml"), fmt.Sprintf(
					"problem: {model: {kind: logistic}}\nclients: {count: 12, concurrency: 6}\nlocal: {steps: 1, batch: 8}\n"+
						"evaluate: {every: 1000}\ncheckpoint: {every: 1ms}\nstop: {versions: %d}", versions))
				c := process(dir, "sim", "small.yaml", "--out", "run")
				if err := c.Start(); err != nil {
					t.Fatal(err)
				}
				suite.WaitFor(t, "a checkpoint", func() bool { return exists(run+"/checkpoint.bin") || exists(run+"/summary.json") })
				if err := c.Process.Signal(how); err != nil {
					t.Fatal(err)
				}
				if err := c.Wait(); err != nil {
					break
				}
				if err := os.RemoveAll(run); err != nil {
					t.Fatal(err)
				}
			}
			if said := must(t, process(dir, "report", "run")); !regexp.MustCompile(
				`small (is not complete|was interrupted)`).MatchString(said) {
				t.Errorf("the report of the killed run: %s", said)
			}
			must(t, process(dir, "sim", "--resume", "run"))
			must(t, process(dir, "sim", "small.yaml", "--out", "whole"))
			if want, got := digest(t, filepath.Join(dir, "whole")), digest(t, run); want != got {
				t.Errorf("the model's digest is %s, that of an uninterrupted run %s", got, want)
			}
		})
	}
}

// small mounts a disk of so many bytes.
func small(t *testing.T, size string) string {
	t.Helper()
	dir := t.TempDir()
	if err := exec.Command("mount", "-t", "tmpfs", "-o", "size="+size, "tmpfs", dir).Run(); err != nil {
		t.Skipf("a small disk cannot be mounted, which wants root: %v", err)
	}
	t.Cleanup(func() {
		if err := exec.Command("umount", "-l", dir).Run(); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// A full disk ends a simulation, which keeps what it has and continues when there is room.
func TestASimulationOnAFullDisk_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	disk := small(t, "1m")
	dir := t.TempDir()
	write(t, filepath.Join(dir, "long.yaml"),
		"problem: {kind: none}\nclients: {count: 8}\ncheckpoint: {every: 1ms}\nstop: {versions: 3000}")
	run := filepath.Join(disk, "run")
	out, err := process(dir, "sim", "long.yaml", "--quiet", "--out", run).CombinedOutput()
	var exit *exec.ExitError
	if !errors.As(err, &exit) || exit.ExitCode() != exitFailure ||
		!strings.Contains(string(out), "make room there; go on with: weir sim --resume "+run) {
		t.Fatalf("%v: %s", err, out)
	}
	if left, err := record.Open(run); err != nil || left.Summary.Versions == 0 {
		t.Fatalf("what is left of the run: %v", err)
	}
	if err := exec.Command("mount", "-o", "remount,size=64m", disk).Run(); err != nil {
		t.Fatal(err)
	}
	must(t, process(dir, "sim", "--resume", run))
	must(t, process(dir, "sim", "long.yaml", "--out", "whole"))
	var rows [2]string
	for i, from := range []string{run, filepath.Join(dir, "whole")} {
		text, err := os.ReadFile(filepath.Join(from, "updates.csv"))
		if err != nil {
			t.Fatal(err)
		}
		rows[i] = string(text)
	}
	if rows[0] != rows[1] {
		t.Error("the updates are not those of an uninterrupted run")
	}
}

// A cluster whose disk is full says so at the terminal, waits, and continues when there is room.
func TestAClusterOnAFullDisk_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	disk := small(t, "32m")
	dir := t.TempDir()
	write(t, filepath.Join(dir, "small.yaml"),
		"problem: {model: {kind: logistic}}\nclients: {count: 4, speed: {kind: fixed, median: 100ms}}\n"+
			"aggregate: {kind: fedbuff, size: 4, weights: share}\nstop: {versions: 40}")
	said, err := os.Create(filepath.Join(dir, "said"))
	if err != nil {
		t.Fatal(err)
	}
	defer said.Close()
	run := filepath.Join(disk, "run")
	c := process(dir, "up", "small.yaml", "--workers", "1", "--coordinators", "1", "--out", run)
	c.Stdout, c.Stderr = said, said
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	defer c.Process.Kill() //nolint:errcheck // it has ended unless the test failed
	says := func(want string) func() bool {
		return func() bool {
			text, err := os.ReadFile(said.Name())
			return err == nil && strings.Contains(string(text), want)
		}
	}
	suite.WaitFor(t, "clients at work", func() bool { return exists(filepath.Join(run, "workers", "worker-1", "client-0.state")) })
	fill := filepath.Join(disk, "fill")
	if err := os.WriteFile(fill, make([]byte, 32<<20), 0o666); !errors.Is(err, syscall.ENOSPC) {
		t.Fatal("the disk is not full:", err)
	}
	suite.WaitFor(t, "a word about the full disk", says("the disk of "+run+" is full: make room there"))
	if err := os.Remove(fill); err != nil {
		t.Fatal(err)
	}
	if err := c.Wait(); err != nil || !says("40 versions")() {
		text, _ := os.ReadFile(said.Name())
		t.Errorf("%v: %s", err, text)
	}
}
