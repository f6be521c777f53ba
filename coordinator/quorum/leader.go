package quorum

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"
)

// unreachableLogInterval is how often a leader repeats the warning about an unreachable node.
const unreachableLogInterval = time.Minute

// RunLeaderTasks performs the leader's membership duties until ctx is done: it admits new servers,
// promotes learners, and logs unreachable nodes.
func (s *Server) RunLeaderTasks(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { s.membership.runAdmission(ctx) })
	wg.Go(func() { s.logUnreachablePeers(ctx) })
	wg.Wait()
}

// logUnreachablePeers logs when heartbeats to a node fail and when they resume, until ctx is done.
// It replaces raft's own messages, which report every failed RPC, several times a second.
func (s *Server) logUnreachablePeers(ctx context.Context) {
	heartbeats := make(chan raft.Observation, 64)
	observer := raft.NewObserver(heartbeats, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.FailedHeartbeatObservation, raft.ResumedHeartbeatObservation:
			return true
		}
		return false
	})
	s.raft.RegisterObserver(observer)
	defer s.raft.DeregisterObserver(observer)
	lastWarning := map[raft.ServerID]time.Time{} // time of the last warning, by unreachable server
	for {
		select {
		case <-ctx.Done():
			return
		case o := <-heartbeats:
			switch h := o.Data.(type) {
			case raft.FailedHeartbeatObservation:
				if time.Since(lastWarning[h.PeerID]) >= unreachableLogInterval {
					lastWarning[h.PeerID] = time.Now()
					s.cfg.Log.Warn("a node is unreachable", zap.String("absent", string(h.PeerID)))
				}
			case raft.ResumedHeartbeatObservation:
				if _, absent := lastWarning[h.PeerID]; absent {
					delete(lastWarning, h.PeerID)
					s.cfg.Log.Info("a node is reachable again", zap.String("back", string(h.PeerID)))
				}
			}
		}
	}
}
