package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/compress"
	"weir/protocol"
	"weir/transport"
	"weir/vec"
)

// Downloads use a congestion window: as many bytes are in flight as the link carries in a second or
// two. So heartbeats are not delayed for long on a slow link, and timeouts depend on progress
// instead of on the model's size.
const (
	minPieceBytes   = 4 << 10 // half a second at 64 kbit/s
	minWindowBytes  = 2 * minPieceBytes
	maxPieceBytes   = compress.MaxFrame
	piecesPerWindow = 4

	fastPieceDownloadTime = 250 * time.Millisecond // the window grows when a piece arrives within this time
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
	totalBytes       atomic.Int64
	buffer           []byte // reused between downloads: allocating it costs as much as the transfer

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
	if l.recordPiece(0, t); errors.Is(err, errSentDuringOutage) {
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
	switch {
	case t > slowPieceDownloadTime:
		l.windowBytes, l.bytesSinceResize = max(l.windowBytes/2, minWindowBytes), 0
	case t < fastPieceDownloadTime && l.bytesSinceResize >= 2*l.windowBytes:
		l.windowBytes, l.bytesSinceResize = min(2*l.windowBytes, piecesPerWindow*maxPieceBytes), 0
	}
}

// downloadProgress is the total number of bytes that a link had received at a point in time.
type downloadProgress struct {
	at    time.Time
	bytes int64
}

// warnOfSlowDownload warns once a client has waited long for a model, and logs when the wait ends.
func (w *worker[T]) warnOfSlowDownload(now time.Time) {
	for len(w.awaitingModel) > 0 && !w.awaitingModel[0].isAwaitingModel() {
		w.awaitingModel[0].inModelQueue = false
		w.awaitingModel = w.awaitingModel[1:]
	}
	long := len(w.awaitingModel) > 0 && now.Sub(w.awaitingModel[0].round.startedAt) >= stallWarningDelay
	switch {
	case long && !w.warnedSlowDownload:
		w.Log.Warn(w.describeSlowDownload(w.awaitingModel[0], now))
	case !long && w.warnedSlowDownload:
		w.Log.Info("the delayed model download has finished")
	}
	w.warnedSlowDownload = long
}

func (w *worker[T]) describeSlowDownload(c *hostedClient[T], now time.Time) string {
	rate := float64(w.reader.link.totalBytes.Load()-w.downloadStart.bytes) / now.Sub(w.downloadStart.at).Seconds()
	return fmt.Sprintf("client %d has waited %v for a model: the download runs at %.2g Mbit/s, and a model is %.2g MB", c.id,
		now.Sub(c.round.startedAt).Round(time.Second), rate*8/1e6, float64(w.reader.fullModelBytes)/1e6)
}

// download is one attempt to get a newer model version.
type download[T vec.Float] struct {
	base    *modelVersion[T] // the newest version that the worker has, or nil
	target  *modelVersion[T]
	request protocol.Want

	bytes      int
	deltaSizes []int
	nodeBehind bool          // the node does not have the version yet, or may not give it to this worker yet
	retryAfter time.Duration // how long until it does
	err        error
}

// fetch downloads and decodes a version from any node. The transfer takes at least pace(bytes).
func (r *modelReader[T]) fetch(
	ctx context.Context, conn transport.Conn, s transport.Subjects, d *download[T], pace func(int) time.Duration,
) {
	began := time.Now()
	d.err = func() error {
		offer, first, err := r.requestDownloadOffer(ctx, conn, s, d.request)
		if err != nil {
			return err
		}
		if d.nodeBehind = offer.Behind || offer.Version < d.request.AtLeast || offer.Version < d.request.Have; d.nodeBehind {
			d.retryAfter = time.Duration(offer.Wait)
			return nil
		}
		if err := r.validateDownloadOffer(offer, d.request.Have); err != nil {
			return err
		}
		from := downloadSource{conn, s.FetchFrom(offer.Node), protocol.Part{
			Have: d.request.Have, Version: offer.Version, Whole: offer.Whole,
		}}
		get := r.link.downloadPieces
		if !offer.Pieces {
			get = r.link.downloadParts
		}
		frames, err := get(ctx, from, offer.Bytes, first)
		if err == nil && len(frames) < offer.Bytes {
			err = errModelVersionEvicted
		}
		if err != nil {
			return err
		}
		d.bytes = offer.Bytes
		d.deltaSizes, err = r.decode(d.target.X, d.base, offer, frames)
		d.target.Number = offer.Version
		return err
	}()
	if rest := pace(d.bytes) - time.Since(began); d.err == nil && !d.nodeBehind && rest > 0 {
		d.err = sleep(ctx, rest)
	}
}

// requestDownloadOffer asks any node for a version, and returns its offer and the first bytes.
func (r *modelReader[T]) requestDownloadOffer(
	ctx context.Context, conn transport.Conn, s transport.Subjects, w protocol.Want,
) (protocol.Offer, []byte, error) {
	w.Most = r.link.pieceSize()
	began := time.Now()
	answer, err := r.link.request(ctx, conn, s.Fetch(), protocol.Encode(w), r.link.requestTimeout())
	if err != nil {
		r.link.recordFailure(err, time.Since(began))
		return protocol.Offer{}, nil, err
	}
	offer, first, err := protocol.DecodeOffer(answer)
	r.link.recordPiece(len(first), time.Since(began))
	return offer, first, err
}

// downloadSource identifies the node and the version to download.
type downloadSource struct {
	conn    transport.Conn
	subject string
	part    protocol.Part
}

func (l *downloadLink) requestPart(ctx context.Context, s downloadSource, p protocol.Part, timeout time.Duration) ([]byte, error) {
	p.Have, p.Version, p.Whole = s.part.Have, s.part.Version, s.part.Whole
	return l.request(ctx, s.conn, s.subject, protocol.Encode(p), timeout)
}

// downloadPieces downloads size bytes with concurrent range requests; first holds the bytes already
// received. Pieces that time out are retried as long as the download makes progress. The result is
// valid until the next call.
func (l *downloadLink) downloadPieces(ctx context.Context, from downloadSource, size int, first []byte) ([]byte, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type answer struct {
		protocol.Part
		b    []byte
		took time.Duration
		err  error
	}
	answers := make(chan answer, piecesPerWindow)
	inFlight := 0
	get := func(p protocol.Part) {
		inFlight++
		timeout := l.requestTimeout()
		go func() { // ends by its timeout at the latest; the loop below waits for it
			began := time.Now()
			b, err := l.requestPart(ctx, from, p, timeout)
			answers <- answer{p, b, time.Since(began), err}
		}()
	}
	if len(first) > size {
		return nil, fmt.Errorf("%w: received at least %d bytes, but %d were announced", errInvalidOffer, len(first), size)
	}
	l.buffer = slices.Grow(l.buffer[:0], size)
	all := l.buffer[:size]
	next, lastProgress := copy(all, first), time.Now()
	var failed error
	for inFlight > 0 || next < size && failed == nil {
		if failed == nil && next < size && !l.isWindowFull(inFlight) {
			p := protocol.Part{From: next, Most: min(l.pieceSize(), size-next)}
			next += p.Most
			get(p)
			continue
		}
		a := <-answers
		inFlight--
		switch {
		case failed != nil:
		case errors.Is(a.err, context.DeadlineExceeded) && ctx.Err() == nil && time.Since(lastProgress) < protocol.Stalled:
			l.recordFailure(a.err, a.took)
			get(a.Part)
		case a.err != nil:
			failed = a.err
		case len(a.b) == 0:
			failed = errModelVersionEvicted
		case len(a.b) != a.Most:
			failed = fmt.Errorf("%w: received %d bytes instead of %d", errInvalidOffer, len(a.b), a.Most)
		default:
			copy(all[a.From:], a.b)
			lastProgress = time.Now()
			l.recordPiece(a.Most, a.took)
		}
		if failed != nil {
			cancel()
		}
	}
	return all, failed
}

// downloadParts downloads parts sequentially, until the node has no more or maxBytes have arrived.
// The argument first is part 0, or empty. Nodes of the first release ignore From and Most, and send
// whole frames.
func (l *downloadLink) downloadParts(ctx context.Context, from downloadSource, maxBytes int, first []byte) (all []byte, err error) {
	all = first
	for k := min(len(first), 1); len(all) < maxBytes; k++ {
		began := time.Now()
		b, err := l.requestPart(ctx, from, protocol.Part{Part: k, From: len(all), Most: l.pieceSize()}, maxPieceTimeout)
		if err != nil || len(b) == 0 {
			return all, err
		}
		l.recordPiece(len(b), time.Since(began))
		all = append(all, b...)
	}
	return all, nil
}

// sleep waits for d, or returns ctx's error.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
