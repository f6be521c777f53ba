// Package web serves a coordinator node's HTTP endpoints: the live dashboard page, the run's status
// as JSON, Prometheus metrics, and health checks. It reads all values through the Node interface
// and knows nothing of raft, the ledger or NATS. OpenTelemetry collectors can scrape Prometheus
// metrics, so weir needs no separate exporter.
//
// The package also has the HTTP clients with which a node polls the other nodes (peers.go), and
// with which weir status queries a cluster from outside (client.go).
package web

import (
	"context"

	"go.uber.org/zap"

	"weir/keys"
	"weir/record"
)

// Node provides the values that the HTTP endpoints serve. Its methods may be called concurrently.
type Node interface {
	// Started returns a channel that is closed once the node has started. Until then, only the
	// startup step is requested.
	Started() <-chan struct{}
	// StartupStep describes the current startup step, such as "is reading its log".
	StartupStep() string
	// Ready returns why the node is not ready, or nil.
	Ready(ctx context.Context) error
	// Status returns the status of the cluster and the run.
	Status(ctx context.Context) Status
	// Report returns the status that this node shares with the other nodes.
	Report() Report
	// ChartData returns the history and summary for the live page's charts.
	ChartData() (*record.History, record.Summary)
	// MetricValues returns the current values of the Prometheus metrics.
	MetricValues() MetricValues
	// SaveInterim saves the newest model and summary of an unfinished run in the node's folder.
	SaveInterim() error
}

// Member is a node of the cluster.
type Member struct {
	ID   string
	Raft string // raft address, as host:port
	URL  string // base URL of its HTTP server; empty if it has none
}

// Config configures a node's HTTP server.
type Config struct {
	Node    string // name of the node
	Members []Member
	Keys    *keys.Folder // for access control; nil for a cluster without keys
	Log     *zap.Logger
}
