package web

import (
	"math"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"weir/staleness"
)

// Measures has the values of a node's metrics. To add a metric, add its value here, where the node
// sets it, a line to metrics, and one to docs/metrics.md.
type Measures struct {
	Syncs     int                 // writes of raft's to the disk
	SyncTime  time.Duration       // of all of them
	SyncTimes map[float64]float64 // seconds by quantile, of the newest thousand
	Syncing   time.Duration       // of the present write; 0 for none
	Election  time.Duration       // election timeout
	Hangs     bool                // the disk hangs: what follows is missing, since reading it could wait for the disk

	Run        Status // without nodes and clients
	Node       NodeStatus
	Clients    map[string]int // by state
	Staleness  staleness.Histogram
	Committed  uint64            // newest entry of the log that is known to be committed
	Refusals   map[string]uint64 // messages by reason
	Verdicts   map[Verdict]uint64
	ClockJumps uint64
	Expires    time.Time      // of the node's certificate; zero without one
	Alarms     map[string]int // by kind
	Free       uint64         // bytes on the node's disk; 0 if unknown
}

// Verdict is a verdict on an update with its reason.
type Verdict struct{ Verdict, Reason string }

// metric is a metric and how its values follow from the measures.
type metric struct {
	desc *prometheus.Desc
	read func(m *Measures, d *prometheus.Desc, to chan<- prometheus.Metric)
}

// The metrics, in the order of docs/metrics.md, which says what each means.
var metrics = []metric{
	gauges("run_info", "Which run this is, and which node.", func(m *Measures, set set) { set(1, m.Run.Run, m.Run.Node) }, "run", "node"),
	gauge("run_time_seconds", "How long the run has been going on.", func(m *Measures) float64 { return m.Run.Time }),
	gauge("run_done_ratio", "How much of the run is over, by the nearest of its bounds.", func(m *Measures) float64 { return m.Run.Done }),
	gauge("run_over", "Whether the run has stopped.", func(m *Measures) float64 { return one(m.Run.Stopped != "") }),
	counter("versions_total", "Versions that were committed.", func(m *Measures) uint64 { return m.Run.Version }),
	counters("updates_total", "Updates in the log by what the ledger decided, as this process applied them.", func(m *Measures, set set) {
		for by, n := range m.Verdicts {
			set(float64(n), by.Verdict, by.Reason)
		}
	}, "verdict", "reason"),
	counter("updates_committed_total", "Updates that are in the model.", func(m *Measures) uint64 { return m.Run.Updates.Committed }),
	gauge("window_updates", "Updates in the open window.", func(m *Measures) float64 { return float64(m.Run.Window) }),
	{describe("update_staleness_versions", "How stale the admitted updates were."), readStaleness},
	counter("received_bytes_total", "Bytes of updates that clients sent.", func(m *Measures) uint64 { return m.Run.BytesUp }),
	counter("sent_bytes_total", "Bytes that brought versions to clients.", func(m *Measures) uint64 { return m.Run.BytesDown }),
	gauge("train_loss", "Mean loss at which the newest version's updates were trained.",
		func(m *Measures) float64 { return m.Run.TrainLoss }),
	gauges("evaluation", "The newest evaluation.", func(m *Measures, set set) {
		for name, value := range m.Run.Metrics {
			set(value, name)
		}
	}, "metric"),
	gauges("clients", "Clients by what they do.", func(m *Measures, set set) {
		for _, state := range []string{Absent, Joined, Idle, Working, Waiting} {
			set(float64(m.Clients[state]), state)
		}
	}, "state"),
	gauges("alarms", "What has gone wrong while the run goes on.", func(m *Measures, set set) {
		for _, kind := range []string{
			HungClient, SlowClient, SlowLink, SlowDisk, LateClient, IdleClient, Failing, LargeUpdates, StaleUpdates, WorseFigure, FullDisk,
			ExpiringKeys,
		} {
			set(float64(m.Alarms[kind]), kind)
		}
	}, "kind"),
	counters("refusals_total", "Messages that this process turned away while it led or served.", func(m *Measures, set set) {
		for reason, n := range m.Refusals {
			set(float64(n), reason)
		}
	}, "reason"),
	counter("clock_jumps_total", "How often the machine's clock was set.", func(m *Measures) uint64 { return m.ClockJumps }),
	gauge("certificate_expiry_timestamp_seconds", "When the node's certificate expires.", func(m *Measures) float64 {
		if m.Expires.IsZero() {
			return math.NaN()
		}
		return float64(m.Expires.Unix())
	}),
	gauge("disk_free_bytes", "Space on the disk of the node's folder.", func(m *Measures) float64 {
		if m.Free == 0 {
			return math.NaN()
		}
		return float64(m.Free)
	}),
	gauges("raft_role", "1 for the node's role, 0 for the others.", func(m *Measures, set set) {
		for _, role := range []string{RoleLeader, RoleFollower, RoleCandidate, RoleLearner} {
			set(one(role == m.Node.Role), role)
		}
	}, "role"),
	gauge("raft_term", "Raft's term.", func(m *Measures) float64 { return float64(m.Node.Term) }),
	gauge("raft_last_contact_seconds", "Time since the leader was heard; 0 on the leader.", func(m *Measures) float64 {
		if m.Node.LastContact < 0 {
			return math.NaN()
		}
		return float64(m.Node.LastContact) / 1e3
	}),
	gauge("raft_applied_index", "The newest entry of the log that was applied here.",
		func(m *Measures) float64 { return float64(m.Node.Applied) }),
	gauge("raft_commit_index", "The newest entry of the log that this node knows to be committed.",
		func(m *Measures) float64 { return float64(m.Committed) }),
	gauge("log_since_snapshot_bytes", "How much the log grew since the last snapshot.",
		func(m *Measures) float64 { return float64(m.Node.LogBytes) }),
}

