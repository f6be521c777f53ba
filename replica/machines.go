package replica

import (
	"slices"
	"strings"

	"weir/internal/finding"
	"weir/ledger"
	"weir/protocol"
	"weir/record"
)

// Observation is a log entry with what the leader has seen of the cluster's machines. It changes
// only the record, never a decision.
type Observation struct {
	Worker  string         `json:",omitempty"` // the worker that hosts Clients from now on
	Clients []uint32       `json:",omitempty"`
	Nodes   []record.Node  `json:",omitempty"` // each replaces the previous measurement of its node
	Events  []record.Event `json:",omitempty"`
	// Findings may also come in a run with clients.durations, which has no other observations.
	Findings *finding.Relay `json:",omitempty"`
}

// Append implements Entry.
func (o Observation) Append(dst []byte) []byte {
	return append(append(dst, byte(ObservationEntry)), protocol.Encode(o)...)
}

// Limits of Machines, which every snapshot contains.
const (
	maxRecordedWorkers = 10_000
	maxRecordedNodes   = 100
	maxRecordedEvents  = 1000
)

// Machines is the journal's account of a cluster's workers, nodes and events.
type Machines struct {
	Workers      []record.Worker
	HostByClient []uint16 // 1 + the index in Workers; 0 if the worker is unknown
	Nodes        []record.Node
	Events       []record.Event // the first and the newest events, if there were more than maxRecordedEvents

	RecentTransfers [][]float64 // by index in Workers: the seconds of the newest rounds' transfers
}

// applyObservation adds an Observation entry to the journal.
func (s *State[T]) applyObservation(b []byte) error {
	var o Observation
	if err := protocol.Decode(b, &o); err != nil {
		return err
	}
	if o.Findings != nil {
		s.Journal.Relayed.Merge(*o.Findings)
	}
	m := &s.Journal.Machines
	m.placeClients(o.Worker, o.Clients, len(s.Clients))
	for _, n := range o.Nodes {
		if i := slices.IndexFunc(m.Nodes, func(known record.Node) bool { return known.Name == n.Name }); i >= 0 {
			m.Nodes[i] = n
		} else if len(m.Nodes) < maxRecordedNodes {
			m.Nodes = append(m.Nodes, n)
		}
	}
	for _, e := range o.Events {
		if len(m.Events) == maxRecordedEvents {
			m.Events = slices.Delete(m.Events, maxRecordedEvents/2, maxRecordedEvents/2+1)
		}
		m.Events = append(m.Events, e)
	}
	return nil
}

// placeClients records the worker of some of the run's numClients clients.
func (m *Machines) placeClients(worker string, clients []uint32, numClients int) {
	if worker == "" {
		return
	}
	i := slices.IndexFunc(m.Workers, func(w record.Worker) bool { return w.Name == worker })
	if i < 0 && len(m.Workers) < maxRecordedWorkers {
		i, m.Workers = len(m.Workers), append(m.Workers, record.Worker{Name: worker})
	}
	if m.HostByClient == nil {
		m.HostByClient = make([]uint16, numClients)
	}
	for _, client := range clients {
		if int(client) < len(m.HostByClient) {
			m.HostByClient[client] = uint16(i + 1)
		}
	}
}

// findWorkerName returns the name of a client's worker, or "" if it is unknown.
func (m *Machines) findWorkerName(client int) string {
	if client >= len(m.HostByClient) || m.HostByClient[client] == 0 {
		return ""
	}
	return m.Workers[m.HostByClient[client]-1].Name
}

// addRound adds a round to the totals of its client's worker, and returns the worker's number, or 0
// if the worker is unknown.
func (m *Machines) addRound(c *ledger.Command, at Times, report *protocol.Report, bytesUp int, hasTimedTransfers bool) int {
	client := c.Client
	if int(client) >= len(m.HostByClient) || m.HostByClient[client] == 0 {
		return 0
	}
	w := &m.Workers[m.HostByClient[client]-1]
	w.Rounds++
	w.Samples += c.Samples
	w.ComputeSeconds += toSeconds(at.Finished - at.Started)
	waits := limitWaits(report.Waits, at)
	w.WaitSeconds += toSeconds(waits.Process + waits.Evaluation)
	if hasTimedTransfers && c.Fault == ledger.None { // nobody has measured a round without an update
		m.addTransfers(int(m.HostByClient[client]-1), toSeconds(at.measureTransfers(report)))
	}
	w.BytesUp += uint64(bytesUp)
	w.BytesDown += uint64(report.Downloaded)
	return int(m.HostByClient[client])
}

// recentTransferRounds is the number of rounds whose median is a worker's RecentTransferSeconds.
const recentTransferRounds = 7

func (m *Machines) addTransfers(worker int, seconds float64) {
	m.RecentTransfers = append(m.RecentTransfers, make([][]float64, max(0, worker+1-len(m.RecentTransfers)))...)
	recent := m.RecentTransfers[worker]
	recent = append(slices.Delete(recent, 0, len(recent)/recentTransferRounds), seconds)
	m.RecentTransfers[worker] = recent

	var sorted [recentTransferRounds]float64
	slices.Sort(sorted[:copy(sorted[:], recent)])
	w := &m.Workers[worker]
	w.TransferSeconds, w.RecentTransferSeconds = w.TransferSeconds+seconds, sorted[(len(recent)-1)/2]
}

// addToSummary copies the machines into a summary.
func (m *Machines) addToSummary(s *record.Summary) {
	s.Workers, s.Nodes, s.Events = slices.Clone(m.Workers), slices.Clone(m.Nodes), slices.Clone(m.Events)
	slices.SortFunc(s.Nodes, func(a, b record.Node) int { return strings.Compare(a.Name, b.Name) })
}
