package client

import "weir/aggregate"

// IsPaced reports whether a run's pipelined clients wait for the version that has their update
// before the last. Otherwise a fast client starts from an older one while that version downloads.
//
// Synchronous policies need the wait, since their outer optimisers are stable for a delay of one
// round and not of two. With clients.durations every policy waits, so that a round's base does not
// depend on a cluster's network.
func IsPaced(policy aggregate.Policy, pipeline int, hasFixedDurations bool) bool {
	_, isSynchronous := policy.(aggregate.InRounds)
	return pipeline > 0 && (isSynchronous || hasFixedDurations)
}

// MinBase returns the oldest version from which the client's round seq may start.
func (c *Client[T]) MinBase(seq uint64) uint64 {
	switch {
	case c.Paced && seq <= c.Seq: // the round was assigned while the client waited for the base before
		return max(c.Base, 1) - 1
	case c.Paced || seq == c.Seq:
		return c.Base
	}
	return 0
}
