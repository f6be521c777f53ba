package phase

// Change is the beginning of a phase.
type Change struct {
	Time float64 `json:"time"` // in seconds, by any one clock
	Name Name    `json:"phase"`
	// Waited is the part of the previous phase in which the script had no request, in seconds.
	Waited float64 `json:"waited,omitzero"`
	Reason string  `json:"reason,omitempty"` // of a crash
}

// Span is one phase of a script.
type Span struct {
	Name Name    `json:"phase"`
	From float64 `json:"from"`
	To   float64 `json:"to"`
}

// Crash is an end of a script's process that weir has not asked for.
type Crash struct {
	Time   float64 `json:"time"`
	Reason string  `json:"reason"`
}

// The limits of a History. Its totals cover all changes.
const (
	maxSpans   = 1000
	maxCrashes = 20
)

// History is what a client's script has done during a run.
type History struct {
	Client int `json:"client"`
	// From and To are the times of the first and the last change.
	From float64 `json:"from"`
	To   float64 `json:"to"`
	// Seconds adds up to To - From. Its Training leaves out Waiting.
	Seconds    map[Name]float64 `json:"seconds"`
	Spans      []Span           `json:"spans"`             // the first ones
	Crashes    []Crash          `json:"crashes,omitempty"` // the first ones
	CrashCount int              `json:"crash_count,omitzero"`

	last Name
}

// Add ends the history's last phase. A clock that was set back counts as one that stood still.
func (h *History) Add(c Change) {
	if h.last == "" {
		h.From, h.To, h.Seconds = c.Time, c.Time, map[Name]float64{}
	}
	now := max(h.To, c.Time)
	if seconds := now - h.To; seconds > 0 {
		waited := 0.0
		if h.last == Training {
			waited = max(0, min(c.Waited, seconds))
			h.Seconds[Waiting] += waited
		}
		h.Seconds[h.last] += seconds - waited
		if len(h.Spans) < maxSpans {
			h.Spans = append(h.Spans, Span{h.last, h.To, now})
		}
	}
	if c.Reason != "" {
		if h.CrashCount++; len(h.Crashes) < maxCrashes {
			h.Crashes = append(h.Crashes, Crash{now, c.Reason})
		}
	}
	h.To, h.last = now, c.Name
}

// Shift moves all times to another clock.
func (h *History) Shift(seconds float64) {
	h.From, h.To = h.From+seconds, h.To+seconds
	for i := range h.Spans {
		h.Spans[i].From += seconds
		h.Spans[i].To += seconds
	}
	for i := range h.Crashes {
		h.Crashes[i].Time += seconds
	}
}
