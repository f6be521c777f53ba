package alarms

import (
	"time"

	"weir/coordinator/web"
	"weir/report/chart"
)

// Synced takes the mean duration of the disk's syncs over some seconds.
func (a *Board) Synced(node string, version uint64, took time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.disk.add(version, max(took, leastTime).Seconds()) {
		return
	}
	a.set(subject{kind: web.SlowDisk}, a.disk.slow,
		"the disk of %s syncs %.0fx slower since version %d (%s, was %s): see what else writes to it",
		node, float64(a.disk.now)/a.disk.before(), a.disk.since, chart.Time(float64(a.disk.now)), chart.Time(a.disk.before()))
}

// Dated takes the time that is left until a node's certificate expires. A running node keeps its
// certificate, so the alarm ends with a restart.
func (a *Board) Dated(node string, left time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.set(subject{kind: web.ExpiringKeys}, left < renewWithin,
		"the certificate of %s expires in %d days: weir keys add CLUSTER --renew %s makes another; copy every file that it lists, also to the other nodes, and restart this one",
		node, max(0, int(left/(24*time.Hour))), node)
}

// leastFree is the space on a node's disk below which people are told.
const leastFree = 1 << 30

// Left takes the space that is left on a node's disk; 0 is unknown.
func (a *Board) Left(node string, free uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.set(subject{kind: web.FullDisk}, free > 0 && free < leastFree,
		"the disk of %s has %s left: make room there; a node whose disk is full stands still until there is some", node, chart.Size(float64(free)))
}
