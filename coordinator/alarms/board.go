// Package alarms detects anomalies in a run: a client, link or disk that has slowed down, a round
// that hangs, a client that is never selected, or an accuracy that drops. The node reports its
// observations to a Board, which raises and clears alarms. Each alarm is a finding.
package alarms

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"weir/config"
	"weir/coordinator/web"
	"weir/internal/finding"
	"weir/record"
	"weir/report/chart"
)

// Board holds a node's alarms and the statistics behind them: about its own disk and certificate,
// and about clients while it is the leader. Alarms are not replicated, so a new leader starts with
// none.
type Board struct {
	cfg *config.Config
	log *zap.Logger

	mu            sync.Mutex // guards the fields below
	active        map[alarmKey]finding.Finding
	pendingEvents []record.Event
	diskLatency   slowdownDetector
	clients       map[uint32]*clientStats

	longestRound    time.Duration     // longest round of any client
	lastCommitTime  time.Duration     // lease-clock time of the newest commit
	blockingClients map[uint32]string // descriptions of the clients that the run is stalled on
}

// alarmKey identifies an alarm. The client is 0 for kinds that do not concern a client.
type alarmKey struct {
	kind   string
	client uint32
}

// New returns a Board without alarms.
func New(c *config.Config, log *zap.Logger) *Board {
	return &Board{
		cfg: c, log: log, active: map[alarmKey]finding.Finding{}, clients: map[uint32]*clientStats{}, blockingClients: map[uint32]string{},
	}
}

// ResetLeaderState clears the alarms and statistics that only a leader maintains.
func (a *Board) ResetLeaderState() {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.active, func(s alarmKey, _ finding.Finding) bool { return !slices.Contains(web.NodeAlarmKinds, s.kind) })
	a.clients, a.pendingEvents = map[uint32]*clientStats{}, nil
	a.longestRound, a.lastCommitTime, a.blockingClients = 0, 0, map[uint32]string{}
}

// findKey returns the key of an alarm's finding.
func findKey(f finding.Finding) alarmKey {
	return alarmKey{strings.ReplaceAll(string(f.Kind), "_", " "), append(slices.Clip(f.Subject.Clients), 0)[0]}
}

// setAlarmLocked raises an alarm unless it is active, or clears it if it does not hold.
func (a *Board) setAlarmLocked(holds bool, f finding.Finding) {
	key := findKey(f)
	if _, isActive := a.active[key]; !holds {
		a.clearAlarmLocked(key)
	} else if !isActive {
		a.addEventLocked(record.AlarmRaised, key, f)
		a.active[key] = f
		a.log.Warn(f.String(), zap.String("alarm", key.kind))
	}
}

func (a *Board) clearAlarmLocked(key alarmKey) {
	if f, isActive := a.active[key]; isActive {
		delete(a.active, key)
		a.addEventLocked(record.AlarmCleared, key, f)
		a.log.Info("resolved: "+f.String(), zap.String("alarm", key.kind))
	}
}

// normaliseSpaces replaces the non-breaking spaces between numbers and units with ordinary spaces.
func normaliseSpaces(text string) string { return strings.ReplaceAll(text, "\u00a0", " ") }

func formatSeconds(seconds float64) string { return normaliseSpaces(chart.Time(seconds)) }

// ListFindings returns the alarms of List as findings. One stands for the clients of a worker.
func (a *Board) ListFindings() []finding.Finding {
	a.mu.Lock()
	defer a.mu.Unlock()
	_, findings := a.groupByWorkerLocked()
	return findings[:min(len(findings), maxListedAlarms)]
}

// List returns the active alarms, sorted by kind and client, with one for the clients of a worker. A
// long list is truncated.
func (a *Board) List() []web.Alarm {
	a.mu.Lock()
	defer a.mu.Unlock()
	shown, _ := a.groupByWorkerLocked()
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
