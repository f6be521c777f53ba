package record

import "slices"

// History holds the versions of a run, downsampled evenly to bound their number.
type History struct{ all, evaluated Thinned[VersionRow] }

// maxLiveChartPoints is the number of versions, and of evaluations, that a live page draws: about
// one per pixel of a chart's width.
const maxLiveChartPoints = 500

// NewHistory returns an empty history, sized for a live page.
func NewHistory() *History { return newHistory(maxLiveChartPoints) }

func newHistory(maxRows int) *History {
	return &History{all: Thinned[VersionRow]{Max: maxRows}, evaluated: Thinned[VersionRow]{Max: maxRows}}
}

// ReadHistory rebuilds the history from the run folder dir.
func ReadHistory(dir string) (*History, error) {
	h := NewHistory()
	return h, forEachVersionRow(dir, h.Add)
}

// Add appends the next version.
func (h *History) Add(v VersionRow) {
	h.all.Add(v)
	if v.Metrics != nil {
		h.evaluated.Add(v)
	}
}

// Rows returns the retained versions and the retained evaluated versions, oldest first.
func (h *History) Rows() (versions, evaluated []VersionRow) { return h.all.Rows(), h.evaluated.Rows() }

// Clone returns an independent copy.
func (h *History) Clone() *History {
	c := *h
	c.all.samples, c.evaluated.samples = slices.Clone(h.all.samples), slices.Clone(h.evaluated.samples)
	return &c
}

// Thinned downsamples a stream: it keeps at most Max evenly spaced values, always with the last.
type Thinned[T any] struct {
	Max        int
	samples    []T
	last       T
	addedCount int
	stride     int // every stride-th value is kept
}

// Add appends the next value. When the buffer is full, it drops every second value.
func (t *Thinned[T]) Add(v T) {
	t.stride = max(t.stride, 1)
	if t.addedCount%t.stride == 0 {
		if len(t.samples) == t.Max-1 { // one slot is reserved for the last value
			half := t.samples[:0]
			for i := 0; i < len(t.samples); i += 2 {
				half = append(half, t.samples[i])
			}
			t.samples = half
			t.stride *= 2
		}
		if t.addedCount%t.stride == 0 {
			t.samples = append(t.samples, v)
		}
	}
	t.addedCount++
	t.last = v
}

// Rows returns the retained values, oldest first.
func (t *Thinned[T]) Rows() []T {
	if t.addedCount > 0 && (t.addedCount-1)%t.stride != 0 {
		return append(t.samples, t.last)
	}
	return t.samples
}
