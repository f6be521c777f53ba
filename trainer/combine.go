package trainer

import (
	"context"
	"os"
	"slices"

	"weir/problem"
	"weir/vec"
)

// updateBatch is the part of a combine request that describes the buffered updates, with one list
// for each of their properties.
type updateBatch struct {
	At        int           `json:"at"`  // byte offset of the first update in shared memory; the others follow without gaps
	Dim       int           `json:"dim"` // numbers in each update
	Client    []int         `json:"client"`
	Samples   []int         `json:"samples"`
	Staleness []int         `json:"staleness"`
	Weight    []float64     `json:"weight"`
	Report    []roundReport `json:"report"`
	Discount  string        `json:"discount"` // see problem.Window

	deltas               [][]byte
	trainedDim, totalDim int // numbers in an update without and with the statistics
	bytesPerNumber       int // 4 or 8
}

// roundReport is a problem.Report with the field names of the protocol's done message.
type roundReport struct {
	Loss    float64 `json:"loss"` // null if the loss was not measured
	RMS     float64 `json:"rms"`
	Samples int     `json:"samples"`
	Steps   int     `json:"steps"`
	ESS     float64 `json:"ess"`

	Metrics map[string]float64 `json:"metrics,omitempty"`
}

// Combine implements problem.Combiner.
func (p *Pool[T]) Combine(w problem.Window[T]) (next []T, state []byte, err error) {
	m := &updateBatch{trainedDim: len(w.X), totalDim: len(w.X) + len(w.Statistics), bytesPerNumber: vec.Size[T](), Discount: w.Discount}
	for _, u := range w.Updates {
		m.Client, m.Samples = append(m.Client, u.Client), append(m.Samples, u.Samples)
		m.Staleness, m.Weight = append(m.Staleness, u.Staleness), append(m.Weight, u.Weight)
		r := roundReport{u.Report.TrainLoss(), u.Report.RMS, u.Report.Samples, u.Report.Steps, u.Report.ESS, map[string]float64{}}
		for _, own := range u.Report.Metrics {
			r.Metrics[own.Name] = own.Value
		}
		m.Report = append(m.Report, r)
		m.deltas = append(m.deltas, vec.Bytes(u.Change[:m.totalDim]))
	}
	r := request{Op: "combine", Version: w.Version, Updates: m}
	putModel := func(slot, _ []byte) {
		x := asVector[T](slot) // the slot excludes the statistics if the program does not handle them
		copy(x[copy(x, w.X):], w.Statistics)
	}
	err = p.callWithRetry(context.Background(), r, w.State, putModel, func(slot []byte, a *response) error {
		next, state = slices.Clone(asVector[T](slot)[:m.Dim]), a.state
		return p.checkFinite(next, "returned a value that is not a number")
	})
	return next, state, err
}

// writeUpdates copies a batch of updates into shared memory, after the slots.
func (s *session) writeUpdates(w *updateBatch) (err error) {
	if w.Dim = w.trainedDim; s.wantsStatistics {
		w.Dim = w.totalDim
	}
	if w.At, err = s.reserveAfterSlots(len(w.deltas)*w.Dim*w.bytesPerNumber, "aggregate updates"); err != nil {
		return err
	}
	to := s.updateMemory
	for _, change := range w.deltas {
		to = to[copy(to, change[:w.Dim*w.bytesPerNumber]):]
	}
	return nil
}

// reserveAfterSlots gives updateMemory at least the given size, and returns its offset in shared memory.
func (s *session) reserveAfterSlots(bytes int, purpose string) (at int, err error) {
	if s.streamsVectors {
		return 0, newProtocolError(`cannot %s without shared memory: its hello must have "vectors": "shared"`, purpose)
	}
	page := os.Getpagesize()
	at = (len(s.slotMemory) + page - 1) / page * page
	if bytes > len(s.updateMemory) {
		if err := s.memory.growRegion(&s.updateMemory, at, bytes); err != nil {
			return 0, &Error{What: "could not be given shared memory: " + err.Error()}
		}
	}
	return at, nil
}

// writeInputs copies a request's updates or clients into shared memory, if it has any.
func (s *session) writeInputs(r *request) error {
	switch {
	case r.Updates != nil:
		return s.writeUpdates(r.Updates)
	case r.Table != nil:
		return s.writeTable(r.Table)
	}
	return nil
}
