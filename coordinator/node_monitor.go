package coordinator

import (
	"context"
	"maps"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"weir/config"
	"weir/coordinator/alarms"
	"weir/coordinator/linkmeter"
	"weir/coordinator/quorum"
	"weir/coordinator/web"
	"weir/ledger"
	"weir/record"
)

// nodeMonitor watches this node's disk, link, clock and certificate, and polls the other nodes. It is
// safe for concurrent use.
type nodeMonitor struct {
	cfg        *Config
	log        *zap.Logger
	counters   *counters
	alarms     *alarms.Board
	statusView *atomic.Pointer[statusView]
	isLeader   func() bool
	quorum     *quorum.Server // set before raft starts
	peers      *web.PeerPoller
}

// pollPeers returns the reports of the members that answer.
func (o *nodeMonitor) pollPeers(ctx context.Context, members []quorum.Member) web.Reports {
	return o.peers.Poll(ctx, o.cfg.webMembers(members), o.quorum.IsInContact)
}

// How often the wall clock is checked, and the smallest change that counts as a jump. NTP slews by
// only half a millisecond per second.
const (
	clockCheckInterval = time.Second
	clockJumpThreshold = 500 * time.Millisecond
)

// watchNodes periodically refreshes raft's timeouts, the clock samples, this node's alarms and the
// other nodes' reports, until ctx is done.
func (o *nodeMonitor) watchNodes(ctx context.Context, forwardClockSamples func([]quorum.PeerReply)) {
	tick := time.NewTicker(quorum.PollInterval)
	defer tick.Stop()
	var last quorum.SyncStats
	for {
		forwardClockSamples(o.quorum.TuneTimeouts(ctx))
		o.checkCertificateExpiry()
		troubles := o.quorum.FindTroubles()
		o.alarms.SetClusterTroubles(troubles.Elections, troubles.Lag)
		o.pollPeers(ctx, o.quorum.Members()) // caches a report to show if a node goes down
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if o.quorum.CheckDisk() != nil {
			continue
		}
		if o.cfg.Dir != "" {
			o.alarms.CheckFreeSpace(o.cfg.Node, o.cfg.freeDiskSpace(o.cfg.Dir))
		}
		now := o.quorum.SyncStats()
		if now.Count > last.Count {
			o.alarms.RecordSyncLatency(o.cfg.Node, o.statusView.Load().run.Version, (now.Sum-last.Sum)/time.Duration(now.Count-last.Count))
		}
		last = now
	}
}

// checkCertificateExpiry raises an alarm some weeks before this node's certificate expires.
func (o *nodeMonitor) checkCertificateExpiry() {
	if o.cfg.Keys == nil {
		return
	}
	o.alarms.CheckCertificateExpiry(o.cfg.Node, time.Until(o.cfg.Keys.Expires))
}

// watchClockJumps logs and counts jumps of the wall clock until ctx is done. Jumps affect log
// timestamps and certificate checks, but not the run.
func (o *nodeMonitor) watchClockJumps(ctx context.Context) {
	tick := time.NewTicker(clockCheckInterval)
	defer tick.Stop()
	last := time.Now()
	lastWall := o.cfg.wallClock(last)
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		now := time.Now()
		nowWall := o.cfg.wallClock(now)
		if jump := nowWall.Sub(lastWall) - now.Sub(last); jump.Abs() > clockJumpThreshold {
			o.counters.clockJumps.Add(1)
			o.log.Warn("system clock jumped or the machine was suspended; the run's timing is unaffected", zap.Duration("by", jump))
		}
		last, lastWall = now, nowWall
	}
}

// measureOwnLoad returns the load on this node's disk and link.
func (o *nodeMonitor) measureOwnLoad() record.Node {
	load := record.Node{Name: o.cfg.Node, IsLeader: o.isLeader()}
	if d := o.quorum.SyncStats(); d.Count > 0 {
		load.SyncSeconds = d.Sum.Seconds() / float64(d.Count)
	}
	load.In, load.Out = o.counters.link.SummariseTraffic()
	return load
}

// runLinkMeter samples this machine's traffic while the run is in progress, until ctx is done.
func (o *nodeMonitor) runLinkMeter(ctx context.Context) {
	if _, hidesSizes := o.cfg.Run.Privacy.Client(); hidesSizes || !o.hasNetworkAddress() {
		return
	}
	var saturation linkmeter.SaturationDetector
	tick := time.NewTicker(linkmeter.SampleInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		var counters linkmeter.Counters
		if v := o.statusView.Load(); v.started && v.run.Stopped == "" {
			counters = linkmeter.ReadCounters()
		}
		o.counters.link.AddSample(time.Now(), counters)
		last, committed, slowestSync := o.quorum.ReadLogProgress()
		if counters == nil || !o.isLeader() || 2*slowestSync >= linkmeter.MinCommitDelay { // two writes would explain the delay
			saturation = linkmeter.SaturationDetector{}
		}
		o.alarms.SetLeaderLink(o.cfg.Node, saturation.AddSample(linkmeter.LeaderSample{
			At: time.Now(), LastIndex: last, CommitIndex: committed,
			ProposedBytes: o.counters.proposedBytes.Load(), SentBytes: o.counters.link.CountSentBytes(),
		}))
	}
}

// hasNetworkAddress reports whether other machines can reach this node.
func (o *nodeMonitor) hasNetworkAddress() bool {
	for _, m := range o.cfg.Members {
		if host, _, err := net.SplitHostPort(m.Raft); m.ID == o.cfg.Node && err == nil {
			return !config.IsLoopback(host)
		}
	}
	return false
}

// wallTime returns t without its monotonic clock reading.
func wallTime(t time.Time) time.Time { return t.Round(0) }

// counters holds this node's local event counts, which are not replicated.
type counters struct {
	mu                   sync.Mutex
	rejectedByReason     map[string]uint64      // rejected messages by reason
	verdicts             map[web.Verdict]uint64 // verdicts of the entries that this node has applied
	preAggregatedUpdates atomic.Uint64          // updates that this node proposed only as part of a pre-aggregated sum
	proposedBytes        atomic.Uint64          // of the entries that this node has proposed
	clockJumps           atomic.Uint64          // jumps of the wall clock
	link                 linkmeter.Meter        // traffic of this node's machine
}

func newCounters() *counters {
	return &counters{rejectedByReason: map[string]uint64{}, verdicts: map[web.Verdict]uint64{}}
}

// countVerdict counts the ledger's verdict on an update.
func (c *counters) countVerdict(d *ledger.Decision) {
	by := web.Verdict{Verdict: d.Verdict.String()}
	if d.Verdict != ledger.Admitted {
		by.Reason = d.Reason.String()
	}
	c.mu.Lock()
	c.verdicts[by]++
	c.mu.Unlock()
}

// verdictCounts returns a copy of the counts by verdict and reason.
func (c *counters) verdictCounts() map[web.Verdict]uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.verdicts)
}

// countRejection counts a rejected message. Reasons must come from a small fixed set, because they
// become metric labels.
func (c *counters) countRejection(reason string) {
	c.mu.Lock()
	c.rejectedByReason[reason]++
	c.mu.Unlock()
}

// rejectionCounts returns a copy of the rejection counts by reason.
func (c *counters) rejectionCounts() map[string]uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.rejectedByReason)
}
