package cli

import (
	"fmt"
	"os/exec"
	"slices"
	"testing"
	"time"

	"weir/internal/suite"
)

// The leader is killed, again and again, on disks that are slower and slower: another node leads
// each time, and commits. The test prints how long that took.
func TestFailovers_Full(t *testing.T) {
	suite.Full(t)
	times := suite.Repeats(20, 20)
	for _, slower := range []time.Duration{0, 40 * time.Millisecond, 100 * time.Millisecond, 200 * time.Millisecond} {
		t.Run(fmt.Sprintf("%v a sync", slower), func(t *testing.T) {
			m := newMachines(t)
			if slower > 0 {
				m.under = slowSyncs(t, slower)
			}
			m.start("node-1", "node-2", "node-3", "worker-1", "worker-2")
			var elections, commits []time.Duration
			for range times {
				m.awaitVersions(20)
				time.Sleep(time.Second) // heartbeats have told all nodes who leads
				elected, committed := m.failover()
				elections, commits = append(elections, elected), append(commits, committed)
			}
			slices.Sort(elections)
			slices.Sort(commits)
			t.Logf("%d of %d: until another node leads %v in the middle, %v at most; until it commits %v, %v",
				len(elections), times, elections[times/2], elections[times-1], commits[times/2], commits[times-1])
		})
	}
}

// slowSyncs is what runs a command with a disk that takes longer to sync.
func slowSyncs(t *testing.T, longer time.Duration) []string {
	t.Helper()
	if _, err := exec.LookPath("strace"); err != nil {
		t.Skip("wants strace, to slow disks down: ", err)
	}
	return []string{
		"strace", "-D", "-f", "--seccomp-bpf", "-o", "/dev/null", "-e", "trace=fsync,fdatasync",
		"-e", fmt.Sprintf("inject=fsync,fdatasync:delay_exit=%d", longer.Microseconds()),
	}
}

// failover kills the leader, waits for the next one and starts the node again. It returns the
// times until another node leads and until that has committed.
func (m *machines) failover() (elected, committed time.Duration) {
	m.t.Helper()
	old := m.awaitLeader()
	killed := time.Now()
	m.kill(old.Leader)
	var next uint64
	m.await("another leader", func() bool {
		s := m.status()
		next = s.Version
		return s.Leader != "" && s.Leader != old.Leader
	})
	elected = time.Since(killed)
	m.await("its first version", func() bool { return m.status().Version > next })
	committed = time.Since(killed)
	m.start(old.Leader)
	return elected, committed
}
