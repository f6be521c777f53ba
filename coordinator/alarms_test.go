package coordinator

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"weir/config"
	"weir/internal/suite"
	"weir/problem"
	"weir/transport"
	"weir/worker"
)

// alarmLab is a lab in which one client, one worker's link or one node's disk can become slow.
type alarmLab struct {
	*lab
	said   *observer.ObservedLogs
	slow   atomic.Int64 // client whose rounds take five times as long; -1 for none
	longer atomic.Int64 // all rounds take so many times longer
	line   atomic.Value // worker whose messages are late
	disk   atomic.Value // node whose syncs take long
}

// machine is a problem on machines whose rounds take a lognormal time.
type machine struct {
	problem.Problem[float32]
	t *alarmLab
}

func (m machine) Operator() problem.Operator[float32] { return m }

func (m machine) Work(ctx context.Context, r problem.Round, x, delta []float32) (problem.Report, error) {
	report, err := m.Problem.Operator().Work(ctx, r, x, delta)
	random := rand.New(rand.NewPCG(r.Seed, 1))
	took := float64(900+50*r.Client) * math.Exp(.15*random.NormFloat64())
	took *= float64(1 + m.t.longer.Load())
	if m.t.slow.Load() == int64(r.Client) {
		took *= 5
	}
	select {
	case <-time.After(time.Duration(took * 1e6)):
	case <-ctx.Done():
	}
	return report, err
}

// late is a connection whose messages are slow now and then.
type late struct {
	transport.Conn
	name string
	t    *alarmLab
}

func (c late) Publish(subject string, data []byte) error {
	wait := 20 * rand.ExpFloat64()
	if c.t.line.Load() == c.name {
		wait += 1000
	}
	time.Sleep(time.Duration(wait * 1e6))
	return c.Conn.Publish(subject, data)
}

func newAlarmLab(t *testing.T, p problem.Problem[float32], cfg config.Config) *alarmLab {
	s := &alarmLab{lab: newLab(t, cfg, 3)}
	core, said := observer.New(zapcore.InfoLevel)
	s.said, s.log = said, zap.New(core)
	s.slow.Store(-1)
	s.line.Store("")
	s.disk.Store("")
	s.serve = func(ctx context.Context, c worker.Config) error {
		c.Emulate, c.Cores = false, len(c.Clients)
		return worker.Serve(ctx, c, problem.Problem[float32](machine{p, s}))
	}
	s.wire = func(name string, c transport.Conn) transport.Conn { return late{c, name, s} }
	s.tune = func(c *Config) {
		node := c.Node
		c.diskWriteHook = func() error {
			wait := 2 * rand.ExpFloat64()
			if s.disk.Load() == node {
				wait += 100
			}
			time.Sleep(time.Duration(wait * 1e6))
			return nil
		}
	}
	return s
}

// alarms are the alarms in the log: all that began, and the number that ended.
func (s *alarmLab) alarms() (began []string, over int) {
	for _, e := range s.said.All() {
		if _, alarm := e.ContextMap()["alarm"]; !alarm {
			continue
		}
		if strings.HasPrefix(e.Message, "resolved: ") {
			over++
		} else {
			began = append(began, e.Message)
		}
	}
	return began, over
}

func seeds(few int) int { return suite.Repeats(few, 10*few) }

// Clients, links and disks that become slow are named within ten rounds, and nothing else is, also
// when workers come and go. The alarm ends when the trouble does.
func TestAlarmsNameTheSlow_Full(t *testing.T) {
	suite.Full(t)
	for seed := range seeds(1) {
		cfg := loadConfig(t, small, "clients.concurrency=0", "evaluate.every=1000", "stop={versions: 0, time: 10h}",
			fmt.Sprint("seed=", seed))
		opened, err := cfg.OpenProblem(t.Context(), problem.Machine{})
		if err != nil {
			t.Fatal(err)
		}
		synctest.Test(t, func(t *testing.T) {
			s := newAlarmLab(t, opened.(problem.Problem[float32]), cfg)
			hosts := map[string][]uint32{"worker-a": {0, 1, 2}, "worker-b": {3, 4}, "worker-c": {5}}
			s.begin(hosts)
			time.Sleep(time.Minute)
			s.kill("worker-b")
			time.Sleep(time.Second)
			s.lab.link()
			s.startWorker("worker-b", hosts["worker-b"]...)
			time.Sleep(2 * time.Minute)
			var want []string
			for _, c := range []struct {
				begin, end func()
				named      string
			}{
				{func() { s.slow.Store(1) }, func() { s.slow.Store(-1) }, "client 1 takes"},
				{func() { s.line.Store("worker-c") }, func() { s.line.Store("") }, "client 5's transfers"},
				{func() { s.disk.Store("node-2") }, func() { s.disk.Store("") }, "the disk of node-2"},
			} {
				c.begin()
				time.Sleep(55 * time.Second) // a slow round takes 5 s, and a disk is looked at as often
				want = append(want, c.named)
				if began, over := s.alarms(); over != len(want)-1 || !slices.EqualFunc(began, want, strings.HasPrefix) {
					t.Errorf("seed %d: named %q, %d are over; want %q", seed, began, over, want)
				}
				c.end()
				time.Sleep(30 * time.Second)
			}
			if began, over := s.alarms(); over != len(began) {
				t.Errorf("seed %d: %d of %q are over", seed, over, began)
			}
			s.quit()
		})
	}
}

// quit ends everybody in the middle of the run.
func (s *alarmLab) quit() {
	for _, name := range sorted(s.workers) {
		s.stop(name)
	}
	for _, id := range s.ids {
		s.kill(id)
	}
	s.all.Wait()
}
