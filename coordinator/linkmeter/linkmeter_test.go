package linkmeter

import (
	"math"
	"testing"
	"time"
)

const interfaces = `Inter-|   Receive                                                |  Transmit
 face |bytes    packets errs drop fifo frame compressed multicast|bytes    packets errs drop fifo colls carrier compressed
    lo:     900       1    0    0    0     0          0         0      900       1    0    0    0     0       0          0
  eth0:     100       1    0    0    0     0          0         0      200       1    0    0    0     0       0          0
`

func TestCountersOmitLoopback(t *testing.T) {
	if got := parseCounters(interfaces); len(got) != 1 || got["eth0"] != [2]uint64{100, 200} {
		t.Errorf("got %v", got)
	}
}

// A bridge repeats the bytes of its port, and the traffic of a pause belongs to no run.
func TestMeterFindsThePlateau(t *testing.T) {
	var m Meter
	now, sent := time.Unix(0, 0), uint64(0)
	m.AddSample(now, Counters{"eth0": {}})
	m.AddSample(now.Add(time.Second), nil)
	for i := range 101 {
		if now = now.Add(2 * time.Second); i%4 != 1 {
			sent += 2e6
		}
		m.AddSample(now, Counters{"eth0": {0, sent}, "br0": {0, sent}})
	}
	in, out := m.SummariseTraffic()
	if in.Bytes != 0 || out.Bytes != 75*2e6 || out.Peak != 8e6 || math.Abs(out.AtPeak-0.75) > 1e-9 {
		t.Errorf("in %+v, out %+v; want 150 MB out, at 8 Mbit/s for 75%% of the time", in, out)
	}
}

func FuzzCounters(f *testing.F) {
	f.Add(interfaces)
	f.Fuzz(func(t *testing.T, text string) {
		if _, hasLoopback := parseCounters(text)["lo"]; hasLoopback {
			t.Error("loopback is counted")
		}
	})
}
