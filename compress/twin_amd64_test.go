//go:build !purego

package compress

import (
	"testing"

	"weir/internal/suite"
)

// The AVX2 kernels and the plain twins, on a machine that has AVX-512.
func TestKernelsWithoutAVX512_Long(t *testing.T) {
	suite.Long(t)
	defer func(had bool) { useAVX512 = had }(useAVX512)
	useAVX512 = false
	TestKernelsEqualTheirTwins(t)
	TestDigests(t)
}

func TestDigestsWithoutAVX2_Long(t *testing.T) {
	suite.Long(t)
	defer func(had bool) { useAVX2 = had }(useAVX2)
	useAVX2 = false
	TestDigests(t)
}
