//go:build !amd64 || purego

package gemm

import "gonum.org/v1/gonum/blas/blas32"

// StepDelta returns false: there is no kernel for this processor.
func StepDelta(float32, blas32.General, blas32.General, float32, blas32.General, blas32.General) bool {
	return false
}
