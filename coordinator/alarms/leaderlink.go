package alarms

import (
	"weir/internal/finding"
	"weir/report"
)

// SetLeaderLink raises the alarm about a leader whose link is full at the given rate. A rate of 0 clears it.
func (a *Board) SetLeaderLink(node string, bitsPerSecond float64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	evidence := finding.Evidence{"rate": normaliseSpaces(report.FormatRate(bitsPerSecond))}
	a.setAlarmLocked(bitsPerSecond > 0, finding.New(finding.LeaderLink, evidence).On(node))
}
