package aggregate

// DiscountNoise returns the part of an update's norm that the noise of DP-SGD does not explain. That
// noise is inversely proportional to the client's number of samples, so the norm of a client with a
// fraction of the mean number is multiplied by that fraction. If the noise is small beside the
// gradients, norms do not differ, so the result is never below the median norm, which it would
// otherwise lower.
func (n *Norms) DiscountNoise(norm, samples, meanSamples float64) float64 {
	usualNorm := n.newestNorms.median().decode()
	if usualNorm == 0 || samples >= meanSamples {
		return norm
	}
	return max(min(norm, usualNorm), norm*(samples/meanSamples))
}
