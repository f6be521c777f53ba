package worker

import (
	"testing"

	"weir/config"
	"weir/problem"
)

// Under a time budget a real machine starts with one epoch, and then follows its measured speed.
func TestEmulatorFitsEpochsToTheBudget(t *testing.T) {
	e := emulator[float64]{cfg: &Config{Run: testConfig(t, func(c *config.Config) { c.Local.Budget = 6e9 })}}
	first, _ := e.computeWorkload(&hostedClient[float64]{}, 0)
	if later, _ := e.computeWorkload(&hostedClient[float64]{nanosPerEpochOrStep: 2e9}, 0); first != 1 || later != 3 {
		t.Errorf("%v epochs at first and %v later, want 1 and 3", first, later)
	}
}

// Steps that a trainer took before its round count as training, and not as blocked time.
func TestEmulatorCountsOverlappedSteps(t *testing.T) {
	e := emulator[float64]{cfg: &Config{}}
	c, job := &hostedClient[float64]{blockedTime: 5}, &roundJob[float64]{trainingTime: 7, report: problem.Report{TrainingTime: 10}}
	if e.countOverlap(c, job); job.trainingTime != 10 || c.blockedTime != 2 {
		t.Errorf("trained for %v and blocked for %v, want 10ns and 2ns", job.trainingTime, c.blockedTime)
	}
}
