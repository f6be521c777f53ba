//go:build !purego

package gemm

// instructionSet selects the SIMD kernels to use.
type instructionSet uint8

const (
	noSIMD instructionSet = iota
	avx2
	avx512
)

func (k instructionSet) String() string { return [...]string{"none", "AVX2", "AVX-512"}[k] }

// tileSize returns the size of the largest block of C that the kernels hold in registers.
func (k instructionSet) tileSize() (rows, cols int) {
	if k == avx512 {
		return 12, 32
	}
	return 6, 16
}

const (
	// maxDepth is the largest length of a pass along K. It keeps the part of B that a strip reads
	// repeatedly in a cache near the core.
	maxDepth = 400
	// maxStripRows is the largest number of rows of a strip. It bounds the time in a kernel, where
	// the garbage collector cannot stop a goroutine, to about a tenth of a millisecond.
	maxStripRows = 384
	// maxPackedRows is the maximum number of rows of A that are packed at a time, so that they stay
	// in the L2 cache.
	maxPackedRows = 256
	// maxPackedCols is the number of columns of B that are packed at a time, so that each row spans
	// a few cache lines.
	maxPackedCols = 64
	// minElementReuseForPacking is how often an element must be used for packing to be worth its
	// cost.
	minElementReuseForPacking = 64
)

// strip holds the arguments of one kernel call: C = alpha A B + beta C for a vertical run of tiles.
// Strides are in bytes. The assembly files refer to these fields by name.
type strip struct {
	a           *float32 // (tiles*rows) x depth
	aRow, aCol  int
	b           *float32 // depth x cols, rows contiguous
	bRow        int
	c           *float32 // (tiles*rows) x cols, rows contiguous
	cRow        int
	tiles       int
	rows        int // rows per tile
	cols        int
	depth       int
	alpha, beta float32
	// The AVX-512 kernels ignore the following fields. X is C unless change is set.
	x      *float32 // the matrix that beta multiplies, with the layout of C
	change bool     // C = X - (alpha A B + beta X)
}

// output describes where the product AB goes: C = alpha A B + beta X or, if isDelta is set,
// C = X - (alpha A B + beta X).
type output struct {
	alpha, beta float32
	x, c        matrix // both have the same layout
	isDelta     bool
}

// submatrix returns the output restricted to the views that start at row i and column j.
func (r output) submatrix(i, j int) output {
	r.x, r.c = r.x.submatrix(i, j), r.c.submatrix(i, j)
	return r
}

// multiply multiplies A (m x depth) by B (depth x n); neither may be empty. If r.isDelta is set,
// depth must not exceed maxDepth.
func (k instructionSet) multiply(m, n, depth int, a, b matrix, r output) {
	packA, packB := min(m, n, depth) >= minElementReuseForPacking && a.colStride != 1, b.colStride != 1 || m >= minElementReuseForPacking
	var buf *packBuffers
	if packA || packB {
		buf = packBufferPool.Get().(*packBuffers)
		defer packBufferPool.Put(buf)
	}
	pass, block, group := largestEvenSplitSize(depth, maxDepth), m, n
	if packA {
		block = largestEvenSplitSize(m, maxPackedRows)
	}
	if packB {
		group = maxPackedCols
	}
	for p := 0; p < depth; p += pass {
		steps := min(pass, depth-p)
		for i := 0; i < m; i += block {
			rows, left := min(block, m-i), a.submatrix(i, p)
			if packA {
				pack(buf.a[:], steps, a, i, p, rows, steps)
				left = matrix{buf.a[:], steps, 1}
			}
			for j := 0; j < n; j += group {
				cols, right := min(group, n-j), b.submatrix(p, j)
				if packB {
					_, width := k.tileSize()
					pack(buf.b[:], width, b, p, j, steps, cols)
					right = matrix{buf.b[:], width, 1}
				}
				k.multiplyBlock(rows, cols, steps, left, right, packB, r.submatrix(i, j))
			}
		}
		r.beta = 1 // later passes accumulate into C
	}
}

// multiplyBlock multiplies one block of A by one block of B, strip by strip. If B is packed, it
// consists of panels as wide as a tile.
func (k instructionSet) multiplyBlock(m, n, depth int, a, b matrix, packed bool, r output) {
	s := strip{
		aRow: 4 * a.rowStride, aCol: 4 * a.colStride, bRow: 4 * b.rowStride, cRow: 4 * r.c.rowStride,
		depth: depth, alpha: r.alpha, beta: r.beta, change: r.isDelta,
	}
	_, width := k.tileSize()
	for j := 0; j < n; j += width {
		s.cols = min(width, n-j)
		if packed {
			s.b = &b.data[j*depth]
		} else {
			s.b = &b.data[j]
		}
		for i := 0; i < m; i += s.tiles * s.rows {
			s.tiles, s.rows = k.nextStripSize(m - i)
			s.a, s.x, s.c = a.at(i, 0), r.x.at(i, j), r.c.at(i, j)
			k.runKernel(&s)
		}
	}
}

// nextStripSize returns the size of the next strip when m rows are left. Tiles differ by at most
// one row, the taller first: 32 rows become 11, 11 and 10. A short tile would stall on FMA latency.
func (k instructionSet) nextStripSize(m int) (tiles, rows int) {
	m = min(m, maxStripRows)
	maxTileRows, _ := k.tileSize()
	tiles = (m + maxTileRows - 1) / maxTileRows
	if taller := m % tiles; taller > 0 {
		return taller, m/tiles + 1
	}
	return tiles, m / tiles
}

// largestEvenSplitSize returns the largest part's size when n is split evenly into parts of at most
// limit.
func largestEvenSplitSize(n, limit int) int {
	parts := (n + limit - 1) / limit
	return (n + parts - 1) / parts
}

func (k instructionSet) runKernel(s *strip) {
	switch {
	case k == avx2:
		tilesAVX2(s)
	case s.cols > 16:
		wideAVX512(s)
	default:
		narrowAVX512(s)
	}
}

// The kernels require at least one tile, rows and cols between 1 and the tile size, and depth >= 1.
// They access only the elements that the strip describes.

//go:noescape
func tilesAVX2(s *strip)

//go:noescape
func wideAVX512(s *strip)

// narrowAVX512 takes up to 16 columns.
//
//go:noescape
func narrowAVX512(s *strip)
