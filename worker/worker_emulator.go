package worker

import (
	"time"

	"go.uber.org/zap"

	"weir/fleet"
	"weir/vec"
)

// emulator sizes the clients' rounds by their speed. With Config.Emulate it also stretches rounds and
// uploads to the times of the configured machines.
type emulator[T vec.Float] struct {
	cfg                      *Config
	requiresExactBaseVersion bool // see worker.requiresExactBaseVersion

	fleet                      *fleet.Fleet
	expectedCycleNanosByClient []int64 // expected cycle time by client; 0 is unknown
	runFastestStepNanos        float64 // step time of the run's fastest client, for local.steps_by_speed; 0 is unknown
	warnedSlowMachine          bool    // the warning that this machine is slower than the emulated one was logged
}

// emulatesSpeed reports whether rounds take the times of clients.speed.
func (c *Config) emulatesSpeed() bool { return c.Emulate && !c.KeepsRealSpeed }

// computeWorkload returns the work of a client's next round where that depends on the client's
// speed: its epochs under a time budget, or its steps. Otherwise both are 0. An emulated machine
// has the configured speed. A real machine has the speed of its last round, and starts with one
// epoch, a probe or all steps. assignedSteps is protocol.Note.Steps, which a restart of the worker does not lose.
func (e *emulator[T]) computeWorkload(c *hostedClient[T], assignedSteps int) (epochs float64, steps int) {
	budget, rule := float64(e.cfg.Run.Local.Budget), e.cfg.Run.Local.StepRule()
	switch {
	case assignedSteps > 0 && e.cfg.Run.PlansRounds():
		return 0, min(assignedSteps, e.cfg.Run.Local.CountFullSteps())
	case assignedSteps > 0 && (rule.ShortensSlowRounds || !e.cfg.emulatesSpeed()):
		return 0, min(assignedSteps, rule.Steps)
	case e.cfg.emulatesSpeed() || e.requiresExactBaseVersion:
		return e.fleet.Epochs(c.id), e.fleet.Steps(c.id)
	case budget > 0 && c.nanosPerEpochOrStep > 0:
		return budget / c.nanosPerEpochOrStep, 0
	case budget > 0:
		return 1, 0
	case rule.ShortensSlowRounds || e.cfg.Run.Stop.Steps > 0: // in other runs a probe would change the amount of training
		return 0, rule.CountProbeSteps()
	case rule.Steps > 0 && c.nanosPerEpochOrStep > 0 && e.runFastestStepNanos > 0: // the leader has assigned no steps
		return 0, rule.CountSteps(e.runFastestStepNanos, c.nanosPerEpochOrStep)
	}
	return 0, rule.Steps
}

// delayUpdate holds a round's update back until the emulated machine has computed and uploaded it.
func (e *emulator[T]) delayUpdate(c *hostedClient[T], r *activeRound[T], t *roundJob[T]) {
	if e.cfg.emulatesSpeed() {
		computeTime := time.Duration(e.fleet.ComputeReportedSteps(c.id, t.seq, t.plan.Round.Steps, t.report.Samples))
		e.extendRoundForEmulation(c, r.baseReadyAt.Add(computeTime-e.emulatedOverlap(c, r, t.seq)))
	} else if c.emulatedTrainingEnd = r.baseReadyAt.Add(t.trainingTime); c.emulatedTrainingEnd.Before(time.Now()) {
		c.emulatedTrainingEnd = time.Now() // training did not wait for the emulated download, which may have ended first
	}
	if c.emulatedTrainingEnd.After(c.uplinkFreeAt) {
		c.uplinkFreeAt = c.emulatedTrainingEnd
	}
	c.uplinkFreeAt = c.uplinkFreeAt.Add(time.Duration(e.fleet.Up(c.id, t.seq, len(t.update.Frames))))
	t.update.Ready = c.uplinkFreeAt.UnixNano()
}

// extendRoundForEmulation extends a round to the duration that it would have on the emulated
// machine.
func (e *emulator[T]) extendRoundForEmulation(c *hostedClient[T], until time.Time) {
	if late := time.Since(until); late > 0 && !e.warnedSlowMachine {
		e.warnedSlowMachine = true
		e.cfg.Log.Warn("this machine is slower than the one that clients.speed describes", zap.Uint32("client", c.id), zap.Duration("by", late))
	}
	c.emulatedTrainingEnd = until
}

// With local.overlap a trainer takes the first steps of a round before the worker requests the
// round. The worker exchanges models as usual, and only has to account for that time.

// countOverlap moves the time of a finished round's overlapped steps from the client's blocked time
// to the round's training time.
func (e *emulator[T]) countOverlap(c *hostedClient[T], t *roundJob[T]) {
	overlapped := max(0, time.Duration(t.report.TrainingTime)-t.trainingTime)
	t.trainingTime += overlapped
	if e.cfg.emulatesSpeed() {
		overlapped = e.emulatedOverlap(c, c.round, t.seq)
	}
	c.blockedTime = max(0, c.blockedTime-overlapped)
	if e.cfg.Run.PlansRounds() {
		t.overlappedTime = overlapped
	}
}

// emulatedOverlap returns for how long an emulated machine has trained when its round's base arrives.
func (e *emulator[T]) emulatedOverlap(c *hostedClient[T], r *activeRound[T], seq uint64) time.Duration {
	if c.emulatedTrainingEnd.IsZero() {
		return 0
	}
	gap := int64(r.baseReadyAt.Sub(c.emulatedTrainingEnd))
	if e.cfg.Run.PlansRounds() {
		return time.Duration(e.fleet.OverlappedSteps(c.id, seq, c.FindAssignment(seq).EarlySteps, gap))
	}
	return time.Duration(e.fleet.Overlapped(c.id, seq, gap))
}
