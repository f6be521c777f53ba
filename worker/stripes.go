package worker

import (
	"context"
	"errors"
	"time"

	"weir/protocol"
	"weir/transport"
)

// stripedDownload spreads the pieces of one download over all nodes. The node that has made the offer
// keeps the download, so it is asked whenever no other node can be.
type stripedDownload struct {
	picker   *nodePicker
	router   transport.Conn
	subjects transport.Subjects
	offer    protocol.Offer
	senders  map[string]bool // the nodes that have sent a stripe
}

// pieceRequest is a request for a piece, and where it goes.
type pieceRequest struct {
	conn     transport.Conn
	subject  string
	data     []byte
	node     *downloadNode // nil if the picker has not chosen the node
	isStripe bool          // the node is not the one that has made the offer
}

// newPieceRequest chooses the node for a piece.
func (from *downloadSource) newPieceRequest(p protocol.Part) pieceRequest {
	r := pieceRequest{conn: from.conn, subject: from.subject, data: protocol.Encode(p)}
	s := from.stripes
	if s == nil {
		return r
	}
	r.node = s.picker.pickNode(s.router)
	if r.node == nil {
		return r
	}
	r.conn = r.node.conn
	r.isStripe = r.node.name != s.offer.Node
	if r.isStripe {
		r.subject = s.subjects.FetchFrom(r.node.name)
		r.data = protocol.Encode(protocol.NodeRequest{Stripe: &protocol.Stripe{Part: p, Bytes: s.offer.Bytes}})
	}
	return r
}

// recordResult updates what is known about the node that was asked for a piece.
func (s *stripedDownload) recordResult(a *pieceResult) {
	switch n := a.request.node; {
	case n == nil:
	case a.err != nil || len(a.bytes) == 0:
		n.recordFailure(a.err)
	default:
		n.recordPiece(a.took)
		if a.request.isStripe {
			s.senders[n.name] = true
		}
	}
}

// recordFailure leaves the node out after a request without a useful answer; err may be nil.
func (n *downloadNode) recordFailure(err error) {
	if errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, errSentDuringOutage) {
		n.pauseFor(silentNodePause)
	}
	n.backOff()
}

// releaseNodes tells the nodes that the download is over. If that is lost, they keep it for
// protocol.Stalled.
func (s *stripedDownload) releaseNodes(p protocol.Part) {
	if s == nil || len(s.senders) == 0 {
		return
	}
	s.senders[s.offer.Node] = true
	done := protocol.Encode(protocol.NodeRequest{Done: &p})
	for node := range s.senders {
		transport.ConnTo(s.router, node).Publish(s.subjects.FetchFrom(node), done) //nolint:errcheck // see above
	}
}

// requestOffer asks one node for a version over its direct connection, and otherwise any node over the
// routes.
func (l *downloadLink) requestOffer(
	ctx context.Context, conn transport.Conn, s transport.Subjects, w protocol.Want,
) (o nodeOffer, err error) {
	w.Most = l.pieceSize()
	var answer []byte
	var node *downloadNode
	var began time.Time
	// After a lost connection, another node is asked first: the routes may
	// lead to the same one, and add a hop.
	needsOffer := func() bool { return !o.isDirect && (err == nil || errors.Is(err, transport.ErrNoResponders)) }
	for attempt := 0; attempt == 0 || attempt < len(l.picker.nodes) && needsOffer(); attempt++ {
		if began, node = time.Now(), l.picker.pickNode(conn); node == nil {
			break
		}
		request := protocol.Encode(protocol.NodeRequest{Want: &w})
		answer, err = l.request(ctx, node.conn, s.FetchFrom(node.name), request, l.requestTimeout())
		o.isDirect = err == nil
		if err != nil {
			node.recordFailure(err)
		}
	}
	if needsOffer() {
		began = time.Now()
		answer, err = l.request(ctx, conn, s.Fetch(), protocol.Encode(w), l.requestTimeout())
	}
	took := time.Since(began)
	if err != nil {
		l.recordFailure(err, took)
		return o, err
	}
	o.Offer, o.firstBytes, err = protocol.DecodeOffer(answer)
	l.recordPiece(len(o.firstBytes), took)
	switch {
	case !o.isDirect:
	case err != nil || o.Behind || o.Version < w.Have:
		node.backOff()
	default:
		node.recordPiece(took)
	}
	return o, err
}

// nodeOffer is a node's answer to a protocol.Want.
type nodeOffer struct {
	protocol.Offer
	firstBytes []byte
	isDirect   bool // the node was asked by name
}
