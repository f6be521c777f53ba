package alarms

import (
	"strings"

	"weir/coordinator/web"
	"weir/report/chart"
)

// RecordStaleness records the mean staleness of a version's updates, and raises or clears the
// stale-updates alarm. Early versions are ignored until every client has had a chance to be
// selected.
func (a *Board) RecordStaleness(version uint64, staleness float64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.assignmentCount < maxMissedSelections*uint64(len(a.clients)) || !a.staleness.addSample(version, 1+staleness) {
		return
	}
	a.setAlarmLocked(alarmKey{kind: web.StaleUpdates}, a.staleness.isSlow,
		"mean staleness has risen to %s versions since version %d (was %s)",
		chart.Number(float64(a.staleness.slowSampleMean)-1), a.staleness.slowSinceRound, chart.Number(a.staleness.baselineMedian()-1))
}

// The accuracy alarm is raised when this many consecutive evaluations fall below this fraction of
// the best accuracy.
const (
	accuracyDropRatio                 = 0.75
	lowAccuracyEvaluationsBeforeAlarm = 3
)

// RecordAccuracy compares a version's accuracy with the run's best, and raises or clears the accuracy
// alarm.
func (a *Board) RecordAccuracy(metric string, version uint64, value, best float64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if value >= accuracyDropRatio*best {
		a.lowAccuracyStreak = 0
	} else if a.lowAccuracyStreak++; a.lowAccuracyStreak < lowAccuracyEvaluationsBeforeAlarm {
		return
	}
	a.setAlarmLocked(alarmKey{kind: web.AccuracyDrop}, a.lowAccuracyStreak > 0,
		"%s fell to %s by version %d, from a best of %s: checkpoint.best=%s keeps the best model",
		strings.ReplaceAll(metric, "_", " "), chart.Number(value), version, chart.Number(best), metric)
}
