//go:build unix

package childproc

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"
)

// With an argument the test binary is a parent whose child runs that script.
func TestMain(m *testing.M) {
	if script := os.Getenv("TETHER_CHILD"); script != "" {
		runtime.LockOSThread()
		child := exec.Command("sh", "-c", script)
		child.Stdout = os.Stdout
		p, err := Start(child)
		if err != nil {
			panic(err)
		}
		_ = p.Wait()
		return
	}
	m.Run()
}

// The pipe of a parent's output ends when all have ended who inherited it.
func TestNobodyIsLeft(t *testing.T) {
	for _, c := range []struct {
		name, portable, script string
		kill                   bool
	}{
		{"the parent is killed", "", "echo; exec sleep 1000", true},
		{"the parent is killed, without Linux", "1", "sleep 1000 & echo; wait", true},
		{"the child ends", "", "sleep 1000 & echo", false},
		{"the child ends, without Linux", "1", "sleep 1000 & echo", false},
		{"a signal for the group spares the guard", "1", "trap '' TERM; kill -s TERM 0; echo; sleep 1000", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			parent := exec.Command(os.Args[0])
			parent.Env = append(os.Environ(), "TETHER_CHILD="+c.script, "WEIR_PORTABLE="+c.portable)
			pipe, err := parent.StdoutPipe()
			if err != nil {
				t.Fatal(err)
			}
			if err := parent.Start(); err != nil {
				t.Fatal(err)
			}
			out := bufio.NewReader(pipe)
			if _, err := out.ReadString('\n'); err != nil {
				t.Fatal(err)
			}
			if c.kill {
				_ = parent.Process.Signal(syscall.SIGKILL)
			}
			if _, err := io.ReadAll(out); err != nil {
				t.Error(err)
			}
			if err := parent.Wait(); (err != nil) != c.kill {
				t.Error(err)
			}
		})
	}
}
