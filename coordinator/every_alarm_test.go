package coordinator

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/config"
	"weir/coordinator/web"
	"weir/internal/suite"
	"weir/keys"
	"weir/problem"
	"weir/transport"
	"weir/vec"
)

// ailing is a problem with a fault, from the moment at which it is on. Only client 2 has those of
// clients.
type ailing struct {
	problem.Problem[float32]
	fault string
	on    *atomic.Bool
}

func (p ailing) has(fault string) bool { return p.fault == fault && p.on.Load() }

func (p ailing) Operator() problem.Operator[float32] { return p }

func (p ailing) Work(ctx context.Context, r problem.Round, x, delta []float32) (problem.Report, error) {
	report, err := p.Problem.Operator().Work(ctx, r, x, delta)
	switch {
	case r.Client != 2:
	case p.has("its trainer hangs"):
		<-ctx.Done()
	case p.has("its trainer raises an error"):
		err = &problem.Failure{What: "KeyError: 'age'", Err: errors.New("a traceback")}
	case p.has("its updates are 1000 times as large"):
		vec.Axpy(delta, 999, delta)
	}
	return report, err
}

// deaf is the connection of a worker that gets no model.
type deaf struct {
	transport.Conn
	on func() bool
}

func (c deaf) Request(ctx context.Context, subject string, data []byte) ([]byte, error) {
	if c.on() && strings.Contains(subject, ".fetch.") {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return c.Conn.Request(ctx, subject, data)
}

// calmBefore is the time for which the leader sees the run well, with rounds of a second.
const calmBefore = 220 * time.Second

// Every alarm is raised by a fault in a cluster whose rounds take a second, and not before. With -v
// the test prints the fault, the seconds until it was named, and the text.
func TestEveryAlarm(t *testing.T) {
	tested := map[string]bool{web.RepeatedElections: true, web.LaggingNode: true} // by TestClusterAlarms

	// A lab has no network interface: see TestLeaderLinkAlarmNamesItsCommand and package linkmeter.
	tested[web.LeaderLink] = true
	for i, c := range []struct {
		kind, fault, sets string
		begin             func(*alarmLab)
	}{
		{kind: web.HungClient, fault: "its trainer hangs", sets: "aggregate={kind:fedavg}"},
		{kind: web.HungClient, fault: "it gets no model"},
		{kind: web.WorkerDisk, fault: "its worker's folder is gone", begin: func(s *alarmLab) { s.breakDisk("worker-b") }},
		{kind: web.SlowClient, fault: "its rounds take five times as long", begin: func(s *alarmLab) { s.slow.Store(2) }},
		{kind: web.SlowLink, fault: "its messages take a second", begin: func(s *alarmLab) { s.line.Store("worker-b") }},
		{kind: web.SlowDisk, fault: "a disk takes 100 ms to sync", begin: func(s *alarmLab) { s.disk.Store("node-1") }},
		{kind: web.LateClient, fault: "it misses staleness.max", sets: "staleness.max=5", begin: func(s *alarmLab) { s.slow.Store(2) }},
		{kind: web.FailingClient, fault: "its trainer raises an error"},
		{kind: web.LargeUpdates, fault: "its updates are 1000 times as large"},
		{kind: web.FullDisk, fault: "a disk has 500 MB left"},
		{kind: web.ExpiringKeys, fault: "a certificate has 30 days left"},
	} {
		tested[c.kind] = true
		isQuick := c.kind == web.FailingClient
		if !suite.ShouldRun(t, isQuick) || !isQuick && !suite.IsSampled(i, 3) {
			continue
		}
		sets := []string{"clients.concurrency=0", "evaluate.every=1000", "stop={versions: 0, time: 10h}"}
		for set := range strings.FieldsSeq(c.sets) {
			sets = append(sets, strings.ReplaceAll(set, ":", ": "))
		}
		cfg := loadConfig(t, small, sets...)
		opened, err := cfg.OpenProblem(t.Context(), problem.Machine{})
		if err != nil {
			t.Fatal(err)
		}
		t.Run(c.fault, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				p := ailing{opened.(problem.Problem[float32]), c.fault, new(atomic.Bool)}
				s := newAiling(t, p, cfg)
				defer s.quit()
				time.Sleep(calmBefore - time.Second)
				if began, _ := s.alarms(); len(began) > 0 {
					t.Errorf("while all is well: %q", began)
				}
				time.Sleep(time.Second)
				if p.on.Store(true); c.begin != nil {
					c.begin(s)
				}
				began := time.Now()
				time.Sleep(time.Minute)
				for _, e := range s.said.All() {
					if e.ContextMap()["alarm"] == c.kind {
						t.Logf("| %s | %s | %.0f s | %s |", c.kind, c.fault, e.Time.Sub(began).Seconds(), e.Message)
						return
					}
				}
				others, _ := s.alarms()
				t.Errorf("no alarm %s within a minute, but %q", c.kind, others)
			})
		})
	}
	text, err := os.ReadFile("web/status.go")
	_, kinds, _ := strings.Cut(string(text), "\tHungClient ")
	kinds, _, _ = strings.Cut(kinds, "MoreAlarms")
	for _, kind := range regexp.MustCompile(`"(.*)"`).FindAllStringSubmatch(kinds, -1) {
		if !tested[kind[1]] {
			t.Errorf("no fault raises the alarm %s", kind[1])
		}
	}
	if kinds == "" {
		t.Error("where are the kinds of alarms?", err)
	}
}

