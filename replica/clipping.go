package replica

import (
	"cmp"
	"slices"
	"strings"

	"weir/ledger"
	"weir/problem"
	"weir/record"
)

// Clipping tallies the factors that the aggregation function gave the admitted updates.
type Clipping struct {
	Ignored  uint64 // updates with factor 0, as during the warm-up; ByClient does not count them
	ByClient []ClippedUpdates
}

// ClippedUpdates tallies one client's updates.
type ClippedUpdates struct {
	Updates, Clipped           uint64
	Factors, StatisticsFactors float64 // sums over the updates
}

// maxClientsInClippingSummary limits the size of summary.json.
const maxClientsInClippingSummary = 1000

// add counts an admitted update.
func (c *Clipping) add(client uint32, s ledger.Scaling) {
	if !s.Applied {
		return
	}
	if s.Weight == 0 {
		c.Ignored++
		return
	}
	c.ByClient = append(c.ByClient, make([]ClippedUpdates, max(0, int(client)+1-len(c.ByClient)))...)
	k := &c.ByClient[client]
	k.Updates, k.Factors, k.StatisticsFactors = k.Updates+1, k.Factors+s.Weight, k.StatisticsFactors+s.Statistics
	if s.Weight < 1 {
		k.Clipped++
	}
}

// summariseClipping returns how much was clipped, or nil if no update was scaled.
func (r *Run[T]) summariseClipping() *record.Clipping {
	c := &r.Journal.Clipping
	if c.Ignored == 0 && len(c.ByClient) == 0 {
		return nil
	}
	s, factors := &record.Clipping{Ignored: c.Ignored}, 0.0
	for i, k := range c.ByClient {
		if k.Updates == 0 {
			continue
		}
		own := record.ClippedClient{Client: i, Updates: k.Updates, Clipped: k.Clipped, Factor: k.Factors / float64(k.Updates)}
		if r.Problem.Means() > 0 {
			mean := k.StatisticsFactors / float64(k.Updates)
			own.StatisticsFactor = &mean
		}
		s.Clients = append(s.Clients, own)
		s.Updates, s.Clipped, factors = s.Updates+k.Updates, s.Clipped+k.Clipped, factors+k.Factors
	}
	s.Factor = factors / float64(max(1, s.Updates))
	slices.SortStableFunc(s.Clients, func(a, b record.ClippedClient) int { return cmp.Compare(a.LowerFactor(), b.LowerFactor()) })
	s.Clients = s.Clients[:min(len(s.Clients), maxClientsInClippingSummary)]
	return s
}

// variances returns the positions of the statistics that PyTorch, Keras and Flax name as variances.
func variances(p *problem.Description) (all []ledger.Range) {
	if p == nil {
		return nil
	}
	for _, t := range p.Tensors {
		name := t.Name[strings.LastIndexAny(t.Name, "./")+1:]
		if t.Role == problem.Mean && slices.Contains([]string{"running_var", "moving_variance", "var", "variance"}, name) {
			all = append(all, ledger.Range{Lo: t.At, Hi: t.At + t.Size()})
		}
	}
	return all
}
