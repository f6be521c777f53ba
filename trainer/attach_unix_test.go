//go:build unix

package trainer

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// attached starts the test's trainer as a program that has started weir would connect itself.
func attached(t *testing.T, how string) (*exec.Cmd, *AttachedProgram) {
	t.Helper()
	pair, err := socketPair()
	if err != nil {
		t.Fatal(err)
	}
	memory, err := newSharedMemory()
	if err != nil {
		t.Fatal(err)
	}
	theirs, shared := os.NewFile(uintptr(pair[0]), "socket"), memory.File
	defer theirs.Close()
	defer shared.Close()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	program := exec.Command(self, how)
	program.Env, program.ExtraFiles = append(os.Environ(), "WEIR_TRAINER=1"), []*os.File{theirs, shared}
	if err := program.Start(); err != nil {
		t.Fatal(err)
	}
	ours, err := unix.Dup(int(memory.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	return program, &AttachedProgram{Socket: uintptr(pair[1]), Memory: uintptr(ours)}
}

func TestAttached(t *testing.T) {
	program, at := attached(t, "shared")
	p, err := Open[float32](context.Background(), Config{Attached: at, Retries: 3}, RunInfo{Clients: 3})
	if err != nil {
		t.Fatal(err)
	}
	if _, delta, err := runRound(t, p, 1); err != nil || delta[4] != 2 {
		t.Error(delta, err)
	}
	p.Close()
	if err := program.Wait(); err != nil {
		t.Errorf("the program was not told to stop: %v", err)
	}
}

// Nobody can start the program again.
func TestAttachedProgramDies(t *testing.T) {
	program, at := attached(t, "dies")
	p, err := Open[float32](context.Background(), Config{Attached: at, Retries: 3}, RunInfo{Clients: 3})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	if _, _, err := runRound(t, p, 1); err == nil || !strings.Contains(err.Error(), "has closed its connection") {
		t.Error(err)
	}
	program.Wait() //nolint:errcheck // it was killed
}
