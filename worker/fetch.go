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

// A download has as many bytes under way as its link carries in a second or two. So hellos do not
// wait long behind them on a thin link, and timeouts follow progress instead of size.
const (
	leastPiece   = 4 << 10 // half a second at 64 kbit/s
	leastWindow  = 2 * leastPiece
	mostPiece    = compress.MaxFrame
	piecesAtOnce = 4

	quickly = 250 * time.Millisecond // the window grows when a piece comes within this time,
	slowly  = 2 * time.Second        // and shrinks when it takes longer than this

	leastTimeout = 2 * time.Second // after which a piece is requested again; more where pieces take long
	mostTimeout  = 10 * time.Second
)

// errGone is returned when a node no longer has what it offered.
var errGone = errors.New("the node has dropped the version meanwhile")

// link sizes the requests of downloads, and counts what comes.
type link struct {
	window int           // bytes that are requested at the same time
	got    int           // bytes since the window grew: a link may carry the first ones faster than the rest
	usual  time.Duration // that a piece takes, on average
	came   atomic.Int64
	all    []byte // of the last download: new memory for each costs as much as its transfer

	mu       sync.Mutex
	received time.Time          // when the last answer arrived
	pending  context.Context    //nolint:containedctx // ends the requests in flight; nil without any
	expire   context.CancelFunc // cancels pending
}

// errOutage ends a request that was sent while the network was down.
var errOutage = fmt.Errorf("the request was sent during an outage: %w", context.DeadlineExceeded)

// request sends a request that ends after the timeout, or with errOutage at expireRequests.
func (l *link) request(ctx context.Context, conn transport.Conn, subject string, data []byte, timeout time.Duration) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	l.mu.Lock()
	if l.pending == nil {
		l.pending, l.expire = context.WithCancel(context.Background())
	}
	pending := l.pending
	l.mu.Unlock()
	defer context.AfterFunc(pending, cancel)()
	answer, err := conn.Request(ctx, subject, data)
	switch {
	case err == nil:
		l.mu.Lock()
		l.received = time.Now()
		l.mu.Unlock()
	case errors.Is(err, context.Canceled) && pending.Err() != nil:
		err = errOutage
	}
	return answer, err
}

// lastAnswer returns the time at which the last request was answered.
func (l *link) lastAnswer() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.received
}

// expireRequests makes the requests in flight time out now.
func (l *link) expireRequests() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.pending != nil {
		l.expire()
		l.pending = nil
	}
}

// failed adapts the link to a request that failed after time t. Timeouts during an outage say
// nothing about the link's speed, so the timeout returns to its minimum afterwards.
func (l *link) failed(err error, t time.Duration) {
	if l.took(0, t); errors.Is(err, errOutage) {
		l.usual = 0
	}
}

// timeout is that of a request.
func (l *link) timeout() time.Duration { return min(leastTimeout+4*l.usual, mostTimeout) }

// size is that of the next piece.
func (l *link) size() int { return min(max(l.window/piecesAtOnce, leastPiece), mostPiece) }

// full reports whether no other piece may be requested while so many are.
func (l *link) full(open int) bool { return open > 0 && (open+1)*l.size() > max(l.window, leastWindow) }

// took learns from the time that a piece took.
func (l *link) took(size int, t time.Duration) {
	l.came.Add(int64(size))
	l.got += size
	l.usual += (t - l.usual) / 4
	l.window = max(l.window, leastWindow)
	switch {
	case t > slowly:
		l.window, l.got = max(l.window/2, leastWindow), 0
	case t < quickly && l.got >= 2*l.window:
		l.window, l.got = min(2*l.window, piecesAtOnce*mostPiece), 0
	}
}

// progress is what a link had carried at some time.
type progress struct {
	at    time.Time
	bytes int64
}

// lookForStarved warns once a client has waited long for a model, and says when that is over.
func (w *worker[T]) lookForStarved(now time.Time) {
	for len(w.starved) > 0 && !w.starved[0].waits() {
		w.starved[0].starves = false
		w.starved = w.starved[1:]
	}
	long := len(w.starved) > 0 && now.Sub(w.starved[0].round.began) >= longAlone
	switch {
	case long && !w.hungry:
		w.Log.Warn(w.starving(w.starved[0], now))
	case !long && w.hungry:
		w.Log.Info("a model has come")
	}
	w.hungry = long
}

func (w *worker[T]) starving(c *member[T], now time.Time) string {
	rate := float64(w.reader.link.came.Load()-w.fetched.bytes) / now.Sub(w.fetched.at).Seconds()
	return fmt.Sprintf("client %d has waited %v for a model: its link carries %.2g Mbit/s now, and a model has %.2g MB", c.id,
		now.Sub(c.round.began).Round(time.Second), rate*8/1e6, float64(w.reader.dense)/1e6)
}

// download is one attempt to get a newer version.
type download[T vec.Float] struct {
	base *version[T] // the newest version held, or nil
	into *version[T]
	want protocol.Want

	bytes  int
	sizes  []int
	behind bool          // the node does not have the version yet, or not for this worker
	wait   time.Duration // until it has
	err    error
}

