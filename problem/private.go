package problem

// PrivateSGD tells a trainer how to take a round's steps with record-level privacy. The host derives
// it from the config's privacy section; it never comes from problem.args, which no site reviews.
type PrivateSGD struct {
	NoiseMultiplier float64 `json:"noise_multiplier"` // a step's noise has the standard deviation NoiseMultiplier·Clip
	Clip            float64 `json:"clip"`             // the bound on the norm of one item's gradient
	Rate            float64 `json:"rate"`             // the probability with which an item is in a step's batch
	Steps           int     `json:"steps"`            // noisy steps in a round
	Delta           float64 `json:"-"`                // the run's δ, which must be below 1/items
}
