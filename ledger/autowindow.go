package ledger

import (
	"math"
	"slices"

	"weir/aggregate"
	"weir/internal/wire"
)

const (
	// maxWindowsPerCycle makes a client wait an eighth of the median cycle for its window, on average.
	// More windows would mean more versions to download.
	maxWindowsPerCycle = 4
	// minMeasuredClients steadies the median in a run with few active clients.
	minMeasuredClients = 32
)

// autoWindow times the windows of aggregate.window: auto; see docs/aggregation.md#the-automatic-window.
// It ignores declared cycle times, so a simulation measures as a cluster does.
type autoWindow struct {
	hasUpdateMemory bool
	period          int64 // nanoseconds; 0 until the first window has closed
	deadline        int64 // of the open window; aggregate.Never while that is empty, or the first
	// cycles holds the newest cycle of each client that has reported recently, oldest first. Until the
	// open window closes, it may also hold an earlier cycle of the window's clients.
	cycles []measuredCycle
}

// measuredCycle is the time from a client's assignment to the arrival of its update.
type measuredCycle struct {
	client      uint32
	nanoseconds int64
}

// newAutoWindow returns nil unless c has aggregate.window: auto.
func newAutoWindow(c *Config) *autoWindow {
	if !c.hasAutoWindow() {
		return nil
	}
	_, hasUpdateMemory := c.Aggregate.Memory.(aggregate.MeanMemory)
	return &autoWindow{hasUpdateMemory: hasUpdateMemory, deadline: aggregate.Never}
}

func (c *Config) hasAutoWindow() bool {
	return c.Aggregate.Policy == aggregate.FedFix{Window: aggregate.AutoWindow}
}

func (w *autoWindow) recordCycle(client uint32, nanoseconds int64) {
	w.cycles = append(w.cycles, measuredCycle{client, nanoseconds})
}

// scheduleDeadline ends a window that has got an update at the next multiple of the period after it
// opened. An empty window has no deadline, so rounds that become longer cause no stream of ticks.
func (w *autoWindow) scheduleDeadline(opened, now int64) {
	if w.period > 0 && w.deadline == aggregate.Never {
		w.deadline = opened + max(1, (now-opened+w.period-1)/w.period)*w.period
	}
}

// isFull reports whether a window closes before its deadline. The first window takes about the median
// cycle. A later one has no reason to wait once every slot has delivered, which also ends a period
// that was measured during an outage.
func (w *autoWindow) isFull(arrived, awaited, slots int) bool {
	if w.period == 0 {
		return arrived >= awaited
	}
	return awaited == 0 || arrived >= slots
}

// closeWindow measures the period of the next window. It takes O(slots log slots) time.
func (w *autoWindow) closeWindow(slots int, isPresent func(client uint32) bool) {
	w.deadline = aggregate.Never
	isCounted, first := map[uint32]bool{}, len(w.cycles)
	var times []int64
	for _, c := range slices.Backward(w.cycles) {
		if len(times) < max(minMeasuredClients, 2*slots) && !isCounted[c.client] && isPresent(c.client) {
			first--
			w.cycles[first], isCounted[c.client], times = c, true, append(times, c.nanoseconds)
		}
	}
	if w.cycles = slices.Delete(w.cycles, 0, first); len(times) > 0 {
		w.period = max(1, int64(math.Ceil(float64(findMedian(times))/w.countWindowsPerCycle(slots))))
	}
}

// countWindowsPerCycle returns the number of windows in the median cycle. An update memory adapts its
// step to the window. Without one, every version is a full step, and few clients bear few of those.
func (w *autoWindow) countWindowsPerCycle(slots int) float64 {
	if w.hasUpdateMemory {
		return maxWindowsPerCycle
	}
	return min(maxWindowsPerCycle, max(1, math.Sqrt(float64(slots))/2))
}

func (w *autoWindow) appendSnapshot(out *snapshotWriter) {
	out.putUints(uint64(w.period), uint64(w.deadline), uint64(len(w.cycles)))
	for _, c := range w.cycles {
		out.putUints(uint64(c.client), uint64(c.nanoseconds))
	}
}

// restoreSnapshot marks r as failed if a cycle belongs to none of the clients.
func (w *autoWindow) restoreSnapshot(r *wire.Reader, clients int) {
	w.period, w.deadline = int64(r.Uint64()), int64(r.Uint64())
	w.cycles = make([]measuredCycle, r.Count(2*8))
	for i := range w.cycles {
		client := r.Uint64()
		w.cycles[i] = measuredCycle{uint32(client), int64(r.Uint64())}
		r.Failed = r.Failed || client >= uint64(clients)
	}
}
