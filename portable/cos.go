package portable

import "math"

// CosPi returns cos(pi x) for x in [0, 1], by the Taylor series about 1/2. It is accurate to 1e-15.
func CosPi(x float64) float64 {
	y := float64(math.Pi * (0.5 - x)) // cos(pi x) = sin(y), |y| <= pi/2
	square := float64(y * y)
	sum := 1.0
	for n := 22.0; n >= 2; n -= 2 {
		sum = 1 - float64(float64(square*sum)/float64(n*(n+1)))
	}
	return float64(y * sum)
}
