package cells

import (
	"bufio"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"weir/internal/suite"
)

func TestMain(m *testing.M) {
	suite.Isolate()
	os.Exit(m.Run())
}

// host runs the program weir with the Python programs in testdata.
type host struct {
	binary, root, socket string
	environment          []string
}

// newHost builds weir, and starts the conformance suite's fork server, which imports the libraries once.
func newHost(t *testing.T) *host {
	t.Helper()
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	h := &host{binary: filepath.Join(dir, "weir"), root: root, socket: filepath.Join(dir, "fork")}
	paths := []string{root, root + "/python", root + "/internal/suite/cells/testdata"}
	h.environment = append(os.Environ(), "PYTHONPATH="+strings.Join(paths, ":"), "OMP_NUM_THREADS=1")
	if printed, err := exec.Command("go", "build", "-o", h.binary, "weir/cmd/weir").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, printed)
	}
	server := exec.Command("python", "-m", "conformance.forkserver", h.socket,
		"torch._dynamo", "lightning", "transformers.trainer", "flwr.serverapp.strategy", "flwr.clientapp")
	server.Env, server.Stderr = h.environment, os.Stderr
	input, _ := server.StdinPipe()
	output, _ := server.StdoutPipe()
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		input.Close()
		if err := server.Wait(); err != nil {
			t.Error(err)
		}
	})
	if line, err := bufio.NewReader(output).ReadString('\n'); line != "ready\n" {
		t.Fatalf("the fork server says %q: %v", line, err)
	}
	return h
}

func (h *host) newWay(t *testing.T, api string) *way {
	t.Helper()
	dir, runs := t.TempDir(), new(atomic.Int32)
	target := filepath.Join(dir, "run.yaml")
	problem := fmt.Sprintf("problem: {kind: program, isolate: %v, command: [python, -IS, %q, %q, effects, %s]}",
		api != "trainer", h.root+"/conformance/launch.py", h.socket, api)
	if err := os.WriteFile(target, []byte(problem), 0o666); err != nil {
		t.Fatal(err)
	}
	base := fleet
	if api == "flower" {
		target, base = filepath.Join(dir, "app"), append(slices.Clone(fleet), "problem.processes=1")
		if err := os.CopyFS(target, os.DirFS("testdata/flower")); err != nil {
			t.Fatal(err)
		}
	}
	return &way{name: api, simulate: func(sets []string) outcome {
		o := outcome{dir: filepath.Join(dir, fmt.Sprint("run-", runs.Add(1)))}
		command := exec.Command(h.binary, "sim", target, "--quiet", "--out", o.dir)
		for _, set := range slices.Concat(base, sets) {
			command.Args = append(command.Args, "--set", set)
		}
		command.Env = h.environment
		printed, err := command.CombinedOutput()
		var summary struct {
			Digest string `json:"model_digest"`
		}
		if text, _ := os.ReadFile(filepath.Join(o.dir, "summary.json")); err == nil && json.Unmarshal(text, &summary) == nil {
			o.digest = summary.Digest
		}
		o.printed = string(printed)
		return o
	}}
}

// readUpdates returns columns of a run's updates.csv.
func readUpdates(t *testing.T, o outcome, columns ...string) (values [][]float64) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(o.dir, "updates.csv"))
	if err != nil || o.digest == "" {
		t.Fatalf("%v: %s", err, o.printed)
	}
	rows, err := csv.NewReader(strings.NewReader(string(text))).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range rows[1:] {
		var numbers []float64
		for _, column := range columns {
			number, err := strconv.ParseFloat(row[slices.Index(rows[0], column)], 64)
			if err != nil {
				t.Fatal(err)
			}
			numbers = append(numbers, number)
		}
		values = append(values, numbers)
	}
	return values
}