// diskMetrics are the metrics that are available while the disk hangs, too.
var diskMetrics = []metric{
	{describe("log_sync_seconds", "How long raft's writes to the disk took, the quantiles over the newest thousand."), readSyncs},
	gauge("log_sync_pending_seconds", "How long the node has been waiting for its disk.",
		func(m *Measures) float64 { return m.Syncing.Seconds() }),
	gauge("raft_election_timeout_seconds", "How long a candidate waits for votes.",
		func(m *Measures) float64 { return m.Election.Seconds() }),
}

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("weir_"+name, help, labels, nil)
}

// gauge is a metric with one value; NaN is none.
func gauge(name, help string, value func(*Measures) float64) metric {
	return gauges(name, help, func(m *Measures, set set) {
		if v := value(m); !math.IsNaN(v) {
			set(v)
		}
	})
}

func counter(name, help string, value func(*Measures) uint64) metric {
	return counters(name, help, func(m *Measures, set set) { set(float64(value(m))) })
}

// set sets the value for the given labels.
type set func(v float64, labels ...string)

func gauges(name, help string, read func(*Measures, set), labels ...string) metric {
	return labelled(prometheus.GaugeValue, name, help, read, labels)
}

func counters(name, help string, read func(*Measures, set), labels ...string) metric {
	return labelled(prometheus.CounterValue, name, help, read, labels)
}

func labelled(kind prometheus.ValueType, name, help string, read func(*Measures, set), labels []string) metric {
	return metric{describe(name, help, labels...), func(m *Measures, d *prometheus.Desc, to chan<- prometheus.Metric) {
		read(m, func(v float64, labels ...string) { to <- prometheus.MustNewConstMetric(d, kind, v, labels...) })
	}}
}

func one(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

func readSyncs(m *Measures, d *prometheus.Desc, to chan<- prometheus.Metric) {
	to <- prometheus.MustNewConstSummary(d, uint64(m.Syncs), m.SyncTime.Seconds(), m.SyncTimes)
}

// stalenessBounds are the upper bounds of the histogram's buckets, in versions; below the ledger's
// own last bin.
var stalenessBounds = []int{0, 1, 2, 3, 5, 8, 13, 21, 34, 55, 89, 144, 233}

func readStaleness(m *Measures, d *prometheus.Desc, to chan<- prometheus.Metric) {
	buckets := map[float64]uint64{}
	var below uint64
	next := 0
	for _, bound := range stalenessBounds {
		for ; next <= bound; next++ {
			below += m.Staleness.Counts[next]
		}
		buckets[float64(bound)] = below
	}
	to <- prometheus.MustNewConstHistogram(d, m.Staleness.Total(), float64(m.Staleness.Sum), buckets)
}

// metricsHandler shows the node to Prometheus.
func metricsHandler(n Node) http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(
		exporter{n.Measures},
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	)
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{MaxRequestsInFlight: 4, Timeout: 10 * time.Second})
}

// exporter reads the node's values at every scrape, so that nothing is counted twice.
type exporter struct{ measures func() Measures }

// Describe names every metric.
func (exporter) Describe(to chan<- *prometheus.Desc) {
	for _, of := range [][]metric{metrics, diskMetrics} {
		for _, m := range of {
			to <- m.desc
		}
	}
}

// Collect reads all metrics, or only diskMetrics while the disk hangs.
func (x exporter) Collect(to chan<- prometheus.Metric) {
	now := x.measures()
	shown := diskMetrics
	if !now.Hangs {
		shown = append(shown[:len(shown):len(shown)], metrics...)
	}
	for _, m := range shown {
		m.read(&now, m.desc, to)
	}
}
