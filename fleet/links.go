package fleet

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"weir/kind"
)

// NodeLinks describes the links of the coordinator's nodes, which all transfers share.
type NodeLinks struct {
	Count int  `yaml:"count"` // number of nodes; 0 means 1
	Link  Rate `yaml:"link"`  // bandwidth of each node in each direction; 0 is unlimited
}

// WorkerLink is the link that the clients of one worker share. Zero rates are unlimited.
type WorkerLink struct {
	Name string `yaml:"name"`
	Up   Rate   `yaml:"up"`
	Down Rate   `yaml:"down"`
}

// HasSharedLinks reports whether transfers of different clients compete for bandwidth.
func (m *Machines) HasSharedLinks() bool {
	return m != nil && (m.Nodes.Link > 0 || slices.ContainsFunc(m.Workers, func(w WorkerLink) bool { return w.Up > 0 || w.Down > 0 }))
}

// maxNodes keeps the traffic of replication within an int64.
const maxNodes = 100

func (m *Machines) validateLinks() *kind.Fault {
	if m.Nodes.Count < 0 || m.Nodes.Count > maxNodes {
		return invalidValue("nodes.count", "must be from 1 to %d", maxNodes)
	}
	unlisted := map[string]bool{}
	for i := range m.Clients {
		unlisted[m.Clients[i].Worker] = true
	}
	for i, w := range m.Workers {
		if w.Name == "" || !unlisted[w.Name] {
			return invalidValue(fmt.Sprintf("workers[%d].name", i), "%q must be the worker of some machine, and be listed once", w.Name)
		}
		delete(unlisted, w.Name)
	}
	return nil
}

// Network is the topology of a fleet with shared links: docs/predict.md#shared-links. A worker is
// identified by its first client.
type Network struct {
	nodes          NodeLinks
	machines       []Machine // indexed by client
	workerByClient []uint32
	linkByWorker   map[uint32]WorkerLink
}

// NewNetwork returns the network of the fleet's clients, or nil if they share no link.
func (f *Fleet) NewNetwork(m *Machines) *Network {
	if !m.HasSharedLinks() {
		return nil
	}
	n := &Network{nodes: m.Nodes, machines: f.measuredTimings.machines, linkByWorker: map[uint32]WorkerLink{}}
	n.nodes.Count = max(1, n.nodes.Count)
	firstClients := map[string]uint32{}
	for i := range n.machines {
		name := n.machines[i].Worker
		if _, isKnown := firstClients[name]; !isKnown || name == "" {
			firstClients[name] = uint32(i)
		}
		n.workerByClient = append(n.workerByClient, firstClients[name])
	}
	for _, w := range m.Workers {
		if first, isUsed := firstClients[w.Name]; isUsed {
			n.linkByWorker[first] = w
		}
	}
	return n
}

// DivideLinks gives each client a fixed and equal share of the links that it shares, as if all
// clients always transferred at once. It takes the place of the network.
func (f *Fleet) DivideLinks(n *Network) {
	clientCounts := map[uint32]Rate{}
	for _, worker := range n.workerByClient {
		clientCounts[worker]++
	}
	slower := func(a, b Rate) Rate { return min(cmp.Or(a, b), cmp.Or(b, a)) } // 0 is unlimited
	machines := slices.Clone(n.machines)
	for i, worker := range n.workerByClient {
		m, link, nodeShare := &machines[i], n.linkByWorker[worker], n.nodes.Link/Rate(len(machines))
		m.Up = slower(m.Up, slower(link.Up/clientCounts[worker], nodeShare))
		m.Down = slower(m.Down, slower(link.Down, nodeShare*clientCounts[worker]*Rate(n.nodes.Count)))
	}
	f.measuredTimings.machines = machines
}

// WorkerOf returns the worker that hosts a client.
func (n *Network) WorkerOf(client uint32) uint32 { return n.workerByClient[client] }

// ReplicationTime returns the nanoseconds in which the leader sends log entries to all followers.
func (n *Network) ReplicationTime(bytes int) int64 {
	return n.nodes.Link.Time(bytes * (n.nodes.Count - 1))
}

// Flow is a transfer in progress.
type Flow struct {
	Client   uint32
	IsUpload bool
	Version  uint64  // of a download
	Bits     float64 // still to be transferred at Traffic.Time
	Rate     float64 // bits per second; infinite if no link limits the flow
}

// Traffic is a fluid model of the transfers in progress. They share each link with max-min
// fairness, as TCP connections roughly do. Checkpoints store the fields.
type Traffic struct {
	Flows []Flow // in the order of their starts
	Time  int64  // nanoseconds
}

// remainingNanos returns how long the flow takes at its current rate.
func (f *Flow) remainingNanos() int64 {
	return int64(math.Ceil(min(f.Bits/f.Rate, maxPhaseSeconds) * 1e9))
}

// Advance moves the traffic on to the time now, which must not be after NextEnd.
func (t *Traffic) Advance(now int64) {
	for i := range t.Flows {
		if f := &t.Flows[i]; f.remainingNanos() <= now-t.Time {
			f.Bits = 0
		} else {
			f.Bits -= float64(f.Rate*float64(now-t.Time)) / 1e9
		}
	}
	t.Time = now
}

// NextEnd returns the flow that ends first, and when. There must be a flow.
func (t *Traffic) NextEnd() (index int, at int64) {
	for i := range t.Flows {
		if t.Flows[i].remainingNanos() < t.Flows[index].remainingNanos() {
			index = i
		}
	}
	return index, t.Time + t.Flows[index].remainingNanos()
}

// ShareLinks sets the rates of all flows. Uploads share the leader's link, and downloads the links
// of all nodes.
func (n *Network) ShareLinks(t *Traffic) {
	var uploads, downloads []*Flow
	byWorker := map[uint32][]*Flow{}
	for i := range t.Flows {
		f := &t.Flows[i]
		worker := n.WorkerOf(f.Client)
		if f.IsUpload {
			f.Rate = orUnlimited(n.machines[f.Client].Up)
			uploads, byWorker[worker] = append(uploads, f), append(byWorker[worker], f)
		} else { // a worker has one download at a time
			f.Rate = min(orUnlimited(n.machines[f.Client].Down), orUnlimited(n.linkByWorker[worker].Down))
			downloads = append(downloads, f)
		}
	}
	for worker, own := range byWorker {
		limitRates(own, n.linkByWorker[worker].Up)
	}
	limitRates(uploads, n.nodes.Link)
	limitRates(downloads, n.nodes.Link*Rate(n.nodes.Count))
}

func orUnlimited(r Rate) float64 { return cmp.Or(float64(r), math.Inf(1)) }

// limitRates lowers the rates of flows until they fit into a link, by water-filling: flows that need
// less than an equal share leave the rest to the others.
func limitRates(flows []*Flow, link Rate) {
	if link == 0 {
		return
	}
	slices.SortStableFunc(flows, func(a, b *Flow) int { return cmp.Compare(a.Rate, b.Rate) })
	left := float64(link)
	for i, f := range flows {
		f.Rate = min(f.Rate, left/float64(len(flows)-i))
		left -= f.Rate
	}
}
