//go:build !purego

package gemm

import (
	"golang.org/x/sys/cpu"
	"gonum.org/v1/gonum/blas"
	"gonum.org/v1/gonum/blas/blas32"
	"gonum.org/v1/gonum/blas/gonum"
)

func init() {
	if k := detectInstructionSet(); k != noSIMD {
		blas32.Use(simdBLAS{instructionSet: k})
	}
}

func detectInstructionSet() instructionSet {
	switch {
	case cpu.X86.HasAVX512F && cpu.X86.HasAVX2:
		return avx512
	case cpu.X86.HasAVX2 && cpu.X86.HasFMA:
		return avx2
	}
	return noSIMD
}

// simdBLAS is gonum's BLAS implementation with Sgemm replaced by the SIMD kernels.
type simdBLAS struct {
	gonum.Implementation
	instructionSet instructionSet
}

// Sgemm computes C = alpha op(A) op(B) + beta C for row-major op(A) (m x k), op(B) (k x n) and
// C (m x n). Like gonum, it panics if the dimensions do not match. It does not read C if beta = 0,
// nor A and B if alpha = 0.
func (i simdBLAS) Sgemm(tA, tB blas.Transpose, m, n, k int, alpha float32, a []float32, lda int, b []float32, ldb int, beta float32,
	c []float32, ldc int,
) {
	if !isValidLayout(tA, m, k, len(a), lda) || !isValidLayout(tB, k, n, len(b), ldb) || !isValidLayout(blas.NoTrans, m, n, len(c), ldc) {
		// Invalid or empty arguments: gonum panics, or handles the trivial case.
		i.Implementation.Sgemm(tA, tB, m, n, k, alpha, a, lda, b, ldb, beta, c, ldc)
		return
	}
	if alpha == 0 {
		i.Implementation.Sgemm(tA, tB, m, n, 0, 0, a, lda, b, ldb, beta, c, ldc)
		return
	}
	into := newMatrixView(blas.NoTrans, c, ldc)
	i.instructionSet.multiply(m, n, k, newMatrixView(tA, a, lda), newMatrixView(tB, b, ldb),
		output{alpha: alpha, beta: beta, x: into, c: into})
}

// StepDelta computes C = X - (alpha AᵀB + beta X), the delta of a gradient descent step on X. The
// result is bit-identical to a copy, Sgemm and a subtraction. It returns false and does nothing
// if the processor has no kernel or A has too many rows. X and C must have the same stride.
func StepDelta(alpha float32, a, b blas32.General, beta float32, x, c blas32.General) bool {
	if detectInstructionSet() == noSIMD || a.Rows > maxDepth {
		return false
	}
	if a.Rows != b.Rows || x.Stride != c.Stride || !isValidMatrix(a) || !isValidMatrix(b) || !isValidMatrix(x) || !isValidMatrix(c) ||
		x.Rows != a.Cols || c.Rows != a.Cols || x.Cols != b.Cols || c.Cols != b.Cols {
		panic("gemm: matrix dimensions or strides do not match")
	}
	left, right := newMatrixView(blas.Trans, a.Data, a.Stride), newMatrixView(blas.NoTrans, b.Data, b.Stride)
	avx2.multiply(c.Rows, c.Cols, a.Rows, left, right, output{
		alpha: alpha, beta: beta, isDelta: true,
		x: newMatrixView(blas.NoTrans, x.Data, x.Stride), c: newMatrixView(blas.NoTrans, c.Data, c.Stride),
	})
	return true
}

func isValidMatrix(m blas32.General) bool {
	return isValidLayout(blas.NoTrans, m.Rows, m.Cols, len(m.Data), m.Stride)
}

// isValidLayout reports whether a slice of the given length holds the matrix X with leading
// dimension ld, where op(X) is rows x cols and not empty. The kernels do no bounds checks, so this
// check must be correct for any int, without overflow.
func isValidLayout(t blas.Transpose, rows, cols, length, ld int) bool {
	switch t {
	case blas.NoTrans:
	case blas.Trans, blas.ConjTrans:
		rows, cols = cols, rows
	default:
		return false
	}
	return rows > 0 && cols > 0 && cols <= ld && cols <= length && rows-1 <= (length-cols)/ld
}

// matrix is a strided matrix view. Element (i, j) is data[i*rowStride+j*colStride].
type matrix struct {
	data                 []float32
	rowStride, colStride int
}

func newMatrixView(t blas.Transpose, data []float32, ld int) matrix {
	if t == blas.NoTrans {
		return matrix{data, ld, 1}
	}
	return matrix{data, 1, ld}
}

func (m matrix) at(i, j int) *float32 { return &m.data[i*m.rowStride+j*m.colStride] }

// submatrix returns the view that starts at row i and column j.
func (m matrix) submatrix(i, j int) matrix {
	return matrix{m.data[i*m.rowStride+j*m.colStride:], m.rowStride, m.colStride}
}
