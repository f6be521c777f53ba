//go:build !purego

package vec

//go:noescape
func changeNEON(out, x, y *float32, n int) bool

// simdLen returns how many of n values the SIMD kernels process, in groups of 16. The plain Go
// kernels process the rest.
func simdLen(n int) int { return n &^ 15 }

func sub32(out, x, y []float32) { subFinite32(out, x, y) }

func subFinite32(out, x, y []float32) bool {
	n := simdLen(len(out))
	head := n == 0 || changeNEON(&out[0], &x[0], &y[0], n)
	return subFinite(out[n:], x[n:], y[n:]) && head
}

func scale32(x []float32, a float32) { scale(x, a) }
