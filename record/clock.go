package record

import (
	"time"

	"weir/protocol"
)

// Clock maps run time to the wall clock of a worker's or node's machine. Between From and Until,
// that clock showed Start plus the run time.
type Clock struct {
	Name    string    `json:"name"`              // name of the worker or node
	Process string    `json:"process,omitempty"` // the worker's process and host
	From    float64   `json:"from"`              // seconds since the run began
	Until   float64   `json:"until"`             // seconds since the run began
	Start   time.Time `json:"start"`             // UTC
	Within  float64   `json:"within"`            // maximum error of Start, in seconds
}

// NewClock returns a Clock that starts midway between c's bounds, rounded to one uncertain digit.
func NewClock(c protocol.Clock) Clock {
	half := (c.High - c.Low + 1) / 2
	resolution := int64(time.Microsecond)
	for resolution <= half/10 {
		resolution *= 10
	}
	start := time.Unix(0, c.Low+half).UTC().Round(time.Duration(resolution))
	maxError := max(start.UnixNano()-c.Low, c.High-start.UnixNano())
	return Clock{
		Name: c.Name, Process: protocol.Place(c.Process), From: truncatedSeconds(c.From), Until: truncatedSeconds(c.Until),
		Start: start, Within: float64((maxError+resolution-1)/resolution*resolution) / 1e9,
	}
}

// truncatedSeconds converts nanoseconds to seconds, truncated to whole milliseconds.
func truncatedSeconds(nanos int64) float64 { return float64(nanos/1e6) / 1e3 }
