package record

// Clipping says how much the aggregation function shortened the admitted updates. A factor of 1
// leaves an update as it is.
type Clipping struct {
	Ignored uint64          `json:"ignored"` // updates with factor 0, as during the warm-up; the other fields exclude them
	Updates uint64          `json:"updates"`
	Clipped uint64          `json:"clipped"`           // updates with a factor below 1
	Factor  float64         `json:"factor"`            // mean factor; 0 without updates
	Clients []ClippedClient `json:"clients,omitempty"` // up to 1000 clients, the most clipped first
}

// ClippedClient is one client's part of Clipping.
type ClippedClient struct {
	Client           int      `json:"client"`
	Updates          uint64   `json:"updates"`
	Clipped          uint64   `json:"clipped"`
	Factor           float64  `json:"factor"`
	StatisticsFactor *float64 `json:"statistics_factor,omitempty"` // mean factor of the statistics; nil if the model has none
}

// LowerFactor returns the lower of the client's two mean factors.
func (c ClippedClient) LowerFactor() float64 {
	if c.StatisticsFactor == nil {
		return c.Factor
	}
	return min(c.Factor, *c.StatisticsFactor)
}
