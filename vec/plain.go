package vec

// These plain Go kernels are the reference: the assembly must match their results bit for bit.

func axpy[T Float](y []T, a T, x []T) {
	for i, v := range x {
		y[i] += T(a * v)
	}
}

func sub[T Float](out, x, y []T) {
	for i := range out {
		out[i] = x[i] - y[i]
	}
}

func subFinite[T Float](out, x, y []T) bool {
	sub(out, x, y)
	return allFinite(out)
}

func scale[T Float](x []T, a T) {
	for i := range x {
		x[i] *= a
	}
}

func sgdStep[T Float](out, x []T, lr T, acc []T) {
	for i := range out {
		out[i] = x[i] - T(lr*acc[i])
		acc[i] = 0
	}
}

// allFinite relies on v-v being 0 for a finite v, and NaN otherwise.
func allFinite[T Float](x []T) bool {
	for _, v := range x {
		if v-v != 0 {
			return false
		}
	}
	return true
}

func countZeros[T Float](x []T) (n int) {
	for _, v := range x {
		if v == 0 {
			n++
		}
	}
	return n
}

// dotInto adds x[i]*y[i] to lane i mod 16. Earlier calls must have added a multiple of 16 products.
func dotInto[T Float](lane *[16]float64, x, y []T) {
	for ; len(x) >= 16; x, y = x[16:], y[16:] {
		y := y[:16]
		for j, v := range x[:16] {
			lane[j] += float64(float64(v) * float64(y[j]))
		}
	}
	for j, v := range x {
		lane[j] += float64(float64(v) * float64(y[j]))
	}
}

func sumLanes(lane *[16]float64) float64 {
	for half := 8; half > 0; half /= 2 {
		for j := range half {
			lane[j] += lane[j+half]
		}
	}
	return lane[0]
}

func axpyBytes[T Float](y []T, a T, b []byte) {
	for i := range y {
		y[i] += T(a * Load[T](b, i))
	}
}

func norm2Bytes[T Float](b []byte) float64 { return norm2BytesFrom[T](new([16]float64), b) }

// norm2BytesFrom adds the squares of the values in b to the partial sums in lane, and totals them.
func norm2BytesFrom[T Float](lane *[16]float64, b []byte) float64 {
	for i := range len(b) / Size[T]() {
		v := float64(Load[T](b, i))
		lane[i%16] += float64(v * v)
	}
	return sumLanes(lane)
}

func allFiniteBytes[T Float](b []byte) bool {
	for i := range len(b) / Size[T]() {
		if v := Load[T](b, i); v-v != 0 {
			return false
		}
	}
	return true
}
