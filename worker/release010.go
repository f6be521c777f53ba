package worker

import (
	"context"
	"strings"
	"time"

	"weir/protocol"
)

// Only nodes of release 0.1.0 need this file.

// adoptLegacyDigest switches to the problem digest of a leader of the first release, which refuses
// the worker's digest although the problem is the same. It reports whether the digest changed.
func (w *worker[T]) adoptLegacyDigest(s *protocol.Sync) bool {
	if s.Problem == nil || !strings.HasPrefix(w.description.Digest(), s.Problem.Digest()) {
		return false
	}
	before := w.problemDigest
	w.problemDigest = s.Problem.FirstDigest()
	return w.problemDigest != before
}

// downloadParts downloads numbered parts one after another. Nodes of the first release ignore From
// and Most, and send whole frames.
func (l *downloadLink) downloadParts(ctx context.Context, from downloadSource, end int, sink downloadSink) error {
	for p := from.part; p.From < end && !sink.isComplete(); p.Part++ {
		p.Most = l.pieceSize()
		began := time.Now()
		b, err := l.request(ctx, from.conn, from.subject, protocol.Encode(p), maxPieceTimeout)
		if err != nil {
			return err
		}
		if len(b) == 0 {
			return errModelVersionEvicted
		}
		l.recordPiece(len(b), time.Since(began))
		if err := sink.write(b); err != nil {
			return err
		}
		p.From += len(b)
	}
	return nil
}