func TestEveryAlarm_Long(t *testing.T) {
	suite.Long(t)
	TestEveryAlarm(t)
}

// newAiling starts one node, and workers of which the second has client 2.
func newAiling(t *testing.T, p ailing, cfg config.Config) *alarmLab {
	s := newAlarmLab(t, p, cfg)
	s.ids = s.ids[:1]
	hosted := map[string][]uint32{"worker-a": {0, 1, 3, 4, 5}, "worker-b": {2}}
	wire, tune := s.wire, s.tune
	s.wire = func(name string, c transport.Conn) transport.Conn {
		return deaf{wire(name, c), func() bool { return name == "worker-b" && p.has("it gets no model") }}
	}
	var own *keys.Folder
	if p.fault == "a certificate has 30 days left" {
		cluster, dir := config.Cluster{Nodes: []config.Node{{ID: "node-1", Host: "localhost"}}}, filepath.Join(s.dir, "keys")
		for name, clients := range hosted {
			cluster.Workers = append(cluster.Workers, config.Worker{ID: name, Clients: config.NewClientIDs(clients)})
		}
		_, err := keys.Make(dir, cluster, 30*24*time.Hour+calmBefore)
		if own, _ = keys.Load(filepath.Join(dir, "node-1")); own == nil {
			t.Fatal("no keys", err)
		}
	}
	s.tune = func(c *Config) {
		tune(c)
		c.Keys, c.RecordFrames = own, false
		c.freeDiskSpace = func(string) uint64 {
			return map[bool]uint64{true: 500e6, false: 500e9}[p.has("a disk has 500 MB left")]
		}
	}
	s.begin(hosted)
	return s
}

// A run with rounds of half a minute raises no alarm while all is well. The full form lasts two
// days of virtual time.
func TestNoAlarmWhileAllIsWell_Full(t *testing.T) {
	suite.Full(t)
	hours := suite.Repeats(1, 48)
	cfg := loadConfig(t, small, "clients.concurrency=0", "aggregate={kind: fedbuff, size: 3}", "stop={versions: 0, time: 1000h}")
	opened, err := cfg.OpenProblem(t.Context(), problem.Machine{})
	if err != nil {
		t.Fatal(err)
	}
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newAiling(t, ailing{opened.(problem.Problem[float32]), "", new(atomic.Bool)}, cfg)
		s.longer.Store(29)
		time.Sleep(time.Duration(hours) * time.Hour)
		if began, _ := s.alarms(); len(began) > 0 {
			t.Errorf("%q", began)
		}
		s.quit()
		t.Logf("%d versions in %d hours", strings.Count(s.file("node-1", "versions.csv"), "\n")-2, hours)
	})
}
