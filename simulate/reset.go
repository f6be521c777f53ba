package simulate

import "weir/protocol"

// reencodeAfterReset rescues a round that ends now and began before a reset. The pool has encoded
// the update ahead of time, against the old memory, so it must compute the round again.
func (r *run[T]) reencodeAfterReset(f *flight[T]) {
	if r.clients.memoryEpoch(f.client) == 0 {
		return
	}
	if r.pool.wait(f); f.err == nil && r.clients.clearFeedbackIfMemoryReset(f) {
		r.pool.releaseBuffer(f)
		f.rollbackMemory = nil
		r.pool.submit(f)
	}
}

// clearPipelineFeedbackIfReset is clearFeedbackIfMemoryReset for a pipelined client that is about
// to encode an update.
func (r *run[T]) clearPipelineFeedbackIfReset(client uint32) {
	if epoch := r.clients.memoryEpoch(client); epoch > 0 {
		p := r.pipelines[client]
		p.Learn(protocol.Note{Epoch: epoch})
		r.clients.feedbackResetCount -= feedbackEpoch(p.Memory)
		p.Follow()
		r.clients.feedbackResetCount += feedbackEpoch(p.Memory)
	}
}
