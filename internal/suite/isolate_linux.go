package suite

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	testDirEnvVar     = "WEIR_TEST_DIR" // the folder of the outermost test process
	reaperProcessName = "weir-test-reaper"

	tmpfsDir          = "/dev/shm"
	minFreeTmpfsBytes = 4 << 30

	reapInterval = 20 * time.Millisecond
	reapTimeout  = 10 * time.Second
)

// reaperStdin is the reaper's input pipe. It stays open, and reachable, until this process exits.
var reaperStdin io.Closer //nolint:unused // a finalizer would close it

// Isolate gives the test process a temporary folder of its own, and starts a reaper. When the test
// process ends, even by a timeout or SIGKILL, which skip t.Cleanup, the reaper kills all processes
// that the tests have started and removes the folder. Call Isolate first in the TestMain of a
// package that starts processes or clusters.
//
// The folder is in /dev/shm if that has enough space and TMPDIR is not set. A node syncs every log
// entry, so cluster tests would otherwise spend nine tenths of their time waiting for a disk.
func Isolate() {
	if os.Args[0] == reaperProcessName {
		runReaper(os.Args[1], os.Args[2] == "true")
		os.Exit(0)
	}
	// Tests also run their own binary as weir or as a trainer, without flags of package testing.
	testing := slices.ContainsFunc(os.Args[1:], func(arg string) bool { return strings.HasPrefix(arg, "-test.") })
	if !testing || os.Getenv(testDirEnvVar) != "" {
		return
	}
	if err := startReaper(); err != nil {
		fmt.Fprintln(os.Stderr, "isolating the tests:", err)
		os.Exit(1)
	}
}

func startReaper() error {
	parent := os.TempDir()
	var fs syscall.Statfs_t
	if os.Getenv("TMPDIR") == "" && syscall.Statfs(tmpfsDir, &fs) == nil && fs.Bavail*uint64(fs.Bsize) >= minFreeTmpfsBytes {
		parent = tmpfsDir
	}
	dir, err := os.MkdirTemp(parent, "weir") // short: the path of a socket has at most 107 bytes
	if err != nil {
		return err
	}
	if err := os.Chmod(dir, os.ModeSticky|0o777); err != nil { // some tests run programs as another user
		return err
	}
	keep := slices.Contains(os.Args, "-testwork") // testscript's flag for inspecting files afterwards
	reaper := &exec.Cmd{
		Path: "/proc/self/exe", Args: []string{reaperProcessName, dir, strconv.FormatBool(keep)},
		SysProcAttr: &syscall.SysProcAttr{Setsid: true}, // out of reach of Ctrl-C and of a kill of the group
	}
	if reaperStdin, err = reaper.StdinPipe(); err != nil {
		return err
	}
	if err := reaper.Start(); err != nil {
		return err
	}
	if err := os.Setenv(testDirEnvVar, dir); err != nil {
		return err
	}
	return os.Setenv("TMPDIR", dir)
}

// runReaper waits for the test process to exit, then kills its processes and removes its folder.
func runReaper(dir string, keep bool) {
	io.Copy(io.Discard, os.Stdin) //nolint:errcheck // only waits for EOF
	// A process may start another one just before it is killed, so the search is repeated.
	for began := time.Now(); killProcessesOf(dir) > 0 && time.Since(began) < reapTimeout; {
		time.Sleep(reapInterval)
	}
	if !keep {
		os.RemoveAll(dir) //nolint:errcheck // the test has exited, so an error cannot be reported
	}
}

// killProcessesOf kills the processes that were started for the tests in dir, and counts them.
// Ancestry does not identify them: a service's runs have their own sessions, and outlive their
// parents on purpose. Their environment does, or their program if the environment was replaced.
func killProcessesOf(dir string) (killed int) {
	all, _ := filepath.Glob("/proc/[0-9]*") //nolint:errcheck // the pattern is valid
	for _, proc := range all {
		env, _ := os.ReadFile(proc + "/environ") //nolint:errcheck // empty for other users' processes
		program, _ := os.Readlink(proc + "/exe") //nolint:errcheck // empty for other users' processes
		if !bytes.Contains(env, []byte(testDirEnvVar+"="+dir+"\x00")) && !bytes.Contains(env, []byte("TMPDIR="+dir+"/")) &&
			!strings.HasPrefix(program, dir+"/") {
			continue
		}
		if pid, err := strconv.Atoi(filepath.Base(proc)); err == nil && syscall.Kill(pid, syscall.SIGKILL) == nil {
			killed++
		}
	}
	return killed
}
