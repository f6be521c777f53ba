// Package alarms names what goes wrong while a run goes on: a client, a link or a disk that has
// become slower than it was, a round that does not end, a client that is passed over, a figure that
// falls. A node tells its Board what it sees, and the Board decides what is unusual, in words that
// name the next step.
package alarms

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/config"
	"weir/config/advice"
	"weir/coordinator/web"

	"go.uber.org/zap"
)

// Board has what a node has noticed while the run goes on: its own disk and keys, and what it sees
// as the leader. They are not replicated, and a new leader begins with none.
type Board struct {
	cfg    *config.Config
	log    *zap.Logger
	advice nextSteps

	mu        sync.Mutex // guards what follows
	raised    map[subject]string
	disk      pace
	staleness pace
	clients   map[uint32]*paces
	steps     int    // of the newest round
	turns     uint64 // assignments so far
	next      uint32 // the client that is looked at with the next assignment

	longest   time.Duration     // round of any client
	versioned time.Duration     // when the newest version was made, on the clock of leases
	awaited   map[uint32]string // for whom the run stands still, by client
	lower     int               // newest evaluations that are far below the best
}

// subject is what an alarm is about. The client is 0 where the kind has no clients.
type subject struct {
	kind   string
	client uint32
}

// New returns the board of a node.
func New(c *config.Config, log *zap.Logger) *Board {
	a := &Board{cfg: c, log: log, raised: map[subject]string{}, clients: map[uint32]*paces{}, awaited: map[uint32]string{}}
	once := func(separator string, of func(config.Config) string) func() string {
		return sync.OnceValue(func() string { return advice.After(separator, of(*c)) })
	}
	a.advice = nextSteps{
		waitLess:  once("; ", func(c config.Config) string { return advice.WaitLess(c, a.steps) }),
		spareSlow: once(", or ", func(c config.Config) string { return advice.SpareSlow(c, a.steps) }),
		sendLess:  once("; ", advice.SendLess), hearLate: once(": ", advice.HearLate), selectAll: once(": ", advice.SelectAll),
		fresher: once(": ", advice.Fresher), steady: once("; ", advice.Steady),
	}
	return a
}

// nextSteps end the texts of alarms. Each takes milliseconds to choose, and so is chosen once. The
// caller holds the lock.
type nextSteps struct {
	waitLess, spareSlow, sendLess, hearLate, selectAll, fresher, steady func() string
}

// Resign forgets what only a leader can know.
func (a *Board) Resign() {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.raised, func(s subject, _ string) bool { return !slices.Contains(web.OfNodes, s.kind) })
	a.clients, a.staleness, a.turns = map[uint32]*paces{}, pace{}, 0
	a.longest, a.versioned, a.awaited, a.lower = 0, 0, map[uint32]string{}, 0
}

// set raises an alarm, or ends it if on is false. The caller holds the lock.
func (a *Board) set(s subject, on bool, format string, args ...any) {
	was, known := a.raised[s]
	switch {
	case on && !known:
		a.raised[s] = plain(fmt.Sprintf(format, args...))
		a.log.Warn(a.raised[s], zap.String("alarm", s.kind))
	case !on && known:
		delete(a.raised, s)
		a.log.Info("over: "+was, zap.String("alarm", s.kind))
	}
}

// plain has ordinary spaces between figures and units.
func plain(text string) string { return strings.ReplaceAll(text, "\u00a0", " ") }

// List returns the alarms, those of a kind together.
func (a *Board) List() []web.Alarm {
	a.mu.Lock()
	defer a.mu.Unlock()
	all := slices.SortedFunc(maps.Keys(a.raised), func(x, y subject) int {
		return cmp.Or(cmp.Compare(x.kind, y.kind), cmp.Compare(x.client, y.client))
	})
	var shown []web.Alarm
	for _, s := range all[:min(len(all), mostAlarms)] {
		shown = append(shown, web.Alarm{Kind: s.kind, Text: a.raised[s]})
	}
	if more := len(all) - len(shown); more > 0 {
		shown = append(shown, web.Alarm{Kind: web.MoreAlarms, Text: fmt.Sprintf("%d more alarms are in the leader's log", more)})
	}
	return shown
}

// Counts is the number of alarms by kind.
func (a *Board) Counts() map[string]int {
	a.mu.Lock()
	defer a.mu.Unlock()
	n := map[string]int{}
	for s := range a.raised {
		n[s.kind]++
	}
	return n
}
