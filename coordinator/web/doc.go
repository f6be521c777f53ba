// Package web serves the HTTP pages of a coordinator node: the live page, the state of the run as
// JSON, metrics for Prometheus, and health checks. It takes values from the node (Node) and knows
// nothing of raft, the ledger or NATS. OpenTelemetry collectors read the metrics for Prometheus, so
// weir needs no exporter.
//
// Neighbours requests the state of the other nodes. Asker requests the status of a cluster from
// outside, as weir status does.
package web

import (
	"context"

	"go.uber.org/zap"

	"weir/keys"
	"weir/record"
)

// Node provides the values that the site shows. Its methods may be called concurrently.
type Node interface {
	// Started is closed when the node takes part in the run. Only Starting is called before.
	Started() <-chan struct{}
	// Starting says what the node does until then, such as "reads its log".
	Starting() string
	// Ready returns why the node is not ready, or nil.
	Ready(ctx context.Context) error
	// Status is the state of the cluster and the run.
	Status(ctx context.Context) Status
	// Report is this node's part of the state.
	Report() Report
	// SoFar has the data of the live page's charts.
	SoFar() (*record.History, record.Summary)
	// Measures has the values of the metrics.
	Measures() Measures
}

// Member is a node of the cluster.
type Member struct {
	ID   string
	Raft string // address of its raft, host:port
	URL  string // of its HTTP server; empty for none
}

// Config configures the site of a node.
type Config struct {
	Node    string // name of the node
	Members []Member
	Keys    *keys.Folder // for access control; nil for a cluster without keys
	Log     *zap.Logger
}
