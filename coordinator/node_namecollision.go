package coordinator

import (
	"context"
	"fmt"
	"time"

	"go.uber.org/zap"

	"weir/protocol"
	"weir/transport"
)

// Two runs on a shared NATS server may have the same name. Their messages do not mix, because every
// subject contains the run's id, but a worker could not tell which run to join. A new run therefore
// first listens for other leaders' heartbeats, and fails if its name is in use. If two runs start
// at the same time, the run with the lower id wins.

// nameCollisionWait is how long a new run listens for other runs with the same name.
const nameCollisionWait = 8 * protocol.BeatEvery

// watchNameCollisions stops the node if another run already uses this name, and otherwise allows
// the run to start.
func (n *node[T]) watchNameCollisions(ctx context.Context) {
	beats := make(chan protocol.Beat, 16)
	subscription, err := n.cfg.Conn.Subscribe(n.subjects.Beat(), "", func(m transport.Message) {
		var b protocol.Beat
		if protocol.Decode(m.Data, &b) == nil {
			select {
			case beats <- b:
			default: // dropping is harmless: heartbeats repeat
			}
		}
	})
	if err != nil {
		n.cancelWithError(err)
		return
	}
	defer subscription.Close()
	select {
	case <-ctx.Done():
		return
	case <-n.genesisApplied:
	}
	own := n.runID()
	waitOver := time.After(nameCollisionWait)
	var nameOwner *protocol.Beat // heartbeat of another run that has priority for the name
	lastWarnedRun := own
	for {
		select {
		case <-ctx.Done():
			return
		case b := <-beats:
			switch {
			case b.Run == own:
			case waitOver != nil && (!b.Listening || b.Run < own):
				nameOwner = &b
			case waitOver == nil && lastWarnedRun != b.Run:
				lastWarnedRun = b.Run
				n.log.Warn("another run with the same name started on this NATS server; that run will be refused", zap.String("its leader", b.Node),
					zap.String("its id", b.Run))
			}
		case <-waitOver:
			if nameOwner != nil {
				n.cancelWithError(fmt.Errorf("node %s: another run called %s uses this NATS server, led by %s: set a unique name with run: in the cluster file",
					n.cfg.Node, n.subjects.RunName(), nameOwner.Node))
				return
			}
			waitOver = nil
			n.mu.Lock()
			n.nameIsUnique = true
			if l := n.leader.Load(); l != nil {
				l.wakeLoop()
			}
			n.mu.Unlock()
		}
	}
}

// runID returns the run's id. The genesis entry must have been applied.
func (n *node[T]) runID() string { return n.statusView.Load().genesis.Run }
