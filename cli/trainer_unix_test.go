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

func init() { programs["trainer"] = serveCountingTrainer }

// serveCountingTrainer is a trainer whose clients count their rounds in their state. It also combines updates:
// their mean, and in some versions more. With a folder as its argument, every fifth
// round first kills the process, and so does every second version.
func serveCountingTrainer() {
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
		suite.PollUntil(func() bool { return !exists(formatBarrierName(version)) })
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

// formatBarrierName names the file in the config's folder that keeps a version from being combined.
func formatBarrierName(version int) string { return fmt.Sprint("barrier-", version) }

// The leader is killed again and again, and with it the program that combines updates. The model is
// that of a simulation. With two kills, a node that was killed is needed again. Barriers keep the run
// from ending before a slow test has made its kills.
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
	if output, err := m.weir("sim", m.path("run.yaml"), "--quiet", "--out", m.path("sim")); err != nil {
		t.Fatal(output, err)
	}
	const stage = 50 // versions between barriers
	for i := range times + 1 {
		m.write(formatBarrierName(stage*(i+1)), "")
	}
	removeBarrier := func(i int) {
		if err := os.Remove(m.path(formatBarrierName(stage * (i + 1)))); err != nil {
			t.Fatal(err)
		}
	}
	m.start("node-1", "node-2", "node-3", "worker-1", "worker-2")
	for i := range times {
		m.await("the next kill's version", func() bool { return m.status().Version >= uint64(stage*i+20) })
		leader := m.awaitLeader().Leader
		m.kill(leader)
		removeBarrier(i)
		m.await("a version of the next leader", func() bool { return m.status().Version >= uint64(stage*(i+1)) })
		m.start(leader)
	}
	for _, node := range m.cluster.Nodes {
		client := m.newStatusClient(node)
		m.await(node.ID+" to catch up", func() bool {
			s, err := client.Status(t.Context())
			return err == nil && s.Version >= uint64(stage*times)
		})
		client.Close()
	}
	removeBarrier(times)
	want, err := os.ReadFile(m.path("sim", "model.safetensors"))
	if err != nil {
		t.Fatal(err)
	}
	for _, node := range m.nodes {
		m.await("the end of "+node, func() bool { return m.hasEnded(node) })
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
