//go:build !purego

package gemm

import "sync"

// packBuffers holds packed blocks of A and B.
type packBuffers struct {
	a [maxPackedRows * maxDepth]float32 // a block of rows of A, for one pass along K
	b [maxPackedCols * maxDepth]float32 // a block of columns of B, for one pass along K
}

var packBufferPool = sync.Pool{New: func() any { return new(packBuffers) }}

// pack copies rows x cols of m, from row i and column j on, into panels of width columns, one after
// another. The rows of a panel are contiguous.
func pack(to []float32, width int, m matrix, i, j, rows, cols int) {
	panel := packTransposed
	if m.colStride == 1 {
		panel = packRowMajor
	}
	for l := 0; l < cols; l += width {
		panel(to[l*rows:], width, m, i, j+l, rows, min(width, cols-l))
	}
}

// packRowMajor packs one panel of a matrix whose rows are contiguous.
func packRowMajor(to []float32, width int, m matrix, i, j, rows, cols int) {
	l := 0
	for ; l+16 <= cols; l += 16 {
		copy16(&to[l], 4*width, m.at(i, j+l), 4*m.rowStride, rows)
	}
	for q := 0; q < rows && l < cols; q++ {
		copy(to[q*width+l:][:cols-l], m.data[(i+q)*m.rowStride+j+l:])
	}
}

// packTransposed packs one panel of a matrix whose columns are contiguous.
func packTransposed(to []float32, width int, m matrix, i, j, rows, cols int) {
	if rows < 8 || cols < 8 {
		for l := range cols {
			for q := range rows {
				to[q*width+l] = *m.at(i+q, j+l)
			}
		}
		return
	}
	// Blocks of 8 x 8. If a size is not a multiple of 8, the last block overlaps the one before.
	for l := 0; l < cols; l += 8 {
		l := min(l, cols-8)
		transpose8(&to[l], 4*width, m.at(i, j+l), 4*m.colStride, rows/8)
		if rows%8 > 0 {
			q := rows - 8
			transpose8(&to[q*width+l], 4*width, m.at(i+q, j+l), 4*m.colStride, 1)
		}
	}
}

// transpose8 turns 8 rows of 8*blocks values at src into 8*blocks rows of 8 values at dst. Strides
// are in bytes.
//
//go:noescape
func transpose8(dst *float32, dstRow int, src *float32, srcRow, blocks int)

// copy16 copies rows of 16 values. Strides are in bytes.
//
//go:noescape
func copy16(dst *float32, dstRow int, src *float32, srcRow, rows int)
