package alarms

import (
	"time"

	"weir/coordinator/web"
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
	a.setAlarmLocked(alarmKey{kind: web.SlowDisk}, a.diskLatency.isSlow,
		"the disk of %s syncs %.0fx slower since version %d (%s, was %s): check what else is writing to it",
		node, float64(a.diskLatency.slowSampleMean)/a.diskLatency.baselineMedian(), a.diskLatency.slowSinceRound,
		chart.Time(float64(a.diskLatency.slowSampleMean)), chart.Time(a.diskLatency.baselineMedian()))
}

// CheckCertificateExpiry raises an alarm if the node's certificate expires soon. A running node never reloads its
// certificate, so only a restart clears the alarm.
func (a *Board) CheckCertificateExpiry(node string, left time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.setAlarmLocked(alarmKey{kind: web.ExpiringKeys}, left < certificateExpiryWarning,
		"the certificate of %s expires in %d days: renew it with weir keys add CLUSTER --renew %s, copy every listed file (also to the other nodes), and restart this node",
		node, max(0, int(left/(24*time.Hour))), node)
}

// SetClusterTroubles raises the alarms about repeated elections and lagging nodes. An empty text clears its alarm.
func (a *Board) SetClusterTroubles(elections, lag string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.setAlarmLocked(alarmKey{kind: web.RepeatedElections}, elections != "", "%s", elections)
	a.setAlarmLocked(alarmKey{kind: web.LaggingNode}, lag != "", "%s", lag)
}

// minFreeDiskBytes is the free disk space below which the full-disk alarm is raised.
const minFreeDiskBytes = 1 << 30

// CheckFreeSpace raises or clears the full-disk alarm for the given free bytes; 0 means unknown.
func (a *Board) CheckFreeSpace(node string, free uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.setAlarmLocked(alarmKey{kind: web.FullDisk}, free > 0 && free < minFreeDiskBytes,
		"the disk of %s has %s left: free some space; a node stalls while its disk is full", node, chart.Size(float64(free)))
}
