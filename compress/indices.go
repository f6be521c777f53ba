//go:build !amd64 || purego

package compress

// These stubs stand in for the kernels of indices_amd64.go. Their callers do all the work in Go.

func findOnes([]uint32, []byte, int) int                    { return 0 }
func readLowGroups(_ []uint32, r *riceReader) (int, uint32) { return 0, r.lowBitsSum }
func sumLowGroups([]byte, uint, int) (int, uint64)          { return 0, 0 }
func putLowGroups([]byte, []uint32, uint) int               { return 0 }
func findSparseOnes([]uint32, []byte) (int, int)            { return 0, 0 }
