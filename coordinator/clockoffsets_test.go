package coordinator

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"weir/internal/suite"
	"weir/protocol"
	"weir/record"
	"weir/replica"
	"weir/transport"
	"weir/transport/transporttest"
)

// skewed is a wall clock that is wrong, drifts, and may be set during the run.
type skewed struct {
	ahead time.Duration
	drift float64
	set   time.Time // zero for never
	by    time.Duration
}

func (c *skewed) at(t time.Time) time.Time {
	shows := wallTime(t).Add(c.ahead + time.Duration(c.drift*float64(t.Sub(midnight))))
	if !c.set.IsZero() && !t.Before(c.set) {
		shows = shows.Add(c.by)
	}
	return shows
}

// midnight is when virtual time begins.
var midnight = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// someClock is wrong by up to hours, and drifts by up to 200 ppm.
func someClock(random *rand.Rand) *skewed {
	return &skewed{ahead: time.Duration((random.Float64() - .5) * float64(6*time.Hour)), drift: (random.Float64() - .5) * 400e-6}
}

// span is when the run's time was 0 as a leader's clock has it, and that time when it last told it.
type span struct {
	zero  time.Time
	until int64
}

// terms are the spans of all leaders, by term.
type terms struct {
	mu sync.Mutex
	of map[uint64]span
}

// clocked is the connection of a worker whose machine has another clock. Hellos and answers take
// up to their own longest time.
type clocked struct {
	transport.Conn
	clock    *skewed
	up, down time.Duration
	terms    *terms
}

func upTo(d time.Duration) { time.Sleep(time.Duration(rand.Int64N(int64(d)))) }

func (c clocked) Request(ctx context.Context, subject string, data []byte) ([]byte, error) {
	var h protocol.Hello
	if !strings.Contains(subject, "hello") || protocol.Decode(data, &h) != nil {
		return c.Conn.Request(ctx, subject, data)
	}
	if h.Clock.Time > 0 {
		h.Clock.Sent, h.Clock.Heard = c.clock.at(time.Unix(0, h.Clock.Sent)).UnixNano(), c.clock.at(time.Unix(0, h.Clock.Heard)).UnixNano()
	}
	upTo(c.up)
	answer, err := c.Conn.Request(ctx, subject, protocol.Encode(h))
	var s protocol.Sync
	if err == nil && protocol.Decode(answer, &s) == nil && s.Time > 0 {
		c.terms.mu.Lock()
		c.terms.of[s.Term] = span{time.Now().Add(-time.Duration(s.Time)), s.Time}
		c.terms.mu.Unlock()
	}
	upTo(c.down)
	return answer, err
}

