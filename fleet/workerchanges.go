package fleet

import (
	"maps"
	"slices"
)

// findSlowestWorker returns the worker whose median client has the largest value, that value, and
// the value of the median worker. The name is "" unless the machines name two workers or more.
func (m *Machines) findSlowestWorker(value func(*Machine) float64) (name string, slowest, median float64) {
	byWorker := map[string][]float64{}
	for i := range m.Clients {
		if c := &m.Clients[i]; c.Worker != "" {
			byWorker[c.Worker] = append(byWorker[c.Worker], value(c))
		}
	}
	if len(byWorker) < 2 {
		return "", 0, 0
	}
	var medians []float64
	for _, worker := range slices.Sorted(maps.Keys(byWorker)) {
		own := lowerMedian(byWorker[worker])
		if medians = append(medians, own); own > slowest {
			name, slowest = worker, own
		}
	}
	return name, slowest, lowerMedian(medians)
}

func lowerMedian(values []float64) float64 {
	return slices.Sorted(slices.Values(values))[(len(values)-1)/2]
}

// workerChanges returns the what-if scenarios that repair one worker, or the nodes' links.
func (m *Machines) workerChanges() (all []Change) {
	if name, slowest, median := m.findSlowestWorker(func(c *Machine) float64 { return c.Typical()[computeTimeIndex] }); name != "" {
		all = append(all, m.hypotheticalChange(name+" at median speed", func(_ int, c *Machine) {
			if c.Worker == name {
				c.editRoundTimes(func(t *Times) { t[computeTimeIndex] *= median / slowest })
			}
		}))
	}
	name, _, _ := m.findSlowestWorker(func(c *Machine) float64 {
		t := c.Typical()
		return t[delayBeforeIndex] - t[logDelayIndex] + t[delayAfterIndex]
	})
	if len(m.Workers) == 1 { // its transfer times are in its bandwidth, not in its rounds
		name = m.Workers[0].Name
	}
	if name != "" {
		change := m.hypotheticalChange("link of "+name+" without delay", func(_ int, c *Machine) {
			if c.Worker == name {
				c.removeLinkDelay()
			}
		})
		change.Machines.Workers = slices.DeleteFunc(slices.Clone(m.Workers), func(w WorkerLink) bool { return w.Name == name })
		all = append(all, change)
	}
	if m.Nodes.Link > 0 {
		change := m.hypotheticalChange("nodes' links twice as fast", func(int, *Machine) {})
		change.Machines.Nodes.Link *= 2
		all = append(all, change)
	}
	return all
}

// removeLinkDelay leaves only the log's delay between a client's rounds.
func (m *Machine) removeLinkDelay() {
	m.Up, m.Down = 0, 0
	m.editRoundTimes(func(t *Times) {
		t[delayBeforeIndex], t[requestDelayIndex], t[delayAfterIndex] = t[logDelayIndex], t[logDelayIndex], 0
	})
}
