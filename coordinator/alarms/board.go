// Package alarms detects anomalies in a run: a client, link or disk that has slowed down, a round
// that hangs, a client that is never selected, or an accuracy that drops. The node reports its
// observations to a Board, which raises and clears alarms. Each alarm's text names its cause.
package alarms

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"weir/config"
	"weir/coordinator/web"
	"weir/record"
)

// Board holds a node's alarms and the statistics behind them: about its own disk and certificate,
// and about clients while it is the leader. Alarms are not replicated, so a new leader starts with
// none.
type Board struct {
	cfg *config.Config
	log *zap.Logger

	mu                sync.Mutex          // guards the fields below
	active            map[alarmKey]string // text of each active alarm
	pendingEvents     []record.Event
	diskLatency       slowdownDetector
	staleness         slowdownDetector
	clients           map[uint32]*clientStats
	assignmentCount   uint64 // total assignments to all clients
	lastCheckedClient uint32 // the client most recently checked for starvation

	longestRound      time.Duration     // longest round of any client
	lastCommitTime    time.Duration     // lease-clock time of the newest commit
	blockingClients   map[uint32]string // descriptions of the clients that the run is stalled on
	lowAccuracyStreak int               // consecutive evaluations far below the best accuracy
}

// alarmKey identifies an alarm. The client is 0 for kinds that do not concern a client.
type alarmKey struct {
	kind   string
	client uint32
}

// New returns a Board without alarms.
func New(c *config.Config, log *zap.Logger) *Board {
	return &Board{cfg: c, log: log, active: map[alarmKey]string{}, clients: map[uint32]*clientStats{}, blockingClients: map[uint32]string{}}
}

// ResetLeaderState clears the alarms and statistics that only a leader maintains.
func (a *Board) ResetLeaderState() {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.active, func(s alarmKey, _ string) bool { return !slices.Contains(web.NodeAlarmKinds, s.kind) })
	a.clients, a.staleness, a.assignmentCount = map[uint32]*clientStats{}, slowdownDetector{}, 0
	a.pendingEvents = nil
	a.longestRound, a.lastCommitTime, a.blockingClients, a.lowAccuracyStreak = 0, 0, map[uint32]string{}, 0
}

// setAlarmLocked raises an alarm, or clears it if active is false.
func (a *Board) setAlarmLocked(key alarmKey, active bool, format string, args ...any) {
	text, known := a.active[key]
	switch {
	case active && !known:
		text = normaliseSpaces(fmt.Sprintf(format, args...))
		a.addEventLocked(record.AlarmRaised, key, text)
		a.active[key] = text
		a.log.Warn(a.active[key], zap.String("alarm", key.kind))
	case !active && known:
		delete(a.active, key)
		a.addEventLocked(record.AlarmCleared, key, text)
		a.log.Info("resolved: "+text, zap.String("alarm", key.kind))
	}
}

// normaliseSpaces replaces the non-breaking spaces between numbers and units with ordinary spaces.
func normaliseSpaces(text string) string { return strings.ReplaceAll(text, "\u00a0", " ") }

// List returns the active alarms, sorted by kind and client, with one for the clients of a worker. A
// long list is truncated.
func (a *Board) List() []web.Alarm {
	a.mu.Lock()
	defer a.mu.Unlock()
	all := slices.SortedFunc(maps.Keys(a.active), func(x, y alarmKey) int {
		return cmp.Or(cmp.Compare(x.kind, y.kind), cmp.Compare(x.client, y.client))
	})
	shown := a.groupByWorkerLocked(all)
	if more := len(shown) - maxListedAlarms; more > 0 {
		shown = append(shown[:maxListedAlarms],
			web.Alarm{Kind: web.MoreAlarms, Text: fmt.Sprintf("%d more alarms are in the leader's log", more)})
	}
	return shown
}

// Counts returns the number of active alarms of each kind.
func (a *Board) Counts() map[string]int {
	a.mu.Lock()
	defer a.mu.Unlock()
	n := map[string]int{}
	for s := range a.active {
		n[s.kind]++
	}
	return n
}
