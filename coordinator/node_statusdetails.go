package coordinator

import (
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/coordinator/web"
	"weir/internal/finding"
	"weir/ledger"
	"weir/record"
	"weir/replica"
	"weir/staleness"
	"weir/vec"
)

// statusDetails reads the parts of a status that are too large to publish after every entry. A commit of a large
// model holds node.mu for seconds, so requests get a recent copy meanwhile. It is safe for concurrent use.
type statusDetails[T vec.Float] struct {
	mu          *sync.Mutex // node.mu
	stateLocked func() *replica.State[T]
	recent      atomic.Pointer[detailsCopy] // nil for a small model
}

type detailsCopy struct {
	totals  runTotals
	clients []web.ClientStatus
	dueAt   time.Time // of the next copy
}

// runTotals has the details that do not grow with the clients.
type runTotals struct {
	isEmulated bool
	holders    map[string]string
	workers    []record.Worker
	staleness  staleness.Histogram
	findings   []finding.Finding
}

const (
	// minParametersForCopy is the size from which a model's commit takes longer than a request does.
	minParametersForCopy = 1 << 20
	// copyIntervalPerCost keeps the copies to a hundredth of the node's time.
	copyIntervalPerCost = 100
	// maxClientStatusesPerLockHold bounds the number of clients that a request reads while node.mu is held.
	maxClientStatusesPerLockHold = 1024
)

// renewCopyLocked makes the next copy if it is due.
func (d *statusDetails[T]) renewCopyLocked() {
	state, old := d.stateLocked(), d.recent.Load()
	if state.Dim() < minParametersForCopy || old != nil && time.Now().Before(old.dueAt) {
		return
	}
	began, c := time.Now(), &detailsCopy{totals: copyTotals(state), clients: make([]web.ClientStatus, state.CountClients())}
	for i := range c.clients {
		c.clients[i] = describeClient(state, uint32(i))
	}
	c.dueAt = began.Add(min(copyIntervalPerCost*time.Since(began), time.Second))
	d.recent.Store(c)
}

// lockOrFindCopy returns a copy if node.mu may be held for long. Otherwise it locks node.mu, and returns nil.
func (d *statusDetails[T]) lockOrFindCopy() *detailsCopy {
	if c := d.recent.Load(); c == nil {
		d.mu.Lock()
	} else if !d.mu.TryLock() {
		return c
	}
	d.renewCopyLocked()
	return nil
}

func (d *statusDetails[T]) readTotals() runTotals {
	if c := d.lockOrFindCopy(); c != nil {
		return c.totals
	}
	defer d.mu.Unlock()
	return copyTotals(d.stateLocked())
}

// listClients returns the status of every client, without its worker.
func (d *statusDetails[T]) listClients() []web.ClientStatus {
	all := []web.ClientStatus{}
	for count := 1; len(all) < count; d.mu.Unlock() {
		if c := d.lockOrFindCopy(); c != nil {
			return slices.Clone(c.clients)
		}
		state := d.stateLocked()
		count = state.CountClients()
		for range min(count-len(all), maxClientStatusesPerLockHold) {
			all = append(all, describeClient(state, uint32(len(all))))
		}
	}
	return all
}

func copyTotals[T vec.Float](s *replica.State[T]) runTotals {
	return runTotals{
		s.HasEmulatedClients(), maps.Clone(s.Holders), slices.Clone(s.Journal.Machines.Workers), *s.Ledger.Staleness(),
		s.Journal.ListFindings(s.Problem),
	}
}

// describeClient returns the status of one client.
func describeClient[T vec.Float](state *replica.State[T], id uint32) web.ClientStatus {
	contributor := state.FindContributor(id)
	clientState, k := state.Ledger.Standing(contributor), state.Clients[contributor]
	s := web.ClientStatus{ID: id, State: clientStateName(clientState), Updates: clientState.Committed, LastLoss: math.NaN()}
	s.Standing = state.FindStanding(contributor)
	if s.Standing == replica.Finished {
		s.State = web.Finished
	}
	s.Staleness = k.Staleness
	if clientState.Awaited {
		s.Staleness = state.Ledger.Version() - k.Base
	}
	if k.Fates[1].Seq > 0 {
		s.LastLoss = k.Loss
	}
	if wanted := k.Computed + k.Blocked; wanted > 0 {
		s.Blocked = float64(k.Blocked) / float64(wanted)
	}
	return s
}

func clientStateName(state ledger.Standing) string {
	switch {
	case !state.Present:
		return web.Absent
	case state.Awaited:
		return web.Working
	case state.Waiting:
		return web.Waiting
	}
	return web.Idle
}
