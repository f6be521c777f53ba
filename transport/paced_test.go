package transport

import (
	"errors"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// line is a connection whose bytes arrive at a rate, after a round trip at least.
type line struct {
	net.Conn
	rate    int
	latency time.Duration
	free    time.Time // when all has been sent
	sent    []packet
}

type packet struct {
	at   time.Time // when it is acknowledged
	size int
}

func (l *line) Write(b []byte) (int, error) {
	if now := time.Now(); l.free.Before(now) {
		l.free = now
	}
	for rest := len(b); rest > 0; rest -= 1000 {
		size := min(rest, 1000)
		l.free = l.free.Add(time.Duration(size) * time.Second / time.Duration(l.rate))
		l.sent = append(l.sent, packet{l.free.Add(l.latency), size})
	}
	return len(b), nil
}

func (l *line) queued() (n int) {
	for len(l.sent) > 0 && !l.sent[0].at.After(time.Now()) {
		l.sent = l.sent[1:]
	}
	for _, p := range l.sent {
		n += p.size
	}
	return n
}

func (l *line) SetWriteDeadline(time.Time) error { return nil }
func (l *line) Close() error                     { return nil }

// An update uses its link in full, and has no more under way than what the link carries in a
// second. A link that is cut is noticed soon.
func TestWritesFollowTheLink(t *testing.T) {
	for rate, latency := range map[int]time.Duration{
		8_000: 100 * time.Millisecond, 250_000: 200 * time.Millisecond,
	} {
		synctest.Test(t, func(t *testing.T) {
			l := &line{rate: rate, latency: latency}
			conn := &pacedConn{Conn: l, unackedBytes: l.queued, windowBytes: initialWindowBytes}
			size := 10 * rate
			for round := range 3 {
				began := time.Now()
				n, err := conn.Write(make([]byte, size))
				if took := time.Since(began); n != size || err != nil || took > 11*time.Second {
					t.Errorf("%d bytes/s: %d bytes in %v: %v", rate, n, took, err)
				}
				if most := max(rate, minWindowBytes) * 8 / 5; round > 0 && l.queued() > most {
					t.Errorf("%d bytes/s: %d are under way", rate, l.queued())
				}
				time.Sleep(time.Minute)
			}
			l.rate = 1
			began := time.Now()
			if _, err := conn.Write(make([]byte, size)); !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("a cut link: %v", err)
			}
			if took := time.Since(began); took > 2*writeStallTimeout {
				t.Errorf("a cut link is noticed after %v", took)
			}
		})
	}
}
