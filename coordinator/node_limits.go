package coordinator

import (
	"fmt"

	"weir/protocol"
)

// What a node needs for its workers. All may connect to one node, as after the loss of the others.
const (
	memoryBytesPerWorker = 450_000 // measured: buffers of NATS and TLS
	descriptorsPerWorker = 2
	baseDescriptors      = 128 // log files, the record, other nodes and pages
)

// EstimateConnectionBytes returns the memory that a node needs for this many workers, beyond
// EstimateNeed, whose slack covers a small run.
func EstimateConnectionBytes(workers int) int64 {
	return int64(max(0, workers-protocol.MaxSmallFleet)) * memoryBytesPerWorker
}

// countConnectingWorkers returns the number of workers that may connect to this node's own NATS server.
func (c *Config) countConnectingWorkers() int {
	if c.Shared {
		return 0
	}
	return len(c.Workers)
}

// checkDescriptors warns of a limit that is too low; 0 is unknown. The run may still work, since not all
// workers need come.
func (c *Config) checkDescriptors(limit uint64) {
	workers := c.countConnectingWorkers()
	if need := uint64(baseDescriptors + descriptorsPerWorker*workers); limit > 0 && limit < need {
		c.Log.Warn(fmt.Sprintf("this node may open %d files, but needs %d for %d workers, and refuses connections when it runs out: "+
			"raise the limit with ulimit -n, or LimitNOFILE under systemd", limit, need, workers))
	}
}
