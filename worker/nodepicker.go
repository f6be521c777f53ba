package worker

import (
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"weir/protocol"
	"weir/transport"
)

// A node that has not served a request is left out for a while. Usually it is a follower that gets
// the version within milliseconds, so the pause starts short, and doubles.
const (
	minNodePause    = 5 * time.Millisecond
	maxNodePause    = time.Second
	silentNodePause = protocol.Lease // after a timeout; by then a dead node's connection has closed
)

// nodePicker spreads download requests over the nodes with a direct connection, in proportion to
// their measured speed (smooth weighted round-robin). The zero value is ready to use.
type nodePicker struct {
	nodes       []*downloadNode
	silentNodes atomic.Value // protocol.Beat.SilentNodes; the event loop writes it
}

// downloadNode is what a worker knows about one node as a source of downloads.
type downloadNode struct {
	name         string
	conn         transport.Conn // the direct connection at the last pick; nil if the node was left out
	avgPieceTime time.Duration  // exponential moving average (EMA); 0 before the first piece
	credit       float64        // the node with the most credit is picked next
	pause        time.Duration  // the last pause; 0 after a success
	pausedUntil  time.Time
}

// pickNode returns the node for the next request, or nil if no direct connection is usable.
func (p *nodePicker) pickNode(conn transport.Conn) (best *downloadNode) {
	router, isRouter := conn.(transport.Router)
	if !isRouter {
		return nil
	}
	if p.nodes == nil {
		for _, name := range router.Nodes() { // random credit keeps the workers from all asking the same node
			p.nodes = append(p.nodes, &downloadNode{name: name, credit: rand.Float64()})
		}
	}
	now, totalSpeed := time.Now(), 0.0
	silent, _ := p.silentNodes.Load().(string)
	for _, n := range p.nodes {
		if n.conn = nil; !now.Before(n.pausedUntil) && !slices.Contains(strings.Fields(silent), n.name) {
			n.conn = router.DirectConn(n.name)
		}
		if n.conn != nil {
			totalSpeed += p.estimateSpeed(n)
		}
	}
	for _, n := range p.nodes {
		if n.conn == nil {
			continue
		}
		if n.credit += p.estimateSpeed(n) / totalSpeed; best == nil || n.credit > best.credit {
			best = n
		}
	}
	if best != nil {
		best.credit--
	}
	return best
}

// estimateSpeed returns a node's pieces per second. A node that has sent none counts as the fastest.
func (p *nodePicker) estimateSpeed(n *downloadNode) float64 {
	pieceTime := n.avgPieceTime
	for _, other := range p.nodes {
		if t := other.avgPieceTime; n.avgPieceTime == 0 && t > 0 && (pieceTime == 0 || t < pieceTime) {
			pieceTime = t
		}
	}
	return 1 / max(pieceTime, time.Millisecond).Seconds()
}

// recordPiece records that the node has sent a piece within t.
func (n *downloadNode) recordPiece(t time.Duration) {
	if n.pause = 0; n.avgPieceTime == 0 {
		n.avgPieceTime = t
	}
	n.avgPieceTime += (t - n.avgPieceTime) / 4
}

// backOff leaves the node out after it has declined a request, unless it is left out already.
func (n *downloadNode) backOff() {
	if !time.Now().Before(n.pausedUntil) {
		n.pause = min(max(2*n.pause, minNodePause), maxNodePause)
		n.pauseFor(n.pause)
	}
}

func (n *downloadNode) pauseFor(d time.Duration) { n.pausedUntil = time.Now().Add(d) }
