//go:build !amd64 || purego

package compress

import "weir/vec"

// These stubs stand in for the kernels of twobit_amd64.go. Their callers do all the work in Go.

func gatherGroups[T vec.Float]([]uint32, []T, []byte, []T, int) (int, int) { return 0, 0 }
func readTwoBitGroups[T vec.Float]([]T, []byte, *[16]T) int                { return 0 }
func sumCodesExactly[T vec.Float]([]T, T, T) (float64, float64, bool)      { return 0, 0, false }
