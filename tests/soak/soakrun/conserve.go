package main

import (
	"errors"
	"math"
	"path/filepath"

	"weir/compress"
	"weir/config"
	"weir/coordinator/replay"
	"weir/fleet"
	"weir/problem/none"
	"weir/record"
	"weir/vec"
	"weir/worker"
)

// roundingTolerance is the largest difference between sums of thousands of float32 that rounding
// explains. A round that is lost or counted twice makes a difference of up to 1 in some parameter.
const roundingTolerance = 0.02

// updateBalance checks that no update is lost or counted twice: what a client computed must equal
// the sum of its committed updates, pending updates and error-feedback residual.
type updateBalance struct {
	cfg               config.Config
	codec             *compress.Codec[float32]
	committedVersions map[updateID]uint64
	computedUpdates   map[updateID]bool // updates that clients computed
	imbalanceByClient [][]float32       // by client: committed + pending + residual - computed
}

// checkUpdateConservation returns the largest imbalance of any client in any parameter. It skips
// the worker that may be restored from an older folder, since that worker loses state by design.
func (c *cluster) checkUpdateConservation(committed map[updateID]uint64) float64 {
	b, err := c.computeUpdateBalance(committed)
	if err != nil {
		c.reportFinding("summing the clients' updates: %v", err)
		return 0
	}
	if !c.recordsFullLog() {
		return c.checkTotalConservation(b)
	}
	worst := 0.0
	for _, w := range c.topology.Workers {
		if w.ID == c.workerThatLostState() {
			continue
		}
		for client := range w.Clients.All() {
			off := b.maxImbalance(client)
			if worst = max(worst, off); off > roundingTolerance {
				c.reportFinding("client %d of %s: computed and accounted updates differ by %.3g", client, w.ID, off)
			}
		}
	}
	return worst
}

// checkTotalConservation checks the balance of all clients together, using the final model in place
// of the committed updates.
func (c *cluster) checkTotalConservation(b *updateBalance) float64 {
	model, err := record.ReadModel(filepath.Join(c.folder(c.nodes[0]), "run"))
	if err != nil {
		c.reportFinding("%v", err)
		return 0
	}
	for _, sum := range b.imbalanceByClient[1:] {
		vec.Add(b.imbalanceByClient[0], sum)
	}
	vec.Axpy(b.imbalanceByClient[0], -denseUpdatesPerWindow, model.X32)
	if b.maxImbalance(0) > roundingTolerance {
		c.reportFinding("computed and accounted updates of all clients differ by %.3g", b.maxImbalance(0))
	}
	return b.maxImbalance(0)
}

// workerThatLostState returns the worker that may be restarted with an older folder.
func (c *cluster) workerThatLostState() string { return c.workers[len(c.workers)-1] }

func (c *cluster) computeUpdateBalance(committed map[updateID]uint64) (*updateBalance, error) {
	cfg, err := config.Load("run.yaml", nil)
	if err != nil {
		return nil, err
	}
	b := &updateBalance{
		cfg: cfg, committedVersions: committed, computedUpdates: map[updateID]bool{},
		imbalanceByClient: make([][]float32, cfg.Clients.Count),
	}
	dim := cfg.Problem.Config.(none.Config).Dim
	if b.codec, err = compress.NewCodec[float32](cfg.Compress, dim, cfg.Seed); err != nil {
		return nil, err
	}
	for i := range b.imbalanceByClient {
		b.imbalanceByClient[i] = make([]float32, dim)
	}
	if !c.recordsFullLog() {
		for id := range committed {
			b.computedUpdates[id] = true
		}
	} else if err := b.addCommittedUpdates(); err != nil {
		return nil, err
	}
	for _, w := range c.topology.Workers {
		c.scanWorkerLog(w.ID, func(e updateEvent) { b.computedUpdates[e.id] = true })
		for client := range w.Clients.All() {
			if err := b.addSavedState(c.folder(w.ID), client); err != nil {
				return nil, err
			}
		}
	}
	noise := make([]float32, dim)
	for id := range b.computedUpdates {
		none.Noise(noise, fleet.Round(cfg.Seed, uint32(id.client), id.round))
		for i, v := range noise {
			b.imbalanceByClient[id.client][i] -= v
		}
	}
	return b, nil
}

// addUpdateFrames adds an update's frames.
func (b *updateBalance) addUpdateFrames(client uint32, frames []byte) error {
	all, err := b.codec.Frames(nil, frames)
	for _, f := range all {
		b.codec.Add(b.imbalanceByClient[client], 1, f)
	}
	return err
}

// addCommittedUpdates adds the committed updates, from the recorded log.
func (b *updateBalance) addCommittedUpdates() error {
	logs, err := filepath.Glob("state/*/ledger")
	if err != nil {
		return err
	}
	var faults []error
	err = replay.ReadUpdates(logs, func(client uint32, round uint64, frames []byte) {
		if id := (updateID{uint64(client), round}); b.committedVersions[id] > 0 && !b.computedUpdates[id] {
			b.computedUpdates[id] = true
			faults = append(faults, b.addUpdateFrames(client, frames))
		}
	})
	return errors.Join(append(faults, err)...)
}

// addSavedState adds the residual and the pending updates that a client saved on disk.
func (b *updateBalance) addSavedState(dir string, client uint32) error {
	kept, err := worker.ReadClientState(worker.Config{Dir: dir, Run: b.cfg}, b.codec, client)
	if kept == nil || err != nil {
		return err
	}
	for i, v := range kept.Memory.Owed() {
		b.imbalanceByClient[client][i] += v
	}
	for _, u := range kept.Pending {
		id := updateID{uint64(client), u.Seq}
		b.computedUpdates[id] = true
		if b.committedVersions[id] == 0 {
			if err := b.addUpdateFrames(client, u.Frames); err != nil {
				return err
			}
		}
	}
	return nil
}

func (b *updateBalance) maxImbalance(client uint32) (worst float64) {
	for _, v := range b.imbalanceByClient[client] {
		worst = max(worst, math.Abs(float64(v)))
	}
	return worst
}
