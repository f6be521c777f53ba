package alarms

import (
	"strings"

	"weir/coordinator/web"
	"weir/report/chart"
)

// Committed takes the mean staleness of a version's updates, once every client can have had a turn.
func (a *Board) Committed(version uint64, staleness float64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.turns < passedOver*uint64(len(a.clients)) || !a.staleness.add(version, 1+staleness) {
		return
	}
	a.set(subject{kind: web.StaleUpdates}, a.staleness.slow,
		"updates are stale by %s versions since version %d, and were by %s%s",
		chart.Number(float64(a.staleness.now)-1), a.staleness.since, chart.Number(a.staleness.before()-1),
		a.advice.fresher())
}

// An accuracy has fallen once so many evaluations in a row are below this part of the best one.
const (
	fallen      = 0.75
	fallenTimes = 3
)

// Evaluated takes the accuracy of a version, and the best of the run.
func (a *Board) Evaluated(metric string, version uint64, value, best float64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if value >= fallen*best {
		a.lower = 0
	} else if a.lower++; a.lower < fallenTimes {
		return
	}
	a.set(subject{kind: web.WorseFigure}, a.lower > 0,
		"%s fell to %s by version %d, and was %s: checkpoint.best=%s keeps the best model%s",
		strings.ReplaceAll(metric, "_", " "), chart.Number(value), version, chart.Number(best), metric, a.advice.steady())
}
