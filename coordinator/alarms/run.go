package alarms

import (
	"weir/internal/diagnose"
	"weir/internal/finding"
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
	a.setAlarmLocked(a.staleness.isSlow, finding.New(finding.StaleUpdates, finding.Evidence{
		"now": chart.Number(float64(a.staleness.slowSampleMean) - 1), "since": a.staleness.slowSinceRound,
		"before": chart.Number(a.staleness.baselineMedian() - 1),
	}))
}

// RecordAccuracy compares a version's accuracy with the run's best, and raises or clears the accuracy
// alarm.
func (a *Board) RecordAccuracy(metric string, version uint64, value, best float64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.setAlarmLocked(a.accuracy.Add(value, best), diagnose.NewAccuracyDrop(metric, version, value, best, chart.Number))
}