// The record has what the clocks of all machines showed, whatever the clocks and the links are,
// also when another node takes over or a clock is set. The log says that they are wrong.
func TestClocksOfMachines_Long(t *testing.T) {
	suite.Long(t)
	var within, round []float64
	for seed := range seeds(2) {
		random := rand.New(rand.NewPCG(uint64(seed), 1))
		cfg := loadConfig(t, small, "stop.versions=150", "clients.speed.median=1s", "evaluate.every=50")
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t, cfg, 3)
			core, logged := observer.New(zap.WarnLevel)
			l.log = zap.New(core)
			l.net.SetFaults(transporttest.Faults{}) // an answer is there when the leader gives it
			clocks, seen := map[string]*skewed{}, &terms{of: map[uint64]span{}}
			for _, name := range append(slices.Clone(l.ids), "worker-a", "worker-b") {
				clocks[name] = someClock(random)
			}
			clocks["worker-b"].set, clocks["worker-b"].by = midnight.Add(55*time.Second), time.Duration(1+random.IntN(3600))*time.Second
			up, down := time.Duration(1+random.IntN(200))*time.Millisecond, time.Duration(1+random.IntN(200))*time.Millisecond
			l.ends.SetDelay(func() { upTo(up) })
			l.tune = func(c *Config) { c.wallClock = clocks[c.Node].at }
			l.wire = func(name string, c transport.Conn) transport.Conn { return clocked{c, clocks[name], up, down, seen} }
			l.begin(map[string][]uint32{"worker-a": {0, 1, 2}, "worker-b": {3, 4, 5}})
			unknown := 12.0 // seconds: nodes ask each other every five
			if seed%2 == 0 {
				unknown = 35 // what the last leader had not logged
				time.Sleep(time.Duration(15+random.IntN(15)) * time.Second)
				killed := l.ids // the run's time stands still
				if seed%4 == 2 {
					killed = []string{l.leader()}
				}
				for _, id := range killed {
					l.kill(id)
				}
				time.Sleep(3 * time.Second)
				for _, id := range killed {
					l.startNode(id)
				}
			}
			l.end()
			if logged.FilterMessageSnippet("clocks differ").Len() < len(clocks)-1 {
				t.Errorf("not all clocks are named: %v", logged.All())
			}
			s := l.summary("node-1")
			for _, id := range l.ids[1:] {
				if diff := cmp.Diff(s.Clocks, l.summary(id).Clocks); diff != "" {
					t.Errorf("node-1 and %s have other clocks:\n%s", id, diff)
				}
			}
			known := map[string]float64{}
			for _, c := range s.Clocks {
				known[c.Name] += c.Until - c.From
				within, round = append(within, c.Within), append(round, (up+down).Seconds())
				checkClock(t, seen, clocks[c.Name], c)
			}
			for name := range clocks {
				if known[name] < s.VirtualSeconds-unknown {
					t.Errorf("seed %d: the clock of %s is known for %.0f of %.0f s: %+v", seed, name, known[name], s.VirtualSeconds,
						s.Clocks)
				}
			}
		})
	}
	slices.Sort(within)
	slices.Sort(round)
	middle, last := len(within)/2, len(within)-1
	t.Logf("%d clocks within %v s (median), %v s (largest); the longest round trips: %v s, %v s", len(within), within[middle], within[last],
		round[middle], round[last])
}

// checkClock compares what the record has with what the clock showed.
func checkClock(t *testing.T, seen *terms, clock *skewed, c record.Clock) {
	t.Helper()
	var of span // in which a leader compared the clock; a new one may repeat the last moments of another
	for _, term := range slices.Sorted(maps.Keys(seen.of)) {
		if of.until < int64((c.From+c.Until)/2*1e9) {
			of = seen.of[term]
		}
	}
	for _, at := range []float64{c.From, (c.From + c.Until) / 2, c.Until} {
		since := time.Duration(at * 1e9)
		if off := clock.at(of.zero.Add(since)).Sub(c.Start.Add(since)); off.Abs().Seconds() > c.Within {
			t.Errorf("after %v s the clock of %s was off by %v, more than %v s: %+v", at, c.Name, off, c.Within, c)
		}
	}
}

func TestSkewedClockIsNamedInAnyOrderOfSamples(t *testing.T) {
	for _, order := range [][]string{{"leader", "skewed", "right", "stepped"}, {"stepped", "right", "skewed", "leader"}} {
		core, logged := observer.New(zap.WarnLevel)
		o := &machineObserver[float32]{
			cfg: &Config{Node: "leader"}, log: zap.New(core), queueEntry: func(replica.Entry) {},
			clockOffsets: map[workerProcessKey]*clockOffset{},
		}
		right, ahead := midnight.UnixNano(), midnight.Add(time.Hour).UnixNano()
		samples := map[string]protocol.Exchange{
			"leader":  {Time: 1, Sent: right, Heard: right},
			"right":   {Time: 1, Sent: right, Heard: right},
			"skewed":  {Time: 1, Sent: ahead, Heard: ahead},
			"stepped": {Time: 1, Sent: ahead, Heard: right},
		}
		for _, name := range order {
			o.addClockSampleLocked(workerProcessKey{name: name}, samples[name])
		}
		if logged.Len() != 1 || logged.All()[0].ContextMap()["of"] != "skewed" {
			t.Errorf("order %v: want one warning of the skewed clock, got %v", order, logged.All())
		}
	}
}
