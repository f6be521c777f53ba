package protocol

import (
	"math/rand/v2"
	"testing"
)

// A clock's period continues while nothing contradicts it, and gets more exact.
func TestClock(t *testing.T) {
	const ms = millisecond
	for _, c := range []struct {
		name      string
		exchanges []Exchange // Sent and Heard since the clock showed ahead
		parts     int
		low, high int64 // of the last part
	}{
		{"one exchange", []Exchange{{second, -3 * ms, 5 * ms}}, 1, -3 * ms, 5 * ms},
		{"each limits one side", []Exchange{{second, -1 * ms, 50 * ms}, {2 * second, -50 * ms, ms}}, 1, -1.5 * ms, 1.5 * ms},
		{"a slow exchange says nothing new", []Exchange{{second, 0, 0}, {2 * second, -90 * ms, 90 * ms}}, 1, -.5 * ms, .5 * ms},
		{"set forward", []Exchange{{second, -ms, ms}, {2 * second, 99 * ms, 101 * ms}}, 2, 99 * ms, 101 * ms},
		{"set back", []Exchange{{second, -ms, ms}, {2 * second, -101 * ms, -99 * ms}}, 2, -101 * ms, -99 * ms},
		{"set during an exchange", []Exchange{{second, -ms, ms}, {2 * second, ms, -3600 * second}}, 1, -ms, ms},
		{"drifted", []Exchange{{second, 0, 0}, {61 * second, 25 * ms, 25 * ms}}, 2, 25 * ms, 25 * ms},
	} {
		const ahead = 1e18
		var clock Clock
		parts := 1
		for _, e := range c.exchanges {
			if clock.Add(Exchange{e.Time, ahead + e.Time + e.Sent, ahead + e.Time + e.Heard}) != nil {
				parts++
			}
		}
		if parts != c.parts || clock.Low-ahead != c.low || clock.High-ahead != c.high {
			t.Errorf("%s: %d parts, from %v to %v ms; want %d, %v, %v", c.name, parts,
				float64(clock.Low-ahead)/ms, float64(clock.High-ahead)/ms, c.parts, float64(c.low)/ms, float64(c.high)/ms)
		}
	}
}

// What a clock showed is always within its bounds, however it drifts and whatever the delays are. A
// steady clock has one part, and its bounds are at most a round trip apart, and what may drift in
// two seconds.
func FuzzClock(f *testing.F) {
	f.Add(uint64(1), uint16(0), uint16(100))
	f.Add(uint64(2), uint16(500), uint16(1))
	f.Add(uint64(3), uint16(100), uint16(3000))
	f.Fuzz(func(t *testing.T, seed uint64, ppm, longest uint16) {
		random := rand.New(rand.NewPCG(seed, 0))
		rate, delay := int64(ppm%500), (1+int64(longest%4000))*millisecond
		shows := func(at int64) int64 { // it turns around after each quarter of an hour
			const turn = 900 * second
			if at%(2*turn) < turn {
				return 1e18 + at + at%turn*rate/1e6
			}
			return 1e18 + at + (turn-at%turn)*rate/1e6
		}
		var c Clock
		check := func(c *Clock) {
			for range 5 {
				at := c.From + random.Int64N(c.Until-c.From+1)
				if off := shows(at) - at; off < c.Low-1 || off > c.High+1 { // nanoseconds are rounded
					t.Fatalf("at %v s: off by %d, which is not between %d and %d", at/second, off, c.Low, c.High)
				}
			}
		}
		parts := 1
		for at := int64(second); at < 3600*second; at += random.Int64N(2 * second) {
			sent, heard := at-random.Int64N(delay), at+random.Int64N(delay)
			if last := c.Add(Exchange{at, shows(sent), shows(heard)}); last != nil {
				parts++
				check(last)
			}
			check(&c)
		}
		if rate == 0 && (parts > 1 || c.High-c.Low > 2*delay+millisecond) {
			t.Errorf("%d parts, the last to %v ms; a message takes up to %v ms", parts,
				float64(c.High-c.Low)/millisecond, delay/millisecond)
		}
	})
}
