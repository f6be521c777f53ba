//go:build unix

package program_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"weir/config"
	"weir/internal/faketrainer"
	"weir/internal/suite"
	"weir/problem"
	"weir/simulate"
)

// The test binary is also the trainer, which has a folder as its argument if it is to crash.
func TestMain(m *testing.M) {
	suite.Isolate()
	switch {
	case faketrainer.IsTrainerProcess() && len(os.Args) > 1 && os.Args[1] == "blocks":
		playBlocks()
	case faketrainer.IsTrainerProcess():
		play(os.Args[1:])
	}
	os.Exit(m.Run())
}

// playBlocks sets number i of the model to i+1 in the rounds of client i.
func playBlocks() {
	p := faketrainer.Trainer{Dim: 3}
	p.Work = func(m faketrainer.Message, _ []byte, x []float32) (faketrainer.Message, []byte) {
		client := m["client"].(float64)
		x[int(client)] = float32(client) + 1
		return nil, nil
	}
	p.Evaluate = func(x []float32) faketrainer.Message { return faketrainer.Message{"loss": x[0]} }
	p.Serve()
}

// play looks for the mean of the clients' numbers. A client remembers how often it has worked. With
// a folder, every seventh round first kills the process.
func play(folder []string) {
	if self, err := os.Executable(); err != nil || os.Getenv("WEIR_BINARY") != self {
		panic("WEIR_BINARY is not the program that started this one")
	}
	p := faketrainer.Trainer{Dim: 3}
	p.Work = func(m faketrainer.Message, state []byte, x []float32) (faketrainer.Message, []byte) {
		client, round := m["client"].(float64), m["round"].(float64)
		if int(round) != len(state)+1 {
			panic(fmt.Sprintf("client %v has the state of round %d in round %v", client, len(state), round))
		}
		if len(folder) > 0 && int(client+round)%7 == 0 {
			if f, err := os.OpenFile(filepath.Join(folder[0], fmt.Sprint(client, round)), os.O_CREATE|os.O_EXCL, 0o666); err == nil {
				f.Close()
				panic(syscall.Kill(os.Getpid(), syscall.SIGKILL))
			}
		}
		for i := range x {
			x[i] -= 0.1 * (x[i] - float32(client) - float32(round)/10)
		}
		return nil, append(state, 1)
	}
	p.Evaluate = func(x []float32) faketrainer.Message { return faketrainer.Message{"loss": x[0]} }
	p.Serve()
}

func load(t *testing.T, command []string, sets ...string) config.Config {
	t.Helper()
	c, err := config.New(append([]string{
		"problem.kind=program", "problem.command=[" + strings.Join(command, ", ") + "]", "clients.count=10",
		"clients.concurrency=5", "stop.versions=20",
	}, sets...)...)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func self(t *testing.T) string {
	t.Helper()
	path, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// A run whose trainers are killed again and again gives the same model as one that was left alone.
func TestCrashesChangeNothing(t *testing.T) {
	var digests []string
	for _, command := range [][]string{{self(t)}, {self(t), t.TempDir()}} {
		cfg := load(t, command, "problem.processes=2", "stop.versions=100")
		result, err := simulate.Run(t.Context(), cfg, simulate.Options{Machine: problem.Machine{Logs: t.TempDir()}})
		if err != nil {
			t.Fatal(err)
		}
		if len(command) > 1 {
			crashes, err := os.ReadDir(command[1])
			if err != nil || len(crashes) < 5 {
				t.Fatalf("%d crashes: %v", len(crashes), err)
			}
		}
		if result.Model.X32[0] == 0 {
			t.Error("nothing was learnt")
		}
		digests = append(digests, result.Summary.ModelDigest)
	}
	if digests[0] != digests[1] {
		t.Errorf("digests %v differ", digests)
	}
}

func TestErrors(t *testing.T) {
	for _, c := range []struct {
		sets []string
		on   problem.Machine
		want string
	}{
		{[]string{"problem.dtype=float64"}, problem.Machine{}, "the program trains with 32-bit floats, but the config does not: set problem.dtype: float32"},
		{[]string{"problem.command=[]"}, problem.Machine{}, "problem.command=[]: must be the command that starts the trainer, such as [python, train.py]"},
		{[]string{"problem.isolate=true", "problem.processes=2"}, problem.Machine{}, "problem.processes=2: must be 0 with problem.isolate"},
		{nil, problem.Machine{Attached: []int{7}}, "attached file descriptors [7]: must be two, a socket and shared memory"},
	} {
		if _, err := load(t, []string{self(t)}, c.sets...).OpenProblem(context.Background(), c.on); err == nil ||
			!strings.Contains(err.Error(), c.want) {
			t.Errorf("%v: got %v, want %s", c.sets, err, c.want)
		}
	}
}

// Clients that each own a part of the model get every update applied whole, under every policy.
func TestBlocks(t *testing.T) {
	for _, policy := range []string{"fedavg", "fedasync", "fedbuff", "fedfix"} {
		cfg := load(t, []string{self(t), "blocks"}, "problem.blocks=true", "clients.count=3", "clients.concurrency=3",
			"aggregate.kind="+policy)
		result, err := simulate.Run(t.Context(), cfg, simulate.Options{Machine: problem.Machine{Logs: t.TempDir()}})
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(result.Model.X32); got != "[1 2 3]" {
			t.Errorf("%s: the model is %s: want the clients' answers, [1 2 3]", policy, got)
		}
	}
	_, err := config.New("problem.kind=program", "problem.command=[x]", "aggregate.weights=block")
	if want := "every client updates the whole model, unless problem.blocks is true"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %s", err, want)
	}
}
