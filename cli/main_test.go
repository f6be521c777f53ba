package cli

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"weir/cli/console"
	"weir/coordinator/quorum"
	"weir/internal/dirlock"
	"weir/internal/freeport"
	"weir/internal/suite"
	"weir/transport"
	"weir/worker"
)

// programs are the programs that scripts run, besides those of the system.
var programs = map[string]func(){"weir": Main}

func TestMain(m *testing.M) {
	suite.Isolate()
	// Tests of clusters wait more than they compute.
	flag.Set("test.parallel", strconv.Itoa(3*runtime.GOMAXPROCS(0))) //nolint:errcheck // the flag exists
	testscript.Main(m, programs)
}

// quickScripts start no cluster, and few simulations.
var quickScripts = []string{"apply", "config", "damaged", "diverge", "owners", "rows", "run", "usage"}

func TestScripts_Long(t *testing.T) {
	suite.Long(t)
	TestScripts(t)
}

// TestScripts drives the real binary; each file of testdata is one scenario.
func TestScripts(t *testing.T) {
	t.Parallel()
	configs, err := filepath.Abs("../configs")
	if err != nil {
		t.Fatal(err)
	}
	released, err := filepath.Abs("testdata/released")
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob("testdata/*.txtar")
	if err != nil {
		t.Fatal(err)
	}
	files = slices.DeleteFunc(files, func(file string) bool {
		return !suite.ShouldRun(t, slices.Contains(quickScripts, strings.TrimSuffix(filepath.Base(file), ".txtar")))
	})
	testscript.Run(t, testscript.Params{
		Files:               files,
		RequireUniqueNames:  true,
		RequireExplicitExec: true,
		Setup: func(env *testscript.Env) error {
			env.Setenv("CONFIGS", configs)
			env.Setenv("RELEASED", released)
			busy, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				return err
			}
			env.Defer(func() { busy.Close() })
			env.Defer(func() { endRuns(filepath.Join(env.WorkDir, "service")) })
			env.Setenv("BUSY", port(busy))
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"status":  exitStatus,
			"waitfor": waitFor,
			"cluster": writeClusterFile,
			"ports":   reservePortRow,
		},
	})
}

// exitStatus runs a command and wants the exit status that is its first argument: status 2 weir sim
// x.yaml.
func exitStatus(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: status N program [args...]")
	}
	err := ts.Exec(args[1], args[2:]...)
	got := "0"
	if err != nil {
		exit := new(exec.ExitError)
		if !errors.As(err, &exit) {
			ts.Fatalf("%v", err)
		}
		got = strconv.Itoa(exit.ExitCode())
	}
	if got != args[0] {
		ts.Fatalf("exit status %s, want %s", got, args[0])
	}
}

// writeClusterFile writes a cluster file of one node, with one given port and three free ones:
// cluster FILE http 80.
func writeClusterFile(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 3 {
		ts.Fatalf("usage: cluster FILE raft|nats|routes|http PORT")
	}
	text := "nodes: [{id: node-1, host: 127.0.0.1"
	ports, err := freeport.ReservePorts(make([]int, 4))
	ts.Check(err)
	for i, kind := range []string{"raft", "nats", "routes", "http"} {
		at := strconv.Itoa(ports[i])
		if kind == args[1] {
			at = args[2]
		}
		text += ", " + kind + ": " + at
	}
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(text+"}]\nworkers: [{id: worker-1, clients: 0-3}]\n"), 0o666))
}

// reservePortRow sets a variable to the first of four free ports in a row: ports NAME.
func reservePortRow(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: ports NAME")
	}
	for {
		row, err := freeport.ReservePorts(make([]int, 4)) // a port that is asked for by its number could go to another test too
		ts.Check(err)
		if slices.Equal(row, []int{row[0], row[0] + 1, row[0] + 2, row[0] + 3}) {
			ts.Setenv(args[0], strconv.Itoa(row[0]))
			return
		}
	}
}

func port(l net.Listener) string { return strconv.Itoa(l.Addr().(*net.TCPAddr).Port) }

// waitFor waits until a file is there.
func waitFor(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: waitfor FILE")
	}
	if !suite.PollUntil(func() bool { return exists(ts.MkAbs(args[0])) }) {
		ts.Fatalf("timed out waiting for %s", args[0])
	}
}

// A supervisor does not start a process again that ends with status 2.
func TestStatusOfUnfitProcesses(t *testing.T) {
	for want, errs := range map[int][]error{
		exitUsage: {
			&worker.RefusedError{}, fmt.Errorf("client 3: %w", worker.ErrState),
			errors.Join(errors.New("x"), &quorum.FolderError{Err: quorum.ErrRemoved}), transport.ErrNoKeys, transport.ErrUnexpectedKeys,
		},
		exitFailure: {errors.New("disk full"), dirlock.ErrLocked},
	} {
		for _, err := range errs {
			if got := reportError(err, console.Terminal{Err: io.Discard}); got != want {
				t.Errorf("%v: status %d, want %d", err, got, want)
			}
		}
	}
}
