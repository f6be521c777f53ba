package aggregate

// Overshoot is the distance by which an update of a weight above 1 moved the model past the point that
// its client had reached. Unbiased weights can give a slow client with much data such a weight. Honest
// clients then undo the overshoot with large updates, which the norm bound must admit. The zero value
// means that there is none.
type Overshoot struct {
	Client   uint32
	Distance float64
	// FirstVersion to LastVersion are the versions that may contain the overshoot. The range ends when
	// CorrectionWeight, the total weight of the updates trained on these versions, reaches 1.
	FirstVersion, LastVersion uint64
	CorrectionWeight          float64
}

// RecordUpdate records an update that was trained on version base and has entered the given version.
// The overshoot is replaced by its client's next update, by a larger one, or by any once it is corrected.
func (o *Overshoot) RecordUpdate(client uint32, base, version uint64, weight, norm float64) {
	isCorrected := o.CorrectionWeight >= 1
	if !isCorrected {
		o.LastVersion = version
		if base >= o.FirstVersion {
			o.CorrectionWeight += weight
		}
	}
	distance := float64(max(0, weight-1) * norm)
	if client == o.Client || distance > o.Distance || isCorrected && distance > 0 {
		*o = Overshoot{Client: client, Distance: distance, FirstVersion: version, LastVersion: version}
	}
}

// Allowance returns the norm up to which an update that was trained on version base may be a correction.
func (o *Overshoot) Allowance(base uint64) float64 {
	if base < o.FirstVersion || base > o.LastVersion {
		return 0
	}
	return o.Distance
}
