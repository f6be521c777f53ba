//go:build unix

package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"weir/internal/suite"
	"weir/service"
)

// These measure a service.

// firstVersion submits a run, and returns the time until a node has its first version.
func (m *team) firstVersion(args ...string) time.Duration {
	began, l := time.Now(), m.link("ada/logins/team")
	defer l.Close()
	number := strings.TrimPrefix(m.submit(args...), "team:")
	suite.WaitFor(m.t, "a version", func() bool {
		var status struct {
			Version uint64 `json:"version"`
		}
		var r service.RunStatus
		if l.CallServer(m.t.Context(), l.Membership().Servers[0], "/runs/"+number+"/live/status.json", nil, &status) != nil {
			time.Sleep(15 * time.Millisecond)
			return l.Call(m.t.Context(), "/runs/"+number, nil, &r) == nil && r.State.IsFinished()
		}
		return status.Version > 0
	})
	return time.Since(began).Round(10 * time.Millisecond)
}

// busy100ths is the processor time that a process has used, in hundredths of a second.
func busy100ths(pid int) (ticks int) {
	text, _ := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "stat"))
	for _, field := range strings.Fields(string(text))[13:15] {
		n, _ := strconv.Atoi(field)
		ticks += n
	}
	return ticks
}

func TestServiceSpeed_Full(t *testing.T) {
	suite.Full(t)
	for _, servers := range []int{1, 3} {
		t.Run(fmt.Sprint(servers, " servers"), func(t *testing.T) {
			m := newTeam(t).found(servers)
			m.join("{from: [ADA], programs: any, data: shared}", "a", "b")
			var took []time.Duration
			for n := 1; n <= 11; n++ {
				took = append(took, m.firstVersion())
				m.shows(fmt.Sprint("team:", n), "done")
			}
			slices.Sort(took)
			began, last := time.Now(), ""
			for range 20 {
				last = m.submit()
			}
			m.shows(last, "done")
			t.Logf("first versions after %v; %.0f runs an hour, one at a time", took, 20/time.Since(began).Hours())
		})
	}
}

// Ten runs at a time, each on a tenth of the sites, and that repeatedly. Then one run on all of them.
func TestServiceSize_Full(t *testing.T) {
	suite.Full(t)
	const n = 100
	m := newTeam(t).found(3)
	var sites []string
	for i := range n {
		sites = append(sites, fmt.Sprint("site-", i))
	}
	m.join("{from: [ADA], programs: any}", sites...)
	write(t, filepath.Join(m.dir, "short.yaml"), "problem: {kind: none, dim: 100}\naggregate: {kind: fedfix, window: 2s}\nstop: {time: 1m}\n")
	leader := m.running["srv1"].Process.Pid
	for range suite.Repeats(1, 1) {
		round, ticks := time.Now(), busy100ths(leader)
		var took []time.Duration
		for part := range slices.Chunk(sites, n/10) {
			took = append(took, m.firstVersion("--sites", strings.Join(part, ",")))
		}
		for strings.Contains(m.must("ada", "runs", "team:"), " running ") {
			time.Sleep(5 * time.Second)
		}
		t.Logf("first versions, each after a window of 2 s: %v; srv1 %s, with %.1f%% of a core and %d MB; a site has %d MB", took,
			m.members()["srv1"], float64(busy100ths(leader)-ticks)/time.Since(round).Seconds(), memoryOf(leader, "VmRSS"),
			memoryOf(m.running[sites[0]].Process.Pid, "VmRSS"))
	}
	t.Logf("a run on %d sites has its first version after %v", n, m.firstVersion())
	if runs := m.must("ada", "runs", "team:"); strings.Contains(runs, "failed") {
		t.Error(runs)
	}
}
