package transport

import (
	"context"
	"errors"
	"net"
	"os"
	"time"
)

// A paced connection limits its unacknowledged bytes to what the link carries in targetQueueDelay.
// So an update does not starve the other connections on its link (bufferbloat), and a broken link
// is noticed soon: a write fails after writeStallTimeout without progress, whatever its total size.
const (
	targetQueueDelay            = 750 * time.Millisecond // longer than most round trips, even by satellite
	minWindowBytes              = 4 << 10
	initialWindowBytes          = 8 << 10  // fits into a router's buffer, however slow the link
	slowStartLimitBytes         = 1 << 20  // a fast link doubles its window up to this size
	maxChunkBytes               = 16 << 10 // unless the window holds more than chunksPerLargeWindow of them
	chunksPerLargeWindow        = 8
	minThroughputSampleDuration = 250 * time.Millisecond // a rate sample needs this much time and minThroughputSampleBytes
	minThroughputSampleBytes    = 16 << 10
	maxThroughputSampleDuration = 1500 * time.Millisecond // on a slow link a sample ends after this time, with fewer bytes
	connectionIdleThreshold     = 100 * time.Millisecond
	drainPollInterval           = 5 * time.Millisecond
)

var writeStallTimeout = 8 * time.Second // a test lengthens it

// dialPaced opens a connection whose writes are paced.
func dialPaced(ctx context.Context, network, address string) (*pacedConn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	c := &pacedConn{Conn: conn, unackedBytes: unackedBytesFunc(conn), windowBytes: initialWindowBytes}
	c.readLink = func() linkState { return readLinkState(conn) }
	c.abandoned, c.markAbandoned = context.WithCancel(context.Background())
	return c, nil
}

// Close also ends the requests that wait on the connection, since their answers cannot arrive.
func (c *pacedConn) Close() error {
	if c.markAbandoned != nil {
		c.markAbandoned()
	}
	return c.Conn.Close()
}

// pacedConn is a connection that adapts its send window to the measured rate of its link. Only one
// goroutine at a time may write.
type pacedConn struct {
	net.Conn
	unackedBytes func() int // written but unacknowledged bytes; 0 if the OS does not report them
	windowBytes  int        // limit on unackedBytes

	readLink      func() linkState
	abandoned     context.Context //nolint:containedctx // ends with Close
	markAbandoned context.CancelFunc

	lastWriteTime time.Time // when the last write ended
	sampleStart   time.Time // when the current rate sample began
	sampleBytes   int       // bytes that were unacknowledged at sampleStart, or written since
}

func (c *pacedConn) Write(b []byte) (n int, err error) {
	if now := time.Now(); now.Sub(c.lastWriteTime) > connectionIdleThreshold {
		c.sampleStart, c.sampleBytes = now, c.unackedBytes()
	}
	for n < len(b) && err == nil {
		wrote := 0
		if err = c.Conn.SetWriteDeadline(time.Now().Add(writeStallTimeout)); err == nil {
			wrote, err = c.Conn.Write(b[n:min(n+c.chunkSize(), len(b))])
		}
		if wrote >= maxChunkBytes && errors.Is(err, os.ErrDeadlineExceeded) { // a large chunk on a link that has slowed down
			c.windowBytes, err = initialWindowBytes, nil
		}
		n, c.sampleBytes = n+wrote, c.sampleBytes+wrote
		if err == nil {
			err = c.waitForWindow()
		}
	}
	if err != nil {
		c.Close() // so that the reader also sees the failure
	}
	c.lastWriteTime = time.Now()
	return n, err
}

// chunkSize returns the size of the next write. On a fast link, small writes cost more CPU time than
// the bytes that they carry.
func (c *pacedConn) chunkSize() int {
	return max(min(maxChunkBytes, c.windowBytes/2), min(c.windowBytes, slowStartLimitBytes)/chunksPerLargeWindow)
}

// waitForWindow waits until the unacknowledged bytes fit into the window, and adapts the window.
func (c *pacedConn) waitForWindow() error {
	minUnacked, lastProgress := c.unackedBytes(), time.Now()
	for now, unacked := lastProgress, minUnacked; unacked > c.windowBytes; now, unacked = time.Now(), c.unackedBytes() {
		if unacked < minUnacked {
			minUnacked, lastProgress = unacked, now
		}
		if now.Sub(lastProgress) >= writeStallTimeout {
			return os.ErrDeadlineExceeded
		}
		took := now.Sub(c.sampleStart)
		if took >= minThroughputSampleDuration && c.sampleBytes-unacked >= minThroughputSampleBytes || took >= maxThroughputSampleDuration {
			c.windowBytes = max(minWindowBytes, int(float64(c.sampleBytes-unacked)*targetQueueDelay.Seconds()/took.Seconds()))
			c.sampleStart, c.sampleBytes = now, unacked
		}
		time.Sleep(drainPollInterval)
		if c.windowBytes < slowStartLimitBytes && c.unackedBytes() == 0 { // the queue drained within one poll: the link is fast
			c.windowBytes *= 2
		}
	}
	return nil
}

// SetWriteDeadline does nothing: Write sets a deadline for each chunk, not for the whole write.
func (*pacedConn) SetWriteDeadline(time.Time) error { return nil }
