//go:build unix

package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"weir/internal/faketrainer"
	"weir/internal/suite"
)

func init() { programs["trainer"] = trains }

// trains is a trainer whose clients count their rounds in their state. It also combines updates:
// their mean, and in some versions more. With a folder as its argument, every fifth
// round first kills the process, and so does every second version.
func trains() {
	p := faketrainer.Trainer{Dim: 3}
	p.Work = func(m faketrainer.Message, state []byte, x []float32) (faketrainer.Message, []byte) {
		client, round := int(m["client"].(float64)), int(m["round"].(float64))
		if round != len(state)+1 {
			panic(fmt.Sprintf("client %d has the state of round %d in round %d", client, len(state), round))
		}
		if (client+round)%5 == 0 {
			dieOnce(fmt.Sprintf("%d-%d", client, round))
		}
		for i := range x {
			x[i] -= 0.1 * (x[i] - float32(client) - float32(round)/10)
		}
		return faketrainer.Message{"metrics": faketrainer.Message{"rounds": round}}, append(state, 1)
	}
	p.Evaluate = func(x []float32) faketrainer.Message { return faketrainer.Message{"loss": x[0]} }
	p.Validate = func(client int, x []float32) (faketrainer.Message, int) { // client 0 holds out nothing
		return faketrainer.Message{"loss": client}, client
	}
	p.Combine = func(m faketrainer.Message, state []byte, x []float32, changes [][]float32) []byte {
		version := int(m["version"].(float64))
		if version != len(state)+1 {
			panic(fmt.Sprintf("version %d comes with the state of version %d", version, len(state)+1))
		}
		if version%2 == 0 {
			dieOnce(fmt.Sprint("version-", version))
		}
		for _, change := range changes {
			for i := range x {
				x[i] += float32(change[i]*(1+float32(version%3)/10)) / float32(len(changes))
			}
		}
		fmt.Printf("version %d has \x1b[2J%d updates\n", version, len(changes)) // and clears no terminal
		return append(state, 1)
	}
	p.Serve()
}

// The leader is killed again and again, and with it the program that combines updates. The model is
// that of a simulation. With two kills, a node that was killed is needed again.
func TestProgramMovesWithTheLeader(t *testing.T) {
	times := suite.Repeats(2, 5)
	t.Parallel()
	m := newMachines(t)
	m.write("run.yaml", fmt.Sprintf(`
problem: {kind: program, command: [trainer]}
clients: {durations: [0.01, 0.014, 0.02, 0.04]}
aggregate: {kind: program}
stop: {versions: %d}
`, 100*times))
	if said, err := m.weir("sim", m.path("run.yaml"), "--quiet", "--out", m.path("sim")); err != nil {
		t.Fatal(said, err)
	}
	m.start("node-1", "node-2", "node-3", "worker-1", "worker-2")
	for range times {
		m.commits(20)
		m.failover()
	}
	want, err := os.ReadFile(m.path("sim", "model.safetensors"))
	if err != nil {
		t.Fatal(err)
	}
	for _, node := range m.nodes {
		m.await("the end of "+node, func() bool { return m.ended(node) })
		if got, err := os.ReadFile(m.path(node, "run", "model.safetensors")); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s has another model than the simulation: %v", node, err)
		}
	}
}

// dieOnce kills this process, unless that was done before.
func dieOnce(name string) {
	if len(os.Args) < 2 {
		return
	}
	f, err := os.OpenFile(filepath.Join(os.Args[1], name), os.O_CREATE|os.O_EXCL, 0o666)
	if err == nil {
		f.Close()
		panic(syscall.Kill(os.Getpid(), syscall.SIGKILL))
	}
}
