package coordinator

import (
	"context"
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"weir/internal/wire"
	"weir/replica"
)

// batchProposer batches entries into raft entries (group commit). Entries proposed while the log is
// busy join the next batch, so a slow disk leads to larger batches, each of which is synced once.
// Only the leader loop may call its methods, except for markDone and consumeOwnBatch.
//
// Large frames are zero-copy from the worker's message to the log, and from the log to the sum: the
// frame becomes raft.Log.Data, and the batch that precedes it becomes raft.Log.Extensions.
type batchProposer struct {
	propose         func(raft.Log) raft.ApplyFuture // takes ownership of the bytes
	batch           []byte
	largeFrame      []byte // large frame that ends the batch; nil if there is none
	batchCapacity   int    // decaying maximum of recent batch sizes, used as the capacity of the next batch
	batchesInFlight atomic.Int32
	futures         chan raft.ApplyFuture // one for each batch in flight, in order

	mu         sync.Mutex
	ownBatches map[*byte]bool // start addresses of proposed batches that are not yet applied
}

const (
	fullBatchBytes        = 512 << 10 // a batch of this size is sent immediately
	largeFrameBytes       = 64 << 10  // a frame of this size is sent immediately, without copying
	proposalPipelineDepth = 3         // batches in flight: the leader writes one, the followers write one, and all apply one
	maxBatchesInFlight    = 64        // further batches block
	entryHeaderBytes      = 4         // each entry in a batch is preceded by its length, little-endian
)

func newBatchProposer(propose func(raft.Log) raft.ApplyFuture) *batchProposer {
	return &batchProposer{propose: propose, futures: make(chan raft.ApplyFuture, maxBatchesInFlight), ownBatches: map[*byte]bool{}}
}

// add appends entries to the pending batch, and sends the batch whenever it is full.
func (p *batchProposer) add(ctx context.Context, entries ...replica.Entry) error {
	for _, e := range entries {
		p.appendEntry(e)
		if p.largeFrame == nil && len(p.batch) < fullBatchBytes {
			continue
		}
		if err := p.sendBatch(ctx); err != nil {
			return err
		}
	}
	return nil
}

// isIdle reports whether every proposed entry has been applied on this node.
func (p *batchProposer) isIdle() bool { return len(p.batch) == 0 && p.batchesInFlight.Load() == 0 }

// appendEntry encodes an entry into the pending batch.
func (p *batchProposer) appendEntry(e replica.Entry) {
	at := len(p.batch)
	batch, frame := replica.Split(append(p.batch, make([]byte, entryHeaderBytes)...), e)
	binary.LittleEndian.PutUint32(batch[at:], uint32(len(batch)+len(frame)-at-entryHeaderBytes))
	if len(frame) < largeFrameBytes {
		batch, frame = append(batch, frame...), nil
	}
	p.batch, p.largeFrame = batch, frame
}

// flush sends the pending batch unless the pipeline is full. In that case the leader loop retries
// when an earlier batch completes.
func (p *batchProposer) flush(ctx context.Context) error {
	if len(p.batch) == 0 || p.batchesInFlight.Load() >= proposalPipelineDepth {
		return nil
	}
	return p.sendBatch(ctx)
}

func (p *batchProposer) sendBatch(ctx context.Context) error {
	p.batchesInFlight.Add(1)
	select {
	case p.futures <- p.submitBatch():
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// submitBatch hands the pending batch over to raft and starts a new batch.
func (p *batchProposer) submitBatch() raft.ApplyFuture {
	l := p.raftEntry()
	p.batchCapacity = max(len(p.batch), p.batchCapacity-p.batchCapacity/8)
	p.batch, p.largeFrame = make([]byte, 0, p.batchCapacity), nil
	p.mu.Lock()
	p.ownBatches[&l.Data[0]] = true
	p.mu.Unlock()
	return p.propose(l)
}

// raftEntry returns the pending batch as a raft entry.
func (p *batchProposer) raftEntry() raft.Log {
	if p.largeFrame != nil {
		return raft.Log{Extensions: p.batch, Data: p.largeFrame}
	}
	return raft.Log{Data: p.batch}
}

// consumeOwnBatch reports whether a committed entry shares its memory with a batch proposed in this
// term, in which case this process has already verified its frames. It forgets the batch, so it
// returns true only once.
func (p *batchProposer) consumeOwnBatch(l *raft.Log) bool {
	if len(l.Data) == 0 {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	own := p.ownBatches[&l.Data[0]]
	delete(p.ownBatches, &l.Data[0])
	return own
}

// proposeAndWait proposes an entry with the pending batch, and waits until it has been applied
// here.
func (p *batchProposer) proposeAndWait(e replica.Entry) error {
	p.appendEntry(e)
	return p.submitBatch().Error()
}

// markDone records that an in-flight batch was applied or has failed.
func (p *batchProposer) markDone() { p.batchesInFlight.Add(-1) }

// forEachBatchEntry calls do for each entry of a batch, stopping at the first error. The argument
// verified says that this process has already verified the batch's frames.
func forEachBatchEntry(l *raft.Log, verified bool, do func(replica.Logged) error) error {
	batch, frame := l.Data, []byte(nil)
	if len(l.Extensions) > 0 {
		batch, frame = l.Extensions, l.Data
	}
	for r := (wire.Reader{Rest: batch}); len(r.Rest) > 0; {
		entry, n := replica.Logged{Verified: verified}, int(r.Uint32())
		if frame != nil && n == len(r.Rest)+len(frame) {
			entry.Frame, n, frame = frame, len(r.Rest), nil
		}
		entry.Bytes = r.Take(n)
		if r.Failed {
			return fmt.Errorf("%w: truncated batch", replica.ErrEntry)
		}
		if err := do(entry); err != nil {
			return err
		}
	}
	if frame != nil {
		return fmt.Errorf("%w: a frame of %d bytes belongs to no entry", replica.ErrEntry, len(frame))
	}
	return nil
}

// awaitPipelineSpace blocks until the proposal pipeline has space.
func (p *batchProposer) awaitPipelineSpace(ctx context.Context) error {
	return p.awaitPipeline(ctx, func() bool { return p.batchesInFlight.Load() < proposalPipelineDepth })
}

// awaitPipeline applies backpressure: it sends the pending proposals, and blocks until the state of
// the proposal pipeline satisfies ready.
func (p *batchProposer) awaitPipeline(ctx context.Context, ready func() bool) error {
	for {
		if err := p.flush(ctx); err != nil || ready() {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(time.Millisecond):
		}
	}
}

// awaitProposals waits for each proposed batch to be applied, and ends the term if a batch fails.
func (p *batchProposer) awaitProposals(ctx context.Context, endTerm func(error), wakeLoop func()) {
	for {
		select {
		case f := <-p.futures:
			if err := f.Error(); err != nil {
				endTerm(err)
				return
			}
			p.markDone()
			wakeLoop()
		case <-ctx.Done():
			return
		}
	}
}
