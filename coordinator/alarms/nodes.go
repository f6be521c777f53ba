package alarms

import (
	"time"

	"weir/internal/finding"
	"weir/report/chart"
)

// RecordSyncLatency records the mean fsync latency of the last few seconds, and raises or clears the slow-disk
// alarm.
func (a *Board) RecordSyncLatency(node string, version uint64, took time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.diskLatency.addSample(version, max(took, minMeasuredDuration).Seconds()) {
		return
	}
	now, before := float64(a.diskLatency.slowSampleMean), a.diskLatency.baselineMedian()
	a.setAlarmLocked(a.diskLatency.isSlow, finding.New(finding.SlowDisk, finding.Evidence{
		"ratio": now / before, "since": a.diskLatency.slowSinceRound, "now": formatSeconds(now), "before": formatSeconds(before),
	}).On(node))
}

// CheckCertificateExpiry raises an alarm if the node's certificate expires soon. A running node never reloads its
// certificate, so only a restart clears the alarm.
func (a *Board) CheckCertificateExpiry(node string, left time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	evidence := finding.Evidence{"days": max(0, int(left/(24*time.Hour)))}
	a.setAlarmLocked(left < certificateExpiryWarning, finding.New(finding.ExpiringKeys, evidence).On(node))
}

// SetClusterTroubles raises the alarms about repeated elections and lagging nodes. An empty text clears its alarm.
func (a *Board) SetClusterTroubles(elections, lag string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.setAlarmLocked(elections != "", finding.New(finding.RepeatedElections, finding.Evidence{"trouble": elections}))
	a.setAlarmLocked(lag != "", finding.New(finding.LaggingNode, finding.Evidence{"trouble": lag}))
}

// minFreeDiskBytes is the free disk space below which the full-disk alarm is raised.
const minFreeDiskBytes = 1 << 30

// CheckFreeSpace raises or clears the full-disk alarm for the given free bytes; 0 means unknown.
func (a *Board) CheckFreeSpace(node string, free uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	evidence := finding.Evidence{"free": normaliseSpaces(chart.Size(float64(free)))}
	a.setAlarmLocked(free > 0 && free < minFreeDiskBytes, finding.New(finding.FullDisk, evidence).On(node))
}
