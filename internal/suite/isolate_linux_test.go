package suite

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestMain(m *testing.M) {
	Isolate()
	if os.Getenv("WEIR_TEST_HANGS") != "" {
		startDaemons()
	}
	os.Exit(m.Run())
}

// startDaemons starts orphans in sessions of their own, and prints the folder and their ids. One
// inherits the environment, one has that of a testscript, and one has none.
func startDaemons() {
	const script = `cp "$(command -v sleep)" "$TMPDIR/sleep"; exec 3>&1 >/dev/null
sleep 600 3>&- & a=$!
env -i TMPDIR="$TMPDIR/script" sleep 600 3>&- & b=$!
env -i "$TMPDIR/sleep" 600 3>&- & echo "$TMPDIR" $a $b $! >&3`
	shell := exec.Command("sh", "-c", script)
	shell.Stdout, shell.SysProcAttr = os.Stdout, &syscall.SysProcAttr{Setsid: true}
	if err := shell.Run(); err != nil {
		panic(err)
	}
}

func isRunning(pid int) bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return err == nil && !strings.Contains(string(stat), ") Z ")
}

func TestNoProcessOutlivesItsTest(t *testing.T) {
	if os.Getenv("WEIR_TEST_HANGS") != "" {
		time.Sleep(time.Hour)
	}
	bystander := exec.CommandContext(t.Context(), "sleep", "600")
	if err := bystander.Start(); err != nil {
		t.Fatal(err)
	}
	for _, end := range []struct{ name, timeout string }{{"timeout", "100ms"}, {"SIGKILL", "1h"}} {
		t.Run(end.name, func(t *testing.T) {
			test := exec.Command(os.Args[0], "-test.run=NoProcessOutlives", "-test.timeout="+end.timeout)
			test.Env = append(os.Environ(), "WEIR_TEST_HANGS=1", testDirEnvVar+"=")
			test.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
			out, err := test.StdoutPipe()
			if err != nil {
				t.Fatal(err)
			}
			if err := test.Start(); err != nil {
				t.Fatal(err)
			}
			var dir string
			var pids [3]int
			if _, err := fmt.Fscan(bufio.NewReader(out), &dir, &pids[0], &pids[1], &pids[2]); err != nil {
				t.Fatal(err)
			}
			if end.name == "SIGKILL" {
				if !isRunning(pids[0]) || !isRunning(pids[1]) || !isRunning(pids[2]) {
					t.Errorf("not all of %v are running while the test is", pids)
				}
				if err := syscall.Kill(-test.Process.Pid, syscall.SIGKILL); err != nil {
					t.Fatal(err)
				}
			}
			if test.Wait() == nil {
				t.Fatal("the test that hangs has passed")
			}
			for began := time.Now(); ; time.Sleep(reapInterval) {
				_, err := os.Stat(dir)
				if err != nil && !isRunning(pids[0]) && !isRunning(pids[1]) && !isRunning(pids[2]) {
					break
				}
				if time.Since(began) > 3*reapTimeout {
					t.Fatalf("%s or some of the processes %v are left", dir, pids)
				}
			}
		})
	}
	if !isRunning(bystander.Process.Pid) {
		t.Error("a process of another test was killed")
	}
}
