package ledger

import (
	"slices"

	"weir/aggregate"
	"weir/internal/wire"
)

// With Config.IsAsynchronous, a script's round is a window as in FedFix. It closes by the clock, and a client that misses it
// straggles: its update joins the version that is open when it arrives. The clock starts with the first arrivals, and not with
// the assignment, since nobody knows for how long the scripts validate first.

// ScriptWindow says when the open round of a script closes without some of its clients. The zero value waits for all of them.
type ScriptWindow struct {
	// Grace begins when the round's own updates have QuorumSteps, and is in nanoseconds.
	QuorumSteps uint64
	Grace       int64
	// AwaitsStragglers keeps the round open for the clients of earlier rounds too, so that every script gets the version.
	AwaitsStragglers bool
}

// PlanWindow sets the window of the next version. It requires Config.IsAsynchronous.
func (l *Ledger) PlanWindow(w ScriptWindow) { l.scriptWindow, l.graceDeadline = w, aggregate.Never }

// carriesOverLateUpdate reports whether the update of a straggler joins the open window. Without an open round it would make a
// version by itself, from an old model.
func (l *Ledger) carriesOverLateUpdate() bool { return l.config.IsAsynchronous && l.isRoundOpen() }

func (l *Ledger) awaitsStraggler() bool {
	return l.scriptWindow.AwaitsStragglers && slices.ContainsFunc(l.clients, func(k clientState) bool { return k.phase == straggling })
}

// cancelScriptRounds cancels the rounds that a Flush has left behind, whose scripts restart. They have taken no step of them, and
// could not take a round of an epoch that is over. The ledger does not keep their base, so it names the newest possible one.
func (l *Ledger) cancelScriptRounds(d *Decision) {
	if !l.config.IsAsynchronous || l.stopReason != "" {
		return
	}
	for id := range uint32(len(l.clients)) {
		if k := &l.clients[id]; k.phase == straggling {
			l.cancelRound(d, startedRound{id, k.seq, l.version - 1})
		}
	}
}

// startGraceOnSteps starts the grace period of a script's window.
func (l *Ledger) startGraceOnSteps(now int64) {
	if l.scriptWindow.QuorumSteps == 0 || l.graceDeadline != aggregate.Never {
		return
	}
	var arrived uint64
	for _, u := range l.windowUpdates {
		if slices.Contains(l.roundClients, u.Client) {
			arrived += l.budget.clients[u.Client].steps
		}
	}
	if arrived >= l.scriptWindow.QuorumSteps {
		l.graceDeadline = now + l.scriptWindow.Grace
	}
}

func (l *Ledger) appendScriptWindow(w *snapshotWriter) {
	if s := l.scriptWindow; l.config.IsAsynchronous {
		w.putUints(s.QuorumSteps, uint64(s.Grace), boolToUint(s.AwaitsStragglers), uint64(l.graceDeadline))
	}
}

func (l *Ledger) restoreScriptWindow(r *wire.Reader) {
	if l.config.IsAsynchronous {
		l.scriptWindow = ScriptWindow{r.Uint64(), int64(r.Uint64()), r.Uint64() != 0}
		l.graceDeadline = int64(r.Uint64())
	}
}
