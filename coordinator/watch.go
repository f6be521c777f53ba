package coordinator

import (
	"context"
	"time"

	"weir/coordinator/quorum"
)

// watchNodes periodically refreshes raft's timeouts, the clock samples, this node's alarms and the
// other nodes' reports, until ctx is done.
func (n *node[T]) watchNodes(ctx context.Context) {
	tick := time.NewTicker(quorum.PollInterval)
	defer tick.Stop()
	var last quorum.SyncStats
	for {
		answers := n.quorum.TuneTimeouts(ctx)
		n.mu.Lock()
		if l := n.leader.Load(); l != nil {
			l.pendingEvents.clockSamples = append(l.pendingEvents.clockSamples, answers...)
		}
		n.mu.Unlock()
		n.checkCertificateExpiry()
		n.peerStatusPoller.Poll(ctx, n.cfg.webMembers(n.quorum.Members())) // caches a report to show if a node goes down
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if n.quorum.CheckDisk() != nil {
			continue
		}
		if n.cfg.Dir != "" {
			n.alarms.CheckFreeSpace(n.cfg.Node, n.cfg.freeDiskSpace(n.cfg.Dir))
		}
		now := n.quorum.SyncStats()
		if now.Count > last.Count {
			n.alarms.RecordSyncLatency(n.cfg.Node, n.statusView.Load().run.Version, (now.Sum-last.Sum)/time.Duration(now.Count-last.Count))
		}
		last = now
	}
}

// checkCertificateExpiry raises an alarm some weeks before this node's certificate expires.
func (n *node[T]) checkCertificateExpiry() {
	if n.cfg.Keys == nil {
		return
	}
	n.alarms.CheckCertificateExpiry(n.cfg.Node, time.Until(n.cfg.Keys.Expires))
}
