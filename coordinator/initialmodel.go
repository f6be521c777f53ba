package coordinator

import (
	"context"
	"errors"
	"fmt"

	"go.uber.org/zap"

	"weir/compress"
	"weir/problem"
	"weir/protocol"
	"weir/replica"
)

// errFrameOutOfOrder rejects the frames of the initial model that follow a lost frame.
var errFrameOutOfOrder = errors.New("a frame of the initial model is out of order")

// resumeInitialModel continues the initial model that the log has begun for the problem p. It
// states in the reply which frames the log has: none if the model must start again.
func (l *leader[T]) resumeInitialModel(ctx context.Context, p *problem.Description, reply *protocol.Reply) error {
	if err := l.proposer.awaitPipeline(ctx, l.proposer.isIdle); err != nil { // frames that were proposed count too
		return err
	}
	var frames int
	var values []T
	l.withLockedState(func(s *replica.State[T]) { frames, values = s.PartialModel(p) })
	if l.tasks.initialModelFrames = frames; frames > 0 {
		l.n.log.Info("resuming the initial model", zap.Int("frame", frames), zap.Int("of", l.tasks.initialModelCodec.Fragments()))
	}
	reply.Received, reply.Sum = frames, protocol.ChecksumValues(values)
	return nil
}

// proposeInitialModel proposes frames of the initial model.
func (l *leader[T]) proposeInitialModel(ctx context.Context, frames []byte) error {
	t := &l.tasks
	if t.initialModelCodec == nil {
		return errors.New("received the initial model before the problem description")
	}
	for len(frames) > 0 {
		if got := compress.FragmentOf(frames); int(got) != t.initialModelFrames {
			return fmt.Errorf("%w: received frame %d, expected frame %d", errFrameOutOfOrder, got, t.initialModelFrames)
		}
		_, rest, err := t.initialModelCodec.Parse(frames)
		if err != nil {
			return err
		}
		if err := l.proposeOrEndTerm(ctx, replica.Start{Frame: frames[:len(frames)-len(rest)]}); err != nil {
			return err
		}
		t.initialModelFrames++
		frames = rest
	}
	t.initialModelDone = t.initialModelFrames == t.initialModelCodec.Fragments()
	// A pipeline full of large entries would delay raft's heartbeats to the other nodes.
	return l.proposer.awaitPipeline(ctx, func() bool { return l.proposer.batchesInFlight.Load() < maxInitialModelBatches })
}

// maxInitialModelBatches limits the frames of the initial model that are proposed but not applied.
// It equals the frames that raft sends and syncs at once.
const maxInitialModelBatches = 8
