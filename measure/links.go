package measure

import (
	"cmp"
	"slices"

	"weir/fleet"
	"weir/record"
	"weir/report/causes"
)

// A transfer on a full link waits mostly for other transfers. That wait belongs to the measured
// config, not to the machine. Calibration therefore removes it from the rounds, and gives the
// simulator the link's bandwidth instead.

// payloadPerFrame is the share of a full Ethernet frame that TCP's payload takes. A node's traffic
// is measured with the headers.
const payloadPerFrame = 1448.0 / 1514

// fullLinks holds the links that limited one run.
type fullLinks struct {
	nodes       fleet.NodeLinks
	workers     []fleet.WorkerLink
	isAmbiguous bool // the limit may have been the workers' links instead of the nodes'
}

func findFullLinks(run *record.Loaded) (links fullLinks) {
	analysis := causes.Analyse(run)
	workers, findings := analysis.Diagnose(analysis.Shares())
	for _, f := range findings {
		switch f.Resource {
		case causes.NodeLink, causes.AnyLink:
			links.nodes = fleet.NodeLinks{Count: len(run.Summary.Nodes), Link: fleet.Rate(payloadPerFrame * f.Rate).Rounded()}
			links.isAmbiguous = f.Resource == causes.AnyLink
		case causes.WorkerLink:
			for _, w := range workers {
				if f.Machine == w.Name || f.Machine == "" {
					links.workers = append(links.workers,
						fleet.WorkerLink{Name: w.Name, Up: fleet.Rate(w.UpRate).Rounded(), Down: fleet.Rate(w.DownRate).Rounded()})
				}
			}
		default:
		}
	}
	return links
}

// limitsWorker reports whether the transfers of a worker crossed a full link.
func (l *fullLinks) limitsWorker(name string) bool {
	return l.nodes.Link > 0 || slices.ContainsFunc(l.workers, func(w fleet.WorkerLink) bool { return w.Name == name })
}

// addLinks adds the links of a run to the machines. The first run that measured a link decides.
func (c *Calibration) addLinks(l fullLinks) {
	m := c.Machines
	if m.Nodes.Link == 0 {
		m.Nodes, c.IsNodeLinkAssumed = l.nodes, l.isAmbiguous
	}
	for _, w := range l.workers {
		if !slices.ContainsFunc(m.Workers, func(known fleet.WorkerLink) bool { return known.Name == w.Name }) {
			m.Workers = append(m.Workers, w)
		}
	}
}

// dropUnusedLinks removes the links of workers whose clients have all moved to other workers.
func (c *Calibration) dropUnusedLinks() {
	c.Machines.Workers = slices.DeleteFunc(c.Machines.Workers, func(w fleet.WorkerLink) bool {
		return !slices.ContainsFunc(c.Machines.Clients, func(m fleet.Machine) bool { return m.Worker == w.Name })
	})
}

// removeSharedLinkTime takes the time on shared links out of a client's rounds, if it has such
// links. A round that crossed a full link gets the median delays of the other rounds. Without other
// rounds it keeps only the log's delay, unless that was due to the nodes' links too.
func (h *clientHistory) removeSharedLinkTime(m *fleet.Machines) {
	var link fleet.WorkerLink
	if i := slices.IndexFunc(m.Workers, func(w fleet.WorkerLink) bool { return w.Name == h.worker }); i >= 0 {
		link = m.Workers[i]
	} else if m.Nodes.Link == 0 {
		return
	}
	h.uplinkRate, h.downlinkRate = 0, 0
	up, down := cmp.Or(link.Up, m.Nodes.Link), cmp.Or(link.Down, m.Nodes.Link)
	var free []roundTiming
	for i := range h.rounds {
		if r := &h.rounds[i]; !r.crossedFullLink {
			r.preComputeNanos = max(r.raftDelayNanos, r.preComputeNanos-down.Time(r.bytesDown))
			r.postComputeNanos = max(0, r.postComputeNanos-up.Time(r.bytesUp))
			r.baseChoiceNanos = min(r.baseChoiceNanos, r.preComputeNanos)
			free = append(free, *r)
		}
	}
	slices.SortFunc(free, func(a, b roundTiming) int {
		return cmp.Compare(a.preComputeNanos+a.postComputeNanos, b.preComputeNanos+b.postComputeNanos)
	})
	for i := range h.rounds {
		r := &h.rounds[i]
		if !r.crossedFullLink {
			continue
		}
		var usual roundTiming
		if len(free) > 0 {
			usual = free[(len(free)-1)/2]
		} else if m.Nodes.Link == 0 || m.Nodes.Count == 1 {
			usual = roundTiming{preComputeNanos: r.raftDelayNanos, baseChoiceNanos: r.raftDelayNanos, raftDelayNanos: r.raftDelayNanos}
		}
		r.preComputeNanos, r.postComputeNanos = usual.preComputeNanos, usual.postComputeNanos
		r.baseChoiceNanos, r.raftDelayNanos = usual.baseChoiceNanos, usual.raftDelayNanos
	}
}
