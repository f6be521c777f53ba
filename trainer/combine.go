package trainer

import (
	"context"
	"os"
	"slices"

	"weir/problem"
	"weir/vec"
)

// window is the part of the message combine that describes the updates, a column for each of their
// properties.
type window struct {
	At        int       `json:"at"`  // offset of the first update; the others follow without a gap
	Dim       int       `json:"dim"` // numbers in each update
	Client    []int     `json:"client"`
	Samples   []int     `json:"samples"`
	Staleness []int     `json:"staleness"`
	Weight    []float64 `json:"weight"`
	Report    []report  `json:"report"`

	changes          [][]byte
	trained, withAll int // numbers in an update without and with the statistics
	width            int // bytes of a number
}

// report is a problem.Report with the names of the message done.
type report struct {
	Loss    float64 `json:"loss"` // null if nobody measured it
	RMS     float64 `json:"rms"`
	Samples int     `json:"samples"`
	Steps   int     `json:"steps"`
	ESS     float64 `json:"ess"`

	Metrics map[string]float64 `json:"metrics,omitempty"`
}

// Combine implements problem.Combiner.
func (p *Pool[T]) Combine(w problem.Window[T]) (next []T, state []byte, err error) {
	m := &window{trained: len(w.X), withAll: len(w.X) + len(w.Statistics), width: vec.Size[T]()}
	for _, u := range w.Updates {
		m.Client, m.Samples = append(m.Client, u.Client), append(m.Samples, u.Samples)
		m.Staleness, m.Weight = append(m.Staleness, u.Staleness), append(m.Weight, u.Weight)
		r := report{u.Report.TrainLoss(), u.Report.RMS, u.Report.Samples, u.Report.Steps, u.Report.ESS, map[string]float64{}}
		for _, own := range u.Report.Metrics {
			r.Metrics[own.Name] = own.Value
		}
		m.Report = append(m.Report, r)
		m.changes = append(m.changes, vec.Bytes(u.Change[:m.withAll]))
	}
	r := request{Op: "combine", Version: w.Version, Updates: m}
	putModel := func(slot []byte) {
		x := view[T](slot) // it ends before the statistics if the program does not know of them
		copy(x[copy(x, w.X):], w.Statistics)
	}
	err = p.ask(context.Background(), r, w.State, putModel, func(slot []byte, a *answer) error {
		next, state = slices.Clone(view[T](slot)[:m.Dim]), a.state
		return p.finite(next, "returned a value that is not a number")
	})
	return next, state, err
}

// lay puts a window's updates into shared memory, behind the slots.
func (s *session) lay(w *window) error {
	if s.streams {
		return broken("combines updates without shared memory: its hello must say so")
	}
	page := os.Getpagesize()
	w.At = (len(s.mapped) + page - 1) / page * page
	if w.Dim = w.trained; s.statistics {
		w.Dim = w.withAll
	}
	size := len(w.changes) * w.Dim * w.width
	if size > len(s.updates) {
		if err := s.memory.extend(&s.updates, w.At, size); err != nil {
			return &Error{What: "gets no memory: " + err.Error()}
		}
	}
	to := s.updates
	for _, change := range w.changes {
		to = to[copy(to, change[:w.Dim*w.width]):]
	}
	return nil
}
