// Package linkmeter measures the traffic on a machine's network link from the kernel's interface
// counters. A full link shows as a plateau: the rate stays near its peak for much of the time.
package linkmeter

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"weir/record"
)

// SampleInterval is short enough to see the pauses between transfers, and long enough to average
// over the bursts of a rate limiter.
const SampleInterval = 200 * time.Millisecond

const (
	maxSamples      = 3000 // the peak describes the last ten minutes
	peakQuantile    = 0.95
	plateauFraction = 0.8 // a rate of at least this fraction of the peak is at the peak
)

// Counters maps the name of each network interface to the bytes that it has received and sent.
type Counters map[string][2]uint64

// ReadCounters returns the counters of all interfaces but loopback, or none outside Linux.
func ReadCounters() Counters {
	text, _ := os.ReadFile("/proc/net/dev") //nolint:errcheck // the traffic is then unknown
	return parseCounters(string(text))
}

// parseCounters parses /proc/net/dev, whose lines have a name, eight numbers on received packets,
// and eight on sent packets. Each group begins with the bytes.
func parseCounters(text string) Counters {
	all := Counters{}
	for line := range strings.Lines(text) {
		name, numbers, _ := strings.Cut(strings.TrimSpace(line), ":")
		if fields := strings.Fields(numbers); len(fields) > 8 && name != "lo" {
			in, inErr := strconv.ParseUint(fields[0], 10, 64)
			out, outErr := strconv.ParseUint(fields[8], 10, 64)
			if inErr == nil && outErr == nil {
				all[name] = [2]uint64{in, out}
			}
		}
	}
	return all
}

// Meter accumulates samples of the counters. The zero value is ready for concurrent use.
type Meter struct {
	mu         sync.Mutex
	previous   Counters
	previousAt time.Time
	bytes      [2]uint64
	rates      [2][]float64 // ring buffers, in bits per second
	numSamples int
}

// AddSample adds the traffic since the previous sample. Only the busiest interface counts, because
// bridges, bonds and tunnels repeat the bytes of others. Nil counters begin a pause.
func (m *Meter) AddSample(now time.Time, counters Counters) {
	m.mu.Lock()
	defer m.mu.Unlock()
	previous, seconds := m.previous, now.Sub(m.previousAt).Seconds()
	m.previous, m.previousAt = counters, now
	if len(previous) == 0 || len(counters) == 0 || seconds <= 0 {
		return
	}
	for direction := range m.rates {
		var bytes uint64
		for name, c := range counters {
			if old, isKnown := previous[name]; isKnown && c[direction] > old[direction] {
				bytes = max(bytes, c[direction]-old[direction])
			}
		}
		if m.numSamples < maxSamples {
			m.rates[direction] = append(m.rates[direction], 0)
		}
		m.bytes[direction] += bytes
		m.rates[direction][m.numSamples%maxSamples] = 8 * float64(bytes) / seconds
	}
	m.numSamples++
}

// SummariseTraffic returns the traffic in both directions; zero values mean that there was none.
func (m *Meter) SummariseTraffic() (in, out record.Traffic) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return summariseRates(m.bytes[0], m.rates[0]), summariseRates(m.bytes[1], m.rates[1])
}

func summariseRates(bytes uint64, rates []float64) record.Traffic {
	if bytes == 0 {
		return record.Traffic{}
	}
	sorted := slices.Sorted(slices.Values(rates))
	t := record.Traffic{Bytes: bytes, Peak: sorted[int(peakQuantile*float64(len(sorted)-1))]}
	if t.Peak > 0 {
		below, _ := slices.BinarySearch(sorted, plateauFraction*t.Peak)
		t.AtPeak = 1 - float64(below)/float64(len(sorted))
	}
	return t
}
