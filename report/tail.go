package report

import (
	"math"
	"slices"
	"strings"

	"weir/internal/ending"
	"weir/problem"
	"weir/record"
	"weir/report/chart"
)

// tailFraction is the last part of a comparison's budget, over which the runs are averaged.
const tailFraction = 0.2

// Tail is the stretch of one budget over which all runs of a comparison are measured.
type Tail struct {
	Of   string  `json:"of"` // time, in seconds; versions; or updates
	From float64 `json:"from"`
	To   float64 `json:"to"`
}

// hasEndedEarly reports whether a run did not get to use its budget.
func hasEndedEarly(stoppedBy string) bool { return !ending.Reason(stoppedBy).IsComplete() }

// findCommonTail takes versions or updates as the budget if all runs were given the same number, and
// otherwise the time of the shortest run.
func findCommonTail(all []loadedRun) Tail {
	runs := slices.DeleteFunc(slices.Clone(all), func(l loadedRun) bool { return hasEndedEarly(l.Summary.StoppedBy) })
	if len(runs) == 0 {
		runs = all
	}
	t := Tail{Of: "time", To: math.Inf(1)}
	first := runs[0]
	switch {
	case !slices.ContainsFunc(runs, func(l loadedRun) bool {
		return l.Summary.StoppedBy != ending.Versions || l.Summary.Versions != first.Summary.Versions
	}):
		t.Of = "versions"
	case !slices.ContainsFunc(runs, func(l loadedRun) bool { return l.Summary.StoppedBy != ending.Rounds }):
		t.Of = "updates"
	}
	for _, l := range runs {
		t.To = min(t.To, t.locateEnd(l))
	}
	t.From = (1 - tailFraction) * t.To
	return t
}

// locate returns how much of the budget a run had used at a version.
func (t Tail) locate(l loadedRun, v record.VersionRow) float64 {
	switch t.Of {
	case "versions":
		return float64(v.Version)
	case "updates":
		return float64(l.Summary.Updates.Committed) * (float64(v.Version) / float64(max(1, l.Summary.Versions)))
	}
	return v.Time
}

func (t Tail) locateEnd(l loadedRun) float64 {
	s := &l.Summary
	return t.locate(l, record.VersionRow{Version: s.Versions, Time: max(s.VirtualSeconds, l.evaluationAt(s.Versions).Time)})
}

// describe names the stretch, such as "80 s to 100 s of virtual time".
func (t Tail) describe(clock string) string {
	if t.Of == "time" {
		return strings.ReplaceAll(chart.Time(t.From)+" to "+chart.Time(t.To), "\u00a0", " ") + qualifyTime(clock)
	}
	return t.Of + " " + chart.Number(t.From) + " to " + chart.Number(t.To)
}

// boundedValue is a measurement, with the range in which the versions that were not evaluated leave it.
type boundedValue struct{ value, low, high float64 }

var unmeasured = boundedValue{math.NaN(), math.NaN(), math.NaN()}

// average returns the mean of a run's curve over the tail. Straight lines join the evaluations. For the
// bounds, the versions between two evaluations all have the earlier value, or all the later one. The mean
// is absent unless evaluations of trained models enclose the tail.
func (t Tail) average(l loadedRun, metric string) boundedValue {
	type point struct {
		version uint64
		x, y    float64
	}
	var curve []point
	for _, v := range l.Evaluated {
		missing, _ := v.Metrics.Get(record.MissingClients)
		if y, has := v.Metrics.Get(metric); has && missing == 0 {
			curve = append(curve, point{v.Version, t.locate(l, v), y})
		}
	}
	if len(curve) > 1 && curve[0].version == 0 && curve[1].version > 1 {
		curve = curve[1:]
	}
	if len(curve) == 0 || l.Summary.StoppedBy == ending.Diverged {
		return unmeasured
	}
	last := curve[len(curve)-1]
	if last.version == l.Summary.Versions { // the final model stands until the run ends
		last.x = t.locateEnd(l)
		curve = append(curve, last)
	}
	switch {
	case curve[0].x > t.From || last.x < t.To:
		return unmeasured
	case t.To == 0: // nothing was trained
		return boundedValue{curve[0].y, curve[0].y, curve[0].y}
	}
	var mean, earlier, later float64
	for i, b := range curve[1:] {
		a := curve[i]
		from, to := max(a.x, t.From), min(b.x, t.To)
		if from >= to {
			continue
		}
		weight, y := (to-from)/(t.To-t.From), a.y+(b.y-a.y)*((from+to)/2-a.x)/(b.x-a.x)
		if b.version-a.version <= 1 {
			a.y, b.y = y, y
		}
		mean, earlier, later = mean+weight*y, earlier+weight*a.y, later+weight*b.y
	}
	return boundedValue{mean, min(earlier, mean, later), max(earlier, mean, later)}
}

// boundTimeToTarget returns when a run reached a target. The mean of several evaluations lags, so with
// more of them the run might have reached it right after the evaluation that precedes these.
func (l loadedRun) boundTimeToTarget(metric string, reached *record.TimeToTarget) boundedValue {
	if reached == nil {
		return unmeasured
	}
	b := boundedValue{reached.Seconds, reached.Seconds, reached.Seconds}
	last := slices.IndexFunc(l.Evaluated, func(v record.VersionRow) bool { return v.Version >= reached.Versions })
	first := max(0, last-problem.TargetMean(metric))
	if last >= 0 && l.Evaluated[last].Version-l.Evaluated[first].Version > uint64(last-first) {
		b.low = l.Evaluated[first].Time
	}
	return b
}
