package simulate

import (
	"weir/internal/semantics"
	"weir/protocol"
)

// This file lets clients follow a reset of the update memory, as a worker does before it encodes an
// update. Before ledger.RulesV4, a simulated client learns of a reset only from a refusal.

// memoryEpoch returns the feedback epoch that a client must follow, or 0 if there is none.
func (r *run[T]) memoryEpoch(client uint32) uint32 {
	if !r.codec.Mean() || !semantics.Has(r.replica.Ledger.Rules(), semantics.PromptMemoryResets) {
		return 0
	}
	return r.replica.Model.Cursor(client).Epoch
}

// clearFeedbackIfMemoryReset gives a round that is not being trained an empty feedback memory if
// the update memory was reset, and reports whether it did.
func (r *run[T]) clearFeedbackIfMemoryReset(f *flight[T]) bool {
	epoch := r.memoryEpoch(f.client)
	if uint64(epoch) <= feedbackEpoch(f.feedbackMemory) {
		return false
	}
	r.feedbackResetCount += uint64(epoch) - feedbackEpoch(f.feedbackMemory)
	f.feedbackMemory = r.codec.NewMemory(epoch)
	return true
}

// reencodeAfterReset rescues a round that ends now and began before a reset. The pool has encoded
// the update ahead of time, against the old memory, so it must compute the round again.
func (r *run[T]) reencodeAfterReset(f *flight[T]) {
	if r.memoryEpoch(f.client) == 0 {
		return
	}
	if r.pool.wait(f); f.err == nil && r.clearFeedbackIfMemoryReset(f) {
		r.pool.releaseBuffer(f)
		f.rollbackMemory = nil
		r.pool.submit(f)
	}
}

// clearPipelineFeedbackIfReset is clearFeedbackIfMemoryReset for a pipelined client that is about
// to encode an update.
func (r *run[T]) clearPipelineFeedbackIfReset(client uint32) {
	if epoch := r.memoryEpoch(client); epoch > 0 {
		p := r.pipelines[client]
		p.Learn(protocol.Note{Epoch: epoch})
		r.feedbackResetCount -= feedbackEpoch(p.Memory)
		p.Follow()
		r.feedbackResetCount += feedbackEpoch(p.Memory)
	}
}
