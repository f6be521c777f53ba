package cli

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/internal/suite"
)

// One node is away, two commit, and one of these loses what it had: its folder is gone, is put back
// to what it was some seconds ago, or has a damaged log. Then the node that was away comes back,
// and the leader dies, before, meanwhile or later. Nothing may be lost that a worker was told is
// committed. The full form has twenty trials of each kind.
func TestLostFolders_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	trials := suite.Repeats(1, 20)
	for k, kind := range []string{"wiped", "put back", "damaged"} {
		t.Run(kind, func(t *testing.T) {
			if trials == 1 {
				t.Parallel()
			}
			for i := range trials {
				when := []string{"before", "meanwhile", "later"}[(i+k)%3]
				t.Run(fmt.Sprintf("leader dies %s %d", when, i), func(t *testing.T) {
					l := &loss{machines: newMachines(t), random: rand.New(rand.NewPCG(uint64(i), uint64(k)))}
					l.injectLoss(kind, when)
					l.stop()
					l.checkNothingIsLost()
				})
			}
		})
	}
}

// loss is a trial.
type loss struct {
	*machines
	random                  *rand.Rand
	leader, forgetful, away string
}

func (l *loss) sleepUpTo(most time.Duration) {
	time.Sleep(time.Duration(l.random.Int64N(int64(most))))
}

func (l *loss) injectLoss(kind, when string) {
	l.start("node-1", "node-2", "node-3", "worker-1", "worker-2")
	l.awaitVersions(10)
	l.leader = l.awaitLeader().Leader
	others := l.others(l.leader)
	l.random.Shuffle(2, func(i, j int) { others[i], others[j] = others[j], others[i] })
	l.forgetful, l.away = others[0], others[1]
	if kind == "put back" {
		l.copy()
		l.awaitVersions(5)
	}
	l.kill(l.away)
	l.awaitVersions(20)
	committed := l.awaitLeader().Version
	if when == "before" {
		l.kill(l.leader)
	}
	l.kill(l.forgetful)
	switch kind {
	case "wiped":
		l.remove(l.forgetful)
	case "put back":
		l.remove(l.forgetful)
		if err := os.Rename(l.path("copy"), l.path(l.forgetful)); err != nil {
			l.t.Fatal(err)
		}
	case "damaged":
		l.damage()
	}
	l.start(l.forgetful)
	if when == "meanwhile" {
		l.sleepUpTo(500 * time.Millisecond)
		l.kill(l.leader)
	}
	l.start(l.away)
	if when == "later" {
		l.sleepUpTo(3 * time.Second)
		l.kill(l.leader)
	}
	l.sleepUpTo(8 * time.Second)
	l.start(l.leader)
	l.recover(committed)
}

func (l *loss) remove(node string) {
	l.t.Helper()
	if err := os.RemoveAll(l.path(node)); err != nil {
		l.t.Fatal(err)
	}
}

// copy copies the forgetful node's folder as it is at one moment.
func (l *loss) copy() {
	l.t.Helper()
	p := l.all[l.forgetful].Process
	err := hold(p, true)
	if err == nil {
		err = os.CopyFS(l.path("copy"), os.DirFS(l.path(l.forgetful)))
	}
	if err == nil {
		err = hold(p, false)
	}
	if err != nil {
		l.t.Fatal(err)
	}
}

// damage flips a bit in the middle of the forgetful node's log.
func (l *loss) damage() {
	l.t.Helper()
	files, err := filepath.Glob(l.path(l.forgetful, "raft", "*"))
	if err != nil {
		l.t.Fatal(err)
	}
	largest, size := "", int64(0)
	for _, file := range files {
		if info, err := os.Stat(file); err == nil && info.Size() > size {
			largest, size = file, info.Size()
		}
	}
	b, err := os.ReadFile(largest)
	if err != nil {
		l.t.Fatal(err)
	}
	end := len(strings.TrimRight(string(b), "\x00"))
	b[end/2] ^= 1 << l.random.IntN(8)
	if err := os.WriteFile(largest, b, 0o600); err != nil {
		l.t.Fatal(err)
	}
}

// followAdvice does what the error of a node that has exited advises.
func (l *loss) followAdvice(node, said string) {
	l.t.Helper()
	switch {
	case strings.Contains(said, "start the nodes that are down"): // it offers a rescue only if their folders are lost
		l.start(node)
	case strings.Contains(said, "weir nodes rescue"): // the others have lost what this one has
		for _, id := range l.nodes {
			l.kill(id)
		}
		if out, err := l.weir("nodes", "rescue", node, "--dir", l.path(node)); err != nil {
			l.t.Fatalf("%v: %s", err, out)
		}
		for _, id := range l.others(node) {
			l.remove(id)
		}
		l.start(l.nodes...)
	case strings.Contains(said, "remove its folder") || strings.Contains(said, "remove this folder") ||
		strings.Contains(said, "move the folder away"):
		l.remove(node)
		l.start(node)
	default:
		l.t.Fatalf("%s does not say what to do", node)
	}
}

// recover waits until the run continues with all nodes, and does meanwhile what nodes that end say is
// to be done. The run must pass the version that was committed before the loss: a node with a shorter
// log may lead for a moment, and reports the others as followers until it misses them.
func (l *loss) recover(committed uint64) {
	before := max(committed, l.status().Version)
	l.await("the run to go on with all nodes", func() bool {
		for _, node := range l.nodes {
			if !l.hasEnded(node) {
				continue
			}
			text := l.log(node)
			said, _, _ := strings.Cut(text[strings.LastIndex(text, "\nweir: ")+1:], "\n")
			l.t.Logf("%s: %s", node, said)
			l.followAdvice(node, said)
		}
		s := l.status()
		for _, n := range s.Nodes {
			if n.Role != "leader" && n.Role != "follower" {
				return false
			}
		}
		return s.Version > before+10 && len(s.Nodes) == 3
	})
}
