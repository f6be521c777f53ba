package worker

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"weir/compress"
	"weir/protocol"
	"weir/transport"
)

// Downloads use a congestion window: as many bytes are in flight as the link carries in a second or
// two. So heartbeats are not delayed for long on a slow link, and timeouts depend on progress
// instead of on the model's size.
const (
	minPieceBytes   = 4 << 10 // half a second at 64 kbit/s
	minWindowBytes  = 2 * minPieceBytes
	maxPieceBytes   = compress.MaxFrame
	piecesPerWindow = 4

	// The window exceeds localWindowBytes only on a link whose latency requires that, since a larger
	// window waits in the nodes' buffers.
	localWindowBytes       = piecesPerWindow * maxPieceBytes
	maxWindowBytes         = protocol.MaxInFlight * maxPieceBytes
	fastLinkBytesPerSecond = 250e6

	fastPieceDownloadTime = 250 * time.Millisecond // the window grows when a piece queues for less than this time
	slowPieceDownloadTime = 2 * time.Second        // the window shrinks when a piece takes longer than this

	minPieceTimeout = 2 * time.Second // a piece is requested again after this time, or later on a slow link
	maxPieceTimeout = 10 * time.Second
)

// errModelVersionEvicted is returned when a node no longer has the version that it offered.
var errModelVersionEvicted = errors.New("the node dropped the version during the download")

// downloadLink is the flow control of model downloads: it adapts window, piece size and timeout.
type downloadLink struct {
	windowBytes      int           // the congestion window: bytes requested at the same time
	bytesSinceResize int           // received since the window changed; a link may carry an initial burst faster
	avgPieceTime     time.Duration // exponential moving average (EMA) of the time per piece
	minPieceTime     time.Duration // the link's round-trip time at most; 0 before the first piece
	totalBytes       atomic.Int64
	picker           nodePicker

	mu             sync.Mutex
	lastResponseAt time.Time          // when the last response arrived
	inFlightCtx    context.Context    //nolint:containedctx // cancels the requests in flight; nil if there are none
	cancelInFlight context.CancelFunc // cancels inFlightCtx
}

// errSentDuringOutage ends a request that was sent while the network was down.
var errSentDuringOutage = fmt.Errorf("the request was sent during an outage: %w", context.DeadlineExceeded)

// request sends a request. It fails after the timeout, or with errSentDuringOutage on
// expireRequests.
func (l *downloadLink) request(
	ctx context.Context, conn transport.Conn, subject string, data []byte, timeout time.Duration,
) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	l.mu.Lock()
	if l.inFlightCtx == nil {
		l.inFlightCtx, l.cancelInFlight = context.WithCancel(context.Background())
	}
	pending := l.inFlightCtx
	l.mu.Unlock()
	defer context.AfterFunc(pending, cancel)()
	answer, err := conn.Request(ctx, subject, data)
	switch {
	case err == nil:
		l.mu.Lock()
		l.lastResponseAt = time.Now()
		l.mu.Unlock()
	case errors.Is(err, context.Canceled) && pending.Err() != nil:
		err = errSentDuringOutage
	}
	return answer, err
}

// lastResponseTime returns when the last response arrived.
func (l *downloadLink) lastResponseTime() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lastResponseAt
}

// expireRequests makes the requests in flight time out now.
func (l *downloadLink) expireRequests() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.inFlightCtx != nil {
		l.cancelInFlight()
		l.inFlightCtx = nil
	}
}

// recordFailure adapts the link to a request that failed after time t. Timeouts during an outage
// say nothing about the link's speed, so the timeout returns to its minimum afterwards.
func (l *downloadLink) recordFailure(err error, t time.Duration) {
	l.recordPiece(0, t)
	if errors.Is(err, errSentDuringOutage) {
		l.avgPieceTime = 0
	}
}

// requestTimeout returns the timeout for the next request.
func (l *downloadLink) requestTimeout() time.Duration {
	return min(minPieceTimeout+4*l.avgPieceTime, maxPieceTimeout)
}

// pieceSize returns the size in bytes of the next piece to request.
func (l *downloadLink) pieceSize() int {
	return min(max(l.windowBytes/piecesPerWindow, minPieceBytes), maxPieceBytes)
}

// isWindowFull reports whether the window forbids another request besides those in flight.
func (l *downloadLink) isWindowFull(inFlight int) bool {
	return inFlight > 0 && (inFlight+1)*l.pieceSize() > max(l.windowBytes, minWindowBytes)
}

// recordPiece updates the average piece time and the window after a piece of size bytes took t.
func (l *downloadLink) recordPiece(size int, t time.Duration) {
	l.totalBytes.Add(int64(size))
	l.bytesSinceResize += size
	l.avgPieceTime += (t - l.avgPieceTime) / 4
	l.windowBytes = max(l.windowBytes, minWindowBytes)
	if size > 0 && (l.minPieceTime == 0 || t < l.minPieceTime) {
		l.minPieceTime = t
	}
	limit := min(max(int(l.minPieceTime.Seconds()*fastLinkBytesPerSecond), localWindowBytes), maxWindowBytes)
	switch {
	case t > slowPieceDownloadTime:
		l.windowBytes, l.bytesSinceResize = max(l.windowBytes/2, minWindowBytes), 0
	case t < min(l.minPieceTime, 2*fastPieceDownloadTime)+fastPieceDownloadTime && l.bytesSinceResize >= 2*l.windowBytes:
		l.windowBytes, l.bytesSinceResize = min(2*l.windowBytes, limit), 0
	}
}
