package coordinator

import (
	"context"
	"crypto/rand"

	"weir/privacy"
	"weir/replica"
)

// This file has a node's part of client-level privacy: the leader puts the key and the plan of the
// noise into the log (replica/noise.go), and every node draws the noise ahead.

// commitNoiseKey commits a fresh random key, if the run has noise. The leader must call it before
// it subscribes to updates.
func (l *leader[T]) commitNoiseKey() error {
	if _, isPrivate := l.n.cfg.Run.Privacy.Client(); !isPrivate {
		return nil
	}
	var entry replica.NoiseKey
	rand.Read(entry.Key[:]) //nolint:errcheck // never fails
	return l.proposer.proposeAndWait(entry)
}

// proposeNoisePlan proposes the plan for a model with dim parameters, if the run has noise. A model
// for which there is no plan stops the node.
func (l *leader[T]) proposeNoisePlan(ctx context.Context, dim int) error {
	target, isPrivate := l.n.cfg.Run.NoiseTarget(dim)
	if !isPrivate {
		return nil
	}
	plan, err := privacy.PlanNoise(target)
	if err != nil {
		l.n.cancelWithError(err)
		return err
	}
	return l.proposeOrEndTerm(ctx, replica.NoisePlan(plan))
}

// requestNoiseLocked wakes the noise loop if an entry has changed the next version's noise.
func (n *node[T]) requestNoiseLocked(e *replica.Effect) {
	if n.state.Model.Noise() != nil && (e.Version != nil || e.Opened || e.Kind == replica.NoiseKeyEntry) {
		select {
		case n.noiseRequests <- struct{}{}:
		default:
		}
	}
}

// runNoiseLoop draws the next version's noise without the node's lock, until ctx is done. A commit
// that comes first draws the rest itself.
func (n *node[T]) runNoiseLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.noiseRequests:
		}
		n.mu.Lock()
		draws := n.state.NextNoise()
		n.mu.Unlock()
		if draws != nil {
			draws.Fill(func() bool { return ctx.Err() != nil })
		}
	}
}
