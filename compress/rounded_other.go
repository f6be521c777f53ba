//go:build !amd64 || purego

package compress

import "weir/vec"

// These stubs stand in for the kernels of rounded_amd64.go. Their callers do all the work in Go.

func roundLeadingBlocks[T vec.Float]([]T) int          { return 0 }
func encodeLeadingBlocks[T vec.Float]([]byte, []T) int { return 0 }
