package privacy

import (
	"math"

	"weir/portable"
)

// This file converts between (epsilon, delta) and mu, the sensitivity of a Gaussian mechanism in
// standard deviations of its noise. The conversion is tight (Balle and Wang, arXiv 1805.06530,
// theorem 8). Its arithmetic is portable, so that a simulation has the same noise on every build.

// GaussianMu returns the largest mu at which a Gaussian mechanism is (epsilon, delta)-differentially
// private.
func GaussianMu(epsilon, delta float64) float64 {
	return narrowToBoundary(0, 100, func(mu float64) bool { return gaussianDelta(epsilon, mu) <= delta })
}

// GaussianEpsilon returns the smallest epsilon at which a Gaussian mechanism with the given mu is
// (epsilon, delta)-differentially private.
func GaussianEpsilon(mu, delta float64) float64 {
	upperBound := float64(mu * (float64(mu/2) + 40)) // no float64 is as small as Phi(-40)
	return narrowToBoundary(upperBound, 0, func(epsilon float64) bool { return gaussianDelta(epsilon, mu) <= delta })
}

// narrowToBoundary bisects between safe and unsafe, and returns the value nearest to unsafe for
// which isSafe holds.
func narrowToBoundary(safe, unsafe float64, isSafe func(float64) bool) float64 {
	for range 100 {
		if middle := float64((safe + unsafe) / 2); isSafe(middle) {
			safe = middle
		} else {
			unsafe = middle
		}
	}
	return safe
}

// gaussianDelta returns Phi(a) - e^epsilon Phi(a - mu), with a = mu/2 - epsilon/mu. The densities
// satisfy e^epsilon phi(a - mu) = phi(a), so e^epsilon, which may overflow, is not needed.
func gaussianDelta(epsilon, mu float64) float64 {
	a := float64(mu/2) - epsilon/mu
	if a > 0 {
		return 1 - float64(normalDensity(a)*(millsRatio(a)+millsRatio(mu-a)))
	}
	return float64(normalDensity(a) * (millsRatio(-a) - millsRatio(mu-a)))
}

func normalDensity(x float64) float64 {
	return portable.Exp(float64(-x*x/2)) / (math.Sqrt2 * math.SqrtPi)
}

// millsRatio returns Phi(-x) / phi(x) for x >= 0: by a power series near 0, and otherwise by
// Laplace's continued fraction (Abramowitz and Stegun, 26.2.11 and 26.2.14).
func millsRatio(x float64) float64 {
	if x < 2 {
		sum, term := 0.0, x
		for n := 3.0; n < 80; n += 2 {
			sum += term
			term = term * x * x / n
		}
		return 0.5/normalDensity(x) - sum
	}
	denominator := x
	for n := 200.0; n > 0; n-- {
		denominator = x + n/denominator
	}
	return 1 / denominator
}
