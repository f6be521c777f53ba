package alarms

import (
	"weir/coordinator/web"
	"weir/report"
)

// SetLeaderLink raises the alarm about a leader whose link is full at the given rate. A rate of 0 clears it.
func (a *Board) SetLeaderLink(node string, bitsPerSecond float64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.setAlarmLocked(alarmKey{kind: web.LeaderLink}, bitsPerSecond > 0,
		"commits wait for the network, over which the leader %s sends only %s: "+
			"if another node has a faster link, move the leadership with weir nodes lead NODE, or weir launch lead",
		node, report.FormatRate(bitsPerSecond))
}
