package worker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"weir/protocol"
	"weir/transport"
	"weir/vec"
)

// download gets a newer model version, in as many attempts as it takes.
type download[T vec.Float] struct {
	base    *modelVersion[T] // the newest version that the worker has, or nil
	target  *modelVersion[T]
	request protocol.Want
	decoder *versionDecoder[T] // the progress of an interrupted attempt; nil if there is none
	// sawInvalidBytes keeps further attempts to one node, in case the nodes encode the version differently.
	sawInvalidBytes      bool
	hasTriedInitialModel bool // see download_initial.go

	// The result of the latest attempt.
	bytes      int
	deltaSizes []int
	nodeBehind bool          // the node does not have the version yet, or may not give it to this worker yet
	retryAfter time.Duration // how long until it does
	err        error
}

// fetchVersion makes one attempt to download and decode a version from any node. The transfer takes
// at least pace(bytes).
func (r *modelReader[T]) fetchVersion(
	ctx context.Context, conn transport.Conn, s transport.Subjects, d *download[T], pace func(int) time.Duration,
) {
	began := time.Now()
	d.nodeBehind, d.retryAfter = false, 0
	if d.err = r.downloadFromAnyNode(ctx, conn, s, d); d.err != nil || d.nodeBehind {
		return
	}
	if d.decoder == nil { // the target holds version 0 already
		return
	}
	d.target.Number, d.bytes, d.deltaSizes = d.decoder.offer.Version, d.decoder.decodedBytes, d.decoder.deltaSizes
	if rest := pace(d.bytes) - time.Since(began); rest > 0 {
		d.err = sleep(ctx, rest)
	}
}

func (r *modelReader[T]) downloadFromAnyNode(ctx context.Context, conn transport.Conn, s transport.Subjects, d *download[T]) error {
	answer, err := r.link.requestOffer(ctx, conn, s, d.request)
	if err != nil {
		return err
	}
	offer, first := answer.Offer, answer.firstBytes
	if offer.MatchesInitial && d.request.InitialDigest != "" {
		return nil
	}
	from := downloadSource{conn: transport.ConnTo(conn, offer.Node), subject: s.FetchFrom(offer.Node)}
	if d.canResumeAt(offer) {
		if err := d.downloadRest(ctx, &r.link, from); d.decoder != nil {
			return err
		}
	}
	if d.nodeBehind = offer.Behind || offer.Version < d.request.AtLeast || offer.Version < d.request.Have; d.nodeBehind {
		d.retryAfter = time.Duration(offer.Wait)
		return nil
	}
	d.decoder = nil
	if err := r.validateDownloadOffer(offer, d.request.Have); err != nil {
		return err
	}
	d.request.InitialDigest = "" // the decoder overwrites that model
	decoder := r.newDecoder(d.target.X, d.base, offer)
	if err := decoder.write(first); err != nil {
		return err
	}
	d.decoder = decoder
	if answer.isDirect && !d.sawInvalidBytes {
		from.stripes = &stripedDownload{picker: &r.link.picker, router: conn, subjects: s, offer: offer, senders: map[string]bool{}}
	}
	return d.downloadRest(ctx, &r.link, from)
}

// canResumeAt reports whether the node that made an offer may have the rest of an interrupted
// download. All nodes compute the same versions, and serve ranges of them without an offer. So a node
// that offers a newer version, or that throttles new downloads, is worth a request too.
func (d *download[T]) canResumeAt(o protocol.Offer) bool {
	if d.decoder == nil {
		return false
	}
	begun := d.decoder.offer
	if begun.Version < d.request.AtLeast {
		return false
	}
	encodedAlike := o.Whole == begun.Whole && o.Bytes == begun.Bytes
	return o.Wait > 0 || o.Version > begun.Version || o.Version == begun.Version && encodedAlike
}

// downloadRest downloads what the decoder lacks. It drops the decoder after an error from which no
// attempt can resume.
func (d *download[T]) downloadRest(ctx context.Context, link *downloadLink, from downloadSource) error {
	decoder := d.decoder
	from.part.Have, from.part.Version, from.part.Whole = d.request.Have, decoder.offer.Version, decoder.offer.Whole
	from.part.From = decoder.decodedBytes + len(decoder.undecoded)
	err := link.downloadBytes(ctx, from, decoder.offer.Bytes, decoder)
	from.stripes.releaseNodes(from.part)
	if err == nil && decoder.decodedBytes != decoder.offer.Bytes {
		err = fmt.Errorf("%w: received %d bytes, but %d were announced", errInvalidOffer, decoder.decodedBytes, decoder.offer.Bytes)
	}
	decoder.undecoded = decoder.undecoded[:0] // no frame consists of two nodes' bytes
	d.sawInvalidBytes = d.sawInvalidBytes || errors.Is(err, errInvalidOffer)
	if errors.Is(err, errInvalidOffer) || errors.Is(err, errModelVersionEvicted) {
		d.decoder = nil
	}
	return err
}