// fetch requests a version from any node and decodes it. The transfer takes at least pace(bytes).
func (r *reader[T]) fetch(ctx context.Context, conn transport.Conn, s transport.Subjects, d *download[T], pace func(int) time.Duration) {
	began := time.Now()
	d.err = func() error {
		offer, first, err := r.ask(ctx, conn, s, d.want)
		if err != nil {
			return err
		}
		if d.behind = offer.Behind || offer.Version < d.want.AtLeast || offer.Version < d.want.Have; d.behind {
			d.wait = time.Duration(offer.Wait)
			return nil
		}
		if err := r.check(offer, d.want.Have); err != nil {
			return err
		}
		of := source{conn, s.FetchFrom(offer.Node), protocol.Part{Have: d.want.Have, Version: offer.Version, Whole: offer.Whole}}
		get := r.link.pieces
		if !offer.Pieces {
			get = r.link.parts
		}
		frames, err := get(ctx, of, offer.Bytes, first)
		if err == nil && len(frames) < offer.Bytes {
			err = errGone
		}
		if err != nil {
			return err
		}
		d.bytes = offer.Bytes
		d.sizes, err = r.read(d.into.X, d.base, offer, frames)
		d.into.Number = offer.Version
		return err
	}()
	if rest := pace(d.bytes) - time.Since(began); d.err == nil && !d.behind && rest > 0 {
		d.err = sleep(ctx, rest)
	}
}

// ask sends a Want to any node.
func (r *reader[T]) ask(ctx context.Context, conn transport.Conn, s transport.Subjects, w protocol.Want) (protocol.Offer, []byte, error) {
	w.Most = r.link.size()
	began := time.Now()
	answer, err := r.link.request(ctx, conn, s.Fetch(), protocol.Encode(w), r.link.timeout())
	if err != nil {
		r.link.failed(err, time.Since(began))
		return protocol.Offer{}, nil, err
	}
	offer, first, err := protocol.DecodeOffer(answer)
	r.link.took(len(first), time.Since(began))
	return offer, first, err
}

// source is where a node serves a version.
type source struct {
	conn    transport.Conn
	subject string
	part    protocol.Part
}

func (l *link) get(ctx context.Context, s source, p protocol.Part, timeout time.Duration) ([]byte, error) {
	p.Have, p.Version, p.Whole = s.part.Have, s.part.Version, s.part.Whole
	return l.request(ctx, s.conn, s.subject, protocol.Encode(p), timeout)
}

// pieces downloads size bytes, of which first has the first ones. What does not come in time is
// requested again, for as long as anything comes. The result is valid until the next call.
func (l *link) pieces(ctx context.Context, from source, size int, first []byte) ([]byte, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type answer struct {
		protocol.Part
		b    []byte
		took time.Duration
		err  error
	}
	answers := make(chan answer, piecesAtOnce)
	open := 0
	get := func(p protocol.Part) {
		open++
		timeout := l.timeout()
		go func() { // ends by its timeout at the latest, and is waited for
			began := time.Now()
			b, err := l.get(ctx, from, p, timeout)
			answers <- answer{p, b, time.Since(began), err}
		}()
	}
	if len(first) > size {
		return nil, fmt.Errorf("%w: %d bytes and more, of the %d it announced", errOffer, len(first), size)
	}
	l.all = slices.Grow(l.all[:0], size)
	all := l.all[:size]
	next, progress := copy(all, first), time.Now()
	var failed error
	for open > 0 || next < size && failed == nil {
		if failed == nil && next < size && !l.full(open) {
			p := protocol.Part{From: next, Most: min(l.size(), size-next)}
			next += p.Most
			get(p)
			continue
		}
		a := <-answers
		open--
		switch {
		case failed != nil:
		case errors.Is(a.err, context.DeadlineExceeded) && ctx.Err() == nil && time.Since(progress) < protocol.Stalled:
			l.failed(a.err, a.took)
			get(a.Part)
		case a.err != nil:
			failed = a.err
		case len(a.b) == 0:
			failed = errGone
		case len(a.b) != a.Most:
			failed = fmt.Errorf("%w: %d bytes instead of %d", errOffer, len(a.b), a.Most)
		default:
			copy(all[a.From:], a.b)
			progress = time.Now()
			l.took(a.Most, a.took)
		}
		if failed != nil {
			cancel()
		}
	}
	return all, failed
}

// parts downloads one part after the other, until there is none or most bytes have come. First is
// part 0, or empty. Nodes of the first release take no notice of From and Most, and send whole
// frames.
func (l *link) parts(ctx context.Context, from source, most int, first []byte) (all []byte, err error) {
	all = first
	for k := min(len(first), 1); len(all) < most; k++ {
		began := time.Now()
		b, err := l.get(ctx, from, protocol.Part{Part: k, From: len(all), Most: l.size()}, mostTimeout)
		if err != nil || len(b) == 0 {
			return all, err
		}
		l.took(len(b), time.Since(began))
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
