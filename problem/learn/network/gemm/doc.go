// Package gemm makes single precision matrix multiplication fast: importing it for its side effect,
//
//	import _ "weir/problem/learn/network/gemm"
//
// registers a Sgemm with gonum's blas32 that uses AVX-512 or AVX2, whichever the processor has.
// All other routines remain gonum's. On other processors, and with the build tag purego, nothing
// is registered.
//
// # How it works
//
// C = alpha A B + beta C, A being M x K and B K x N, is cut into tiles small enough for the
// registers of the processor:
//
//	                     N                     a pass: up to 400 steps along K
//	            +-----+-----+--+
//	          K |  B  |     |  |
//	            +-----+-----+--+               tile     AVX-512 12 x 32, or 12 x 16 where 16 columns or fewer are left
//	     K      | 32  | 32  |  |                        AVX2     6 x 16
//	 +-------+  +-----+-----+--+
//	 |   A   |12| tile|     |  |  ^
//	M|-------|  +-----+-----+--+  | strip: tiles one below the other, one call of a kernel
//	 |       |  | tile|     |  |  v
//	 +-------+  +-----+-----+--+
//
// For one step along K a kernel loads a row of B, as wide as the tile, and adds to every row of the
// tile that row times an element of A: 24 multiply-adds of 16 numbers for 2 loads and 12
// broadcasts. So the kernel is bound by arithmetic, not by memory.
//
// Textbook implementations first copy (pack) A and B into the order in which the kernel reads them
// (Goto and van de Geijn 2008). At a batch of 32 packing costs more than it saves. So a matrix is
// packed only if its elements are used often enough:
//
//   - A is read one element at a time, so a row and a column stride serve A and its transpose
//     alike, in place. A block of a transpose is packed if M, N and K are 64 or more.
//   - B is read by rows. Some columns of B are packed if M is 64 or more, or if B is transposed, in
//     blocks of 8 x 8. Otherwise the rows of a wide matrix would evict each other from the cache:
//     rows a multiple of 4096 bytes apart map to the same cache set.
//   - Edges on the right are loaded and stored under a mask. At the bottom there is a kernel for
//     every number of rows, and M is cut evenly: 32 rows are tiles of 11, 11 and 10.
//
// # What callers can rely on
//
// An element of C is one chain of fused multiply-adds along K, broken only between passes, which
// depend on K alone. So it is a function of its row of A, its column of B, K, alpha, beta and its
// old value: the same bits whatever the other rows and columns are, however the operands are
// stored, and whatever runs at the same time. AVX-512 and AVX2 give the same bits; gonum does not.
// Therefore no shape falls back to gonum, although its dot products are faster for a single row or
// column times a transposed B.
//
// NaN and infinity propagate as in the naive triple loop, 0*NaN included (gonum skips zeros). As in
// BLAS, C is not read if beta = 0, and A and B are not read if alpha = 0.
//
// [StepDelta] fuses a step of gradient descent with the computation of the resulting weight delta.
//
// Sgemm starts no goroutine, allocates nothing once the pool is warm, and may be called from many
// goroutines at once.
package gemm
