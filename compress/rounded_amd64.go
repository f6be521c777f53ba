//go:build !purego

package compress

import "weir/vec"

//go:noescape
func roundBlocksAVX2(x *float32, blocks int) int

//go:noescape
func encodeBlocksAVX2(x *float32, blocks int, payload *byte) int

// maxKernelBlocks keeps a call short, because a goroutine cannot be preempted in assembly.
const maxKernelBlocks = 4096

// roundLeadingBlocks rounds whole blocks at the start of x to int8, and returns their number. It
// stops at a block with huge values.
func roundLeadingBlocks[T vec.Float](x []T) int {
	x32, n := simdPrefix(x)
	if n < roundedBlockSize {
		return 0
	}
	return roundBlocksAVX2(&x32[0], min(n/roundedBlockSize, maxKernelBlocks))
}

// encodeLeadingBlocks is like roundLeadingBlocks, but writes the blocks to payload, which must have
// room for all of x.
func encodeLeadingBlocks[T vec.Float](payload []byte, x []T) int {
	x32, n := simdPrefix(x)
	if n < roundedBlockSize {
		return 0
	}
	return encodeBlocksAVX2(&x32[0], min(n/roundedBlockSize, maxKernelBlocks), &payload[0])
}
