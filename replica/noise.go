package replica

import (
	"fmt"

	"weir/internal/ending"
	"weir/ledger"
	"weir/privacy"
	"weir/protocol"
)

// With client-level privacy, the log holds the plan and the keys of the noise, so that all nodes and
// every replay add the same noise. The log also holds the updates, so a key needs no other secret
// place. Committed versions keep their noise, and later versions use the newest key.

// NoiseKey is a log entry with the key of the noise for all later versions. Every leader commits a
// fresh key before it takes updates. Otherwise nodes that were restored from old copies would add
// the same noise to other sums, and the difference of two published versions would have none.
type NoiseKey struct{ Key privacy.Key }

// Append implements Entry.
func (k NoiseKey) Append(dst []byte) []byte {
	return append(append(dst, byte(NoiseKeyEntry)), k.Key[:]...)
}

// NoisePlan is a log entry with the plan of the noise. It precedes the Problem entry.
type NoisePlan privacy.NoisePlan

// Append implements Entry.
func (p NoisePlan) Append(dst []byte) []byte {
	return append(append(dst, byte(NoisePlanEntry)), protocol.Encode(p)...)
}

// StoppedByRescue is the stop reason of a run with client-level privacy that a Rescue entry ended.
const StoppedByRescue = ending.Rescue

// applyNoiseEntry applies a NoiseKey or a NoisePlan entry.
func (s *State[T]) applyNoiseEntry(k Kind, b []byte) error {
	noise := s.Model.Noise()
	switch {
	case noise == nil:
		return fmt.Errorf("%w: noise in a run without privacy.kind client", ErrEntry)
	case k == NoiseKeyEntry && len(b) != len(privacy.Key{}):
		return fmt.Errorf("%w: the noise key has %d bytes", ErrEntry, len(b))
	case k == NoiseKeyEntry:
		noise.SetKey(privacy.Key(b))
		return nil
	case s.Problem != nil:
		return nil // a duplicate; see applyProblem
	}
	var plan privacy.NoisePlan
	err := protocol.Decode(b, &plan)
	if err == nil {
		err = plan.Check()
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrEntry, err)
	}
	noise.SetPlan(plan)
	return nil
}

// checkNoiseIsReady rejects an update in a log that has not defined the noise.
func (s *State[T]) checkNoiseIsReady() error {
	if noise := s.Model.Noise(); noise != nil && s.Problem != nil && !noise.IsReady() {
		return fmt.Errorf("%w: an update precedes the plan or the key of the noise", ErrEntry)
	}
	return nil
}

// endPrivateRunAfterRescue ends a run with client-level privacy for good. Its lost versions were
// published, so to make them again would spend their part of the budget twice.
func (s *State[T]) endPrivateRunAfterRescue(e *Effect) error {
	if s.Model.Noise() == nil {
		return nil
	}
	if s.Genesis != nil {
		g := *s.Genesis // copy: a snapshot in progress may reference the old value
		g.Rescued = true
		s.Genesis = &g
	}
	return s.decideAndRecord(e, ledger.Command{Kind: ledger.Stop, Why: StoppedByRescue}, nil, nil)
}

// hasEndedForPrivacy reports whether client-level privacy forbids further versions, whatever the
// stop conditions.
func (s *State[T]) hasEndedForPrivacy() bool {
	return s.Ledger.HasSpentPrivacyBudget() || s.Genesis != nil && s.Genesis.Rescued
}

// NextNoise returns the draws of the next version, which the caller may fill on another goroutine.
// It returns nil if the run has no noise, or no next version.
func (r *Run[T]) NextNoise() *privacy.Draws {
	if noise := r.Model.Noise(); noise != nil && r.Ledger.Stopped() == "" {
		return noise.Prepare(r.Ledger.Version() + 1)
	}
	return nil
}

// SeedNoise plans the noise of a simulation, if it has any, and derives the key from the seed.
func (r *Run[T]) SeedNoise() error {
	target, isPrivate := r.config.NoiseTarget(r.Problem.Dim)
	if !isPrivate {
		return nil
	}
	plan, err := privacy.PlanNoise(target)
	r.Model.Noise().SetPlan(plan)
	r.Model.Noise().SetKey(privacy.SimulationKey(r.config.Seed))
	return err
}
