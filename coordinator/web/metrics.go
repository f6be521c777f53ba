package web

import (
	"cmp"
	"math"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"weir/replica"
	"weir/staleness"
)

// MetricValues holds the current values of a node's Prometheus metrics. To add a metric, add a field
// here, set it in the node, and add a line to metrics and to docs/metrics.md.
type MetricValues struct {
	Syncs     int                 // number of raft's disk syncs
	SyncTime  time.Duration       // total duration of all syncs
	SyncTimes map[float64]float64 // sync latency in seconds by quantile, over the last thousand syncs
	Syncing   time.Duration       // duration of the sync in progress; 0 if there is none
	Election  time.Duration       // election timeout
	Hangs     bool                // the disk has hung; the fields below are unset, because reading them could block

	Run        Status // without the lists of nodes and clients
	Node       NodeStatus
	Clients    map[string]int // number of clients in each state
	Staleness  staleness.Histogram
	Committed  uint64            // raft's commit index
	Refusals   map[string]uint64 // rejected messages by reason
	Verdicts   map[Verdict]uint64
	ClockJumps uint64
	Expires    time.Time      // expiry of the node's certificate; zero without a certificate
	Alarms     map[string]int // number of active alarms of each kind
	Free       uint64         // free bytes on the node's disk; 0 if unknown
	HidesSizes bool           // client-level privacy withholds the sizes of updates
}

// Verdict holds the labels under which the ledger's decision on an update is counted.
type Verdict struct{ Verdict, Reason string }

// metric pairs a Prometheus descriptor with the function that reads the metric's values.
type metric struct {
	desc    *prometheus.Desc
	collect func(m *MetricValues, d *prometheus.Desc, to chan<- prometheus.Metric)
}

// metrics lists the metrics in the order of docs/metrics.md, which documents them.
var metrics = []metric{
	labelledGauge("run_info", "Names of the run and of this node.", func(m *MetricValues, set emitFunc) { set(1, m.Run.Run, m.Run.Node) }, "run", "node"),
	gauge("run_time_seconds", "Time elapsed since the run started.", func(m *MetricValues) float64 { return m.Run.Time }),
	gauge("run_done_ratio", "Progress towards the nearest stop condition.", func(m *MetricValues) float64 { return m.Run.Done }),
	gauge("run_over", "Whether the run has stopped.", func(m *MetricValues) float64 { return boolToFloat(m.Run.Stopped != "") }),
	labelledGauge("run_waiting", "1 for the kind of wait in which the leader finds the run.", func(m *MetricValues, set emitFunc) {
		for _, code := range replica.WaitCodes {
			set(boolToFloat(m.Run.Wait != nil && m.Run.Wait.Code == code), string(code))
		}
	}, "code"),
	gauge("run_awaited_clients", "Number of clients that the leader waits for.", func(m *MetricValues) float64 {
		return float64(len(cmp.Or(m.Run.Wait, new(replica.Wait)).Clients))
	}),
	counter("versions_total", "Committed model versions.", func(m *MetricValues) uint64 { return m.Run.Version }),
	labelledCounter("updates_total", "Updates applied by this process, by the ledger's verdict and reason.", func(m *MetricValues, set emitFunc) {
		for by, n := range m.Verdicts {
			set(float64(n), by.Verdict, by.Reason)
		}
	}, "verdict", "reason"),
	counter("updates_committed_total", "Updates aggregated into the model.", func(m *MetricValues) uint64 {
		return m.Run.Updates.Committed
	}),
	gauge("window_updates", "Updates in the open aggregation window.", func(m *MetricValues) float64 { return float64(m.Run.Window) }),
	{newDescriptor("update_staleness_versions", "Staleness of admitted updates, in versions."), collectStaleness},
	omitIfSizesAreHidden(counter("received_bytes_total", "Bytes of updates received from clients.",
		func(m *MetricValues) uint64 { return m.Run.BytesUp })),
	counter("sent_bytes_total", "Bytes of model versions sent to clients.", func(m *MetricValues) uint64 { return m.Run.BytesDown }),
	gauge("train_loss", "Mean training loss of the newest version's updates.",
		func(m *MetricValues) float64 { return m.Run.TrainLoss }),
	labelledGauge("evaluation", "Metrics of the newest evaluation.", func(m *MetricValues, set emitFunc) {
		for name, value := range m.Run.Metrics {
			set(value, name)
		}
	}, "metric"),
	labelledGauge("clients", "Number of clients in each state.", func(m *MetricValues, set emitFunc) {
		for _, state := range []string{Absent, Joined, Idle, Working, Waiting, Finished} {
			set(float64(m.Clients[state]), state)
		}
	}, "state"),
	labelledGauge("alarms", "Number of active alarms of each kind.", func(m *MetricValues, set emitFunc) {
		for _, kind := range []string{
			HungClient, SlowClient, SlowLink, SlowDisk, LateClient, FailingClient, LargeUpdates, WorkerDisk,
			FullDisk, ExpiringKeys, RepeatedElections, LaggingNode, LeaderLink,
		} {
			set(float64(m.Alarms[kind]), kind)
		}
	}, "kind"),
	labelledCounter("refusals_total", "Messages rejected by this process, by reason.", func(m *MetricValues, set emitFunc) {
		for reason, n := range m.Refusals {
			set(float64(n), reason)
		}
	}, "reason"),
	counter("clock_jumps_total", "Jumps of the system clock.", func(m *MetricValues) uint64 { return m.ClockJumps }),
	gauge("certificate_expiry_timestamp_seconds", "When the node's certificate expires.", func(m *MetricValues) float64 {
		if m.Expires.IsZero() {
			return math.NaN()
		}
		return float64(m.Expires.Unix())
	}),
	gauge("disk_free_bytes", "Free space on the disk that holds the node's folder.", func(m *MetricValues) float64 {
		if m.Free == 0 {
			return math.NaN()
		}
		return float64(m.Free)
	}),
	labelledGauge("raft_role", "1 for the node's role, 0 for the others.", func(m *MetricValues, set emitFunc) {
		for _, role := range []string{RoleLeader, RoleFollower, RoleCandidate, RoleLearner} {
			set(boolToFloat(role == m.Node.Role), role)
		}
	}, "role"),
	gauge("raft_term", "Current raft term.", func(m *MetricValues) float64 { return float64(m.Node.Term) }),
	gauge("raft_last_contact_seconds", "Time since the last contact with the leader; 0 on the leader.", func(m *MetricValues) float64 {
		if m.Node.LastContact < 0 {
			return math.NaN()
		}
		return float64(m.Node.LastContact) / 1e3
	}),
	gauge("raft_applied_index", "Index of the last log entry applied on this node.",
		func(m *MetricValues) float64 { return float64(m.Node.Applied) }),
	gauge("raft_commit_index", "Index of the last log entry that this node knows to be committed.",
		func(m *MetricValues) float64 { return float64(m.Committed) }),
	omitIfSizesAreHidden(gauge("log_since_snapshot_bytes", "Bytes appended to the log since the last snapshot.",
		func(m *MetricValues) float64 { return float64(m.Node.LogBytes) })),
}