// downloadSource identifies the node and the version to download.
type downloadSource struct {
	conn    transport.Conn
	subject string
	part    protocol.Part    // the first part that is missing
	stripes *stripedDownload // nil if all bytes come from this node
}

// downloadBytes passes a download to sink until sink is complete. The download ends at the offset
// end at the latest.
func (l *downloadLink) downloadBytes(ctx context.Context, from downloadSource, end int, sink downloadSink) error {
	err := l.downloadPieces(ctx, from, end, sink)
	if err == nil && !sink.isComplete() {
		err = fmt.Errorf("%w: frames are missing after %d bytes", errInvalidOffer, end)
	}
	return err
}

// pieceResult is the outcome of one range request.
type pieceResult struct {
	protocol.Part
	request pieceRequest
	bytes   []byte
	took    time.Duration
	err     error
}

// downloadPieces downloads with concurrent range requests. Pieces that time out are requested again
// as long as the download makes progress, and so are stripes that another node has not sent.
func (l *downloadLink) downloadPieces(ctx context.Context, from downloadSource, end int, sink downloadSink) error {
	ctx, cancel := context.WithCancel(ctx)
	results, inFlight := make(chan pieceResult, protocol.MaxInFlight), 0
	defer func() {
		for cancel(); inFlight > 0; inFlight-- {
			<-results
		}
	}()
	request := func(p protocol.Part) {
		inFlight++
		r, timeout := from.newPieceRequest(p), l.requestTimeout()
		go func() { // ends with ctx
			began := time.Now()
			b, err := l.request(ctx, r.conn, r.subject, r.data, timeout)
			results <- pieceResult{p, r, b, time.Since(began), err}
		}()
	}
	next, order, lastProgress := from.part, pieceOrder{next: from.part.From, sink: sink}, time.Now()
	var missing []protocol.Part
	for order.next < end && !sink.isComplete() {
		switch hasRoom := !l.isWindowFull(inFlight); {
		case len(missing) > 0 && (hasRoom || inFlight < piecesPerWindow): // repeating a large window would overflow the node's buffer
			request(missing[0])
			missing = missing[1:]
			continue
		case hasRoom && next.From < min(end, order.next+2*maxWindowBytes): // the limit bounds the pieces that wait for a lost one
			next.Most = min(l.pieceSize(), end-next.From)
			request(next)
			next.From += next.Most
			continue
		}
		a := <-results
		inFlight--
		from.stripes.recordResult(&a)
		switch {
		case errors.Is(a.err, context.DeadlineExceeded) && ctx.Err() == nil && time.Since(lastProgress) < protocol.Stalled:
			l.recordFailure(a.err, a.took)
			missing = append(missing, a.Part)
		case a.request.isStripe && len(a.bytes) == 0 && ctx.Err() == nil && time.Since(lastProgress) < protocol.Stalled:
			missing = append(missing, a.Part)
		case a.err != nil:
			return a.err
		default:
			lastProgress = time.Now()
			l.recordPiece(len(a.bytes), a.took)
			if err := order.add(a); err != nil {
				return err
			}
		}
	}
	return nil
}

// pieceOrder passes pieces that arrive in any order to a sink.
type pieceOrder struct {
	next  int                 // the offset that the sink needs next
	early map[int]pieceResult // by offset
	sink  downloadSink
}

// add accepts a piece. A piece may be short only if it completes the sink.
func (o *pieceOrder) add(a pieceResult) error {
	if o.early == nil {
		o.early = map[int]pieceResult{}
	}
	o.early[a.From] = a
	for a, found := o.early[o.next]; found && !o.sink.isComplete(); a, found = o.early[o.next] {
		delete(o.early, o.next)
		if len(a.bytes) == 0 {
			return errModelVersionEvicted
		}
		if err := o.sink.write(a.bytes); err != nil {
			return err
		}
		if len(a.bytes) != a.Most && !o.sink.isComplete() {
			return fmt.Errorf("%w: received %d bytes instead of %d", errInvalidOffer, len(a.bytes), a.Most)
		}
		o.next += a.Most
	}
	return nil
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
