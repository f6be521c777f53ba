package coordinator

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/config"
	"weir/internal/build"
	"weir/keys"
	"weir/problem"
	"weir/protocol"
	"weir/replica"
)

// A worker is refused for the first thing that does not match the run, and otherwise admitted.
func TestJoinPolicyNamesWhatDoesNotMatch(t *testing.T) {
	j := &joinPolicy{cfg: &Config{Run: loadConfig(t, fuzzedRun)}, configDigest: "config", statusView: new(atomic.Pointer[statusView])}
	j.statusView.Store(&statusView{
		genesis: new(replica.Genesis), problem: &problem.Description{Samples: []int{1, 1, 1}}, problemDigest: "problem",
	})
	one := protocol.Member{Client: 1, Samples: 1}
	for want, h := range map[string]protocol.Hello{
		"": {Config: "config", Problem: "problem", Clients: []protocol.Member{one}},
		"this worker is weir 9.9.9, and cannot work with": {Release: "9.9.9", Config: "another"},
		"its config is not":        {Config: "another", Problem: "another"},
		"its problem is not":       {Problem: "another"},
		"client 3: the run has":    {Clients: []protocol.Member{{Client: 3}}},
		"client 1 is listed twice": {Clients: []protocol.Member{one, one}},
		"client 1 has 2 samples":   {Clients: []protocol.Member{{Client: 1, Samples: 2}}},
		"its site has a group":     {Group: new(protocol.GroupMember)},
	} {
		h.Release = cmp.Or(h.Release, build.Number)
		if got := j.findRefusal(&h).Refused; !strings.HasPrefix(got, want) || want == "" && got != "" {
			t.Errorf("refused with %q, want %q", got, want)
		}
	}
	if got := j.findRefusal(new(protocol.Hello)).Refused; !strings.HasPrefix(got, "this worker is an earlier release of weir") {
		t.Errorf("a worker that states no release is refused with %q", got)
	}
}

// A worker that starts right after weir keys add can reach the leader before the leader has applied
// its new list. It joins then. Without a new list, or with a corrupt one, it is refused.
func TestANewWorkerWaitsForTheLeadersUserList(t *testing.T) {
	cfg := loadConfig(t, `
problem: {kind: none, dim: 10}
clients: {count: 2, concurrency: 0, speed: {kind: fixed, median: 1s}}
aggregate: {kind: fedavg}
stop: {versions: 5}
`)
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, 1)
		dir := filepath.Join(t.TempDir(), "keys")
		cluster := config.Cluster{
			Nodes:   []config.Node{{ID: "node-1", Host: "127.0.0.1"}},
			Workers: []config.Worker{{ID: "old", Clients: config.NewClientIDs([]uint32{0})}},
		}
		if _, err := keys.Make(dir, cluster, time.Hour); err != nil {
			t.Fatal(err)
		}
		folder, err := keys.Load(filepath.Join(dir, "node-1"))
		if err != nil {
			t.Fatal(err)
		}
		l.tune = func(c *Config) { c.Keys = folder }
		l.begin(map[string][]uint32{"old": {0}})

		list := filepath.Join(dir, "node-1", "users.json")
		original, err := os.ReadFile(list)
		if err != nil {
			t.Fatal(err)
		}
		for _, text := range []string{"[", string(original)} {
			if err := os.WriteFile(list, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			l.startWorker("new", 1)
			select {
			case err := <-l.workers["new"].done:
				if err == nil || !strings.Contains(err.Error(), "run weir keys add") {
					t.Fatalf("a worker that is not listed ends with %v", err)
				}
			case <-time.After(time.Minute):
				t.Fatal("a worker that is not listed is not refused")
			}
		}

		cluster.Workers = append(cluster.Workers, config.Worker{ID: "new", Clients: config.NewClientIDs([]uint32{1})})
		if _, err := keys.Add(dir, cluster, time.Hour, nil); err != nil {
			t.Fatal(err)
		}
		l.startWorker("new", 1)
		time.Sleep(3 * time.Second)
		go folder.Users.Watch(t.Context(), func(error) {})
		l.end()
		if s := l.summary("node-1"); s.Clients != 2 || s.Versions != 5 {
			t.Errorf("%d clients made %d versions", s.Clients, s.Versions)
		}
	})
}