// diskMetrics are the metrics that remain available while the disk hangs.
var diskMetrics = []metric{
	{newDescriptor("log_sync_seconds", "Latency of raft's disk syncs; quantiles cover the last thousand."), collectSyncLatency},
	gauge("log_sync_pending_seconds", "How long the node has been waiting for its disk.",
		func(m *MetricValues) float64 { return m.Syncing.Seconds() }),
	gauge("raft_election_timeout_seconds", "How long a candidate waits for votes.",
		func(m *MetricValues) float64 { return m.Election.Seconds() }),
}

func newDescriptor(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("weir_"+name, help, labels, nil)
}

// gauge defines a gauge without labels. A NaN value is omitted.
func gauge(name, help string, value func(*MetricValues) float64) metric {
	return labelledGauge(name, help, func(m *MetricValues, set emitFunc) {
		if v := value(m); !math.IsNaN(v) {
			set(v)
		}
	})
}

func counter(name, help string, value func(*MetricValues) uint64) metric {
	return labelledCounter(name, help, func(m *MetricValues, set emitFunc) { set(float64(value(m))) })
}

// omitIfSizesAreHidden wraps a metric that depends on the sizes of updates.
func omitIfSizesAreHidden(inner metric) metric {
	return metric{inner.desc, func(m *MetricValues, d *prometheus.Desc, to chan<- prometheus.Metric) {
		if !m.HidesSizes {
			inner.collect(m, d, to)
		}
	}}
}

// emitFunc emits one sample with the given label values.
type emitFunc func(v float64, labels ...string)

func labelledGauge(name, help string, read func(*MetricValues, emitFunc), labels ...string) metric {
	return newMetric(prometheus.GaugeValue, name, help, read, labels)
}

func labelledCounter(name, help string, read func(*MetricValues, emitFunc), labels ...string) metric {
	return newMetric(prometheus.CounterValue, name, help, read, labels)
}

func newMetric(kind prometheus.ValueType, name, help string, read func(*MetricValues, emitFunc), labels []string) metric {
	return metric{newDescriptor(name, help, labels...), func(m *MetricValues, d *prometheus.Desc, to chan<- prometheus.Metric) {
		read(m, func(v float64, labels ...string) { to <- prometheus.MustNewConstMetric(d, kind, v, labels...) })
	}}
}

func boolToFloat(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

func collectSyncLatency(m *MetricValues, d *prometheus.Desc, to chan<- prometheus.Metric) {
	to <- prometheus.MustNewConstSummary(d, uint64(m.Syncs), m.SyncTime.Seconds(), m.SyncTimes)
}

// stalenessHistogramBounds are the upper bounds of the histogram's buckets, in versions. All are
// below the last bin of the ledger's own histogram.
var stalenessHistogramBounds = []int{0, 1, 2, 3, 5, 8, 13, 21, 34, 55, 89, 144, 233}

func collectStaleness(m *MetricValues, d *prometheus.Desc, to chan<- prometheus.Metric) {
	buckets := map[float64]uint64{}
	var below uint64
	next := 0
	for _, bound := range stalenessHistogramBounds {
		for ; next <= bound; next++ {
			below += m.Staleness.Counts[next]
		}
		buckets[float64(bound)] = below
	}
	to <- prometheus.MustNewConstHistogram(d, m.Staleness.Total(), float64(m.Staleness.Sum), buckets)
}

// metricsHandler serves the node's metrics to Prometheus.
func metricsHandler(n Node) http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(
		exporter{n.MetricValues},
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	)
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{MaxRequestsInFlight: 4, Timeout: 10 * time.Second})
}

// exporter is a prometheus.Collector that reads the node's own counters at every scrape, so that no
// second set of counters is needed.
type exporter struct{ readValues func() MetricValues }

// Describe sends the descriptor of every metric.
func (exporter) Describe(to chan<- *prometheus.Desc) {
	for _, of := range [][]metric{metrics, diskMetrics} {
		for _, m := range of {
			to <- m.desc
		}
	}
}

// Collect reads all metrics, or only diskMetrics while the disk hangs.
func (x exporter) Collect(to chan<- prometheus.Metric) {
	now := x.readValues()
	shown := diskMetrics
	if !now.Hangs {
		shown = append(shown[:len(shown):len(shown)], metrics...)
	}
	for _, m := range shown {
		m.collect(&now, m.desc, to)
	}
}
