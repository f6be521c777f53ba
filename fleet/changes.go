package fleet

import (
	"fmt"
	"slices"
)

// Change is a what-if scenario: the measured machines with one property changed.
type Change struct {
	Name     string
	Machines *Machines
}

// Changes returns what-if scenarios that each remove one possible bottleneck: a slow worker, slow
// clients, network delay, the coordinator's log, or outages. Scenarios that change nothing are omitted.
func (m *Machines) Changes() []Change {
	work := make([]float64, len(m.Clients))
	for i := range work {
		work[i] = m.Clients[i].Typical()[computeTimeIndex]
	}
	median := slices.Sorted(slices.Values(work))[(len(work)-1)/2]
	slowest := slices.Index(work, slices.Max(work))
	withoutLinks := m.hypotheticalChange("links without delay", func(_ int, c *Machine) { c.removeLinkDelay() })
	withoutLinks.Machines.Nodes, withoutLinks.Machines.Workers = NodeLinks{}, nil
	all := []Change{
		m.hypotheticalChange(fmt.Sprintf("client %d at median speed", slowest), func(i int, c *Machine) {
			if i == slowest {
				c.editRoundTimes(func(t *Times) { t[computeTimeIndex] *= median / work[i] })
			}
		}),
		m.hypotheticalChange("slower half at median speed", func(i int, c *Machine) {
			if work[i] > median {
				c.editRoundTimes(func(t *Times) { t[computeTimeIndex] *= median / work[i] })
			}
		}),
		withoutLinks,
		m.hypotheticalChange("log without delay", func(_ int, c *Machine) {
			c.editRoundTimes(func(t *Times) {
				t[delayBeforeIndex], t[requestDelayIndex], t[logDelayIndex] =
					t[delayBeforeIndex]-t[logDelayIndex], max(0, t[requestDelayIndex]-t[logDelayIndex]), 0
			})
		}),
		m.hypotheticalChange("no outages", func(_ int, c *Machine) { c.Outages = nil }),
	}
	seen := map[string]bool{m.Digest(): true}
	return slices.DeleteFunc(append(m.workerChanges(), all...), func(c Change) bool {
		digest := c.Machines.Digest()
		same := seen[digest]
		seen[digest] = true
		return same
	})
}

// hypotheticalChange returns a copy of the machines with edit applied to each. Declared cycle times
// change by as much as the typical round does.
func (m *Machines) hypotheticalChange(name string, edit func(i int, c *Machine)) Change {
	changed := &Machines{Seed: m.Seed, Clients: slices.Clone(m.Clients), Nodes: m.Nodes, Workers: m.Workers}
	for i := range changed.Clients {
		c := &changed.Clients[i]
		c.Rounds = slices.Clone(c.Rounds)
		old := c.typicalRoundSeconds()
		edit(i, c)
		if c.Cycle > 0 {
			c.Cycle = max(1e-9, c.Cycle+c.typicalRoundSeconds()-old)
		}
	}
	return Change{name, changed}
}

// typicalRoundSeconds returns the typical duration of a round, excluding size-dependent transfer
// time.
func (m *Machine) typicalRoundSeconds() float64 {
	t := m.Typical()
	return t[delayBeforeIndex] + t[computeTimeIndex] + t[delayAfterIndex]
}

// editRoundTimes applies edit to every round in which the client did not drop out.
func (m *Machine) editRoundTimes(edit func(*Times)) {
	for i := range m.Rounds {
		if t := &m.Rounds[i]; !t.Lost() {
			edit(t)
		}
	}
}
