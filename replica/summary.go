package replica

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"weir/aggregate"
	"weir/compress"
	"weir/config/advice"
	"weir/protocol"
	"weir/record"
	"weir/vec"
)

// End has the facts about a run's end that only the driver of the run knows.
type End struct {
	Kind      string // sim, cluster
	Now       int64  // nanoseconds since the run began
	Wall      float64
	StoppedBy string
	Error     error  // why the run failed, or nil
	Epochs    uint64 // feedback epochs that were restarted
}

// Summary returns the summary of a run, however it ended.
func (r *Run[T]) Summary(e End) record.Summary {
	j, l, clients, x := r.Journal, r.Ledger, r.config.Clients.Count, r.Model.Newest().X
	dense := denseSize(len(x))
	s := record.Summary{
		Name: r.config.Name, Kind: e.Kind, Seed: r.config.Seed, Clients: clients, Parameters: len(x),
		Versions: l.Version(), WallSeconds: e.Wall, VirtualSeconds: seconds(e.Now), WindowSeconds: seconds(l.Period()),
		StoppedBy: e.StoppedBy, ModelDigest: r.Model.Digest(), Metrics: j.Summaries(), ByClient: j.ByClient, TimeToTarget: j.Target,
		Updates: r.Counts(), Samples: j.Samples, Warnings: slices.Clone(j.Warnings),
		Bytes: record.ByteCounts{
			Up: j.BytesUp, Down: j.BytesDown, UpUncompressed: j.Sent * dense, DownUncompressed: j.Downloads * dense,
		},
		Staleness: r.Staleness(), Feedback: j.feedback(e.Epochs), Outer: j.Steps.Summary(), Bias: r.bias(),
		Time: j.shares(float64(e.Now)*float64(clients), e.Kind != "cluster" || r.config.Local.Pipeline == 0),
	}
	for _, c := range slices.SortedStableFunc(slices.Values(j.Clocks), byMachine) {
		s.Clocks = append(s.Clocks, record.NewClock(c))
	}
	if r.Problem != nil {
		s.Data, s.Measures = r.Problem.Source(), r.measures()
		s.Warnings = append(s.Warnings, r.Problem.Warnings...)
		s.XStarDistance = distance(x, r.Problem.Optimum)
	}
	for i := uint32(0); clients <= 1000 && int(i) < clients; i++ {
		k := l.Standing(i)
		if k.Declared > 0 && len(s.Cycles) == int(i) {
			s.Cycles = append(s.Cycles, seconds(k.Declared))
		}
		if k.Awaited {
			s.Unfinished = append(s.Unfinished, record.Unfinished{Client: int(i), Seq: k.Seq, Assigned: seconds(k.Assigned)})
		}
	}
	if e.Error != nil {
		s.Error = e.Error.Error()
	}
	if why := r.diverged(e); why != "" && e.Error == nil {
		s.StoppedBy = "diverged"
		s.Error = fmt.Sprintf("diverged by version %d: %s%s", s.Versions, why, advice.After("; ", advice.Steady(r.config)))
	}
	s.Warnings = append(s.Warnings, r.warnings(&s)...)
	if len(x) <= 1000 {
		for _, v := range x {
			s.Theta = append(s.Theta, float64(v))
		}
	}
	return s
}

// diverged says how a run has diverged; empty if it has not.
func (r *Run[T]) diverged(e End) string {
	if why := r.Journal.Diverged(); why != "" || e.StoppedBy != "diverged" {
		return why
	}
	if vec.Finite(r.Model.Newest().X) { // at once, before it was evaluated
		return "every client's loss or update is not a number"
	}
	return "the model is not a number"
}

// warnings returns those that only the end of a run shows.
func (r *Run[T]) warnings(s *record.Summary) []string {
	j, committed := r.Journal, r.Ledger.Participation(nil)
	_, shares := r.Ledger.Shares()
	all := []string{unheard(j.TooLarge, committed, shares, tooLarge)}
	if len(j.Late) > 0 && !r.config.Compress.Mean() { // which counts late updates, too
		all = append(all, unheard(j.Late, committed, shares, late(r.config)))
	}
	all = append(all, failing(j.Failed, committed), unmeasured(j, r.Problem, r.config.Evaluate.By))
	if s.Error == "" && j.Latest != nil && j.AtFinish.lacksFinalMetrics() {
		all = append(all, fmt.Sprintf("no worker has evaluated the final model, version %d: the metrics are of an earlier one", s.Versions))
	}
	if s.Error == "" { // which says more
		all = append(all, cmp.Or(allZero(j.Zero, s.Updates.Committed, r.Problem), unlearnt(s, r.config)))
	}
	return slices.DeleteFunc(all, func(warning string) bool { return warning == "" })
}

// measures names the metrics that the problem declares.
func (r *Run[T]) measures() (names []string) {
	if r.Problem != nil {
		for _, m := range r.Problem.Measures {
			names = append(names, m.Name)
		}
	}
	return names
}

func byMachine(a, b protocol.Clock) int {
	return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Process, b.Process))
}

// Counts returns the updates by verdict.
func (r *Run[T]) Counts() record.UpdateCounts {
	c := r.Ledger.Counts()
	return record.UpdateCounts{
		Sent: r.Journal.Sent, Admitted: c.Admitted, Committed: c.Committed, Refused: c.Refused, Duplicate: c.Duplicate, Late: c.Late,
		Cancelled: r.Journal.Cancelled,
	}
}

// Staleness summarises the staleness of the updates.
func (r *Run[T]) Staleness() record.StalenessSummary {
	age := r.Ledger.Staleness()
	return record.StalenessSummary{
		Mean: age.Mean(), P50: age.Quantile(.5), P95: age.Quantile(.95), Max: int(age.Max), Histogram: slices.Clone(age.Trimmed()),
	}
}

// Summaries summarises the evaluations by metric.
func (j *Journal) Summaries() map[string]record.Metric {
	all := map[string]record.Metric{}
	for name, series := range j.Metrics {
		all[name] = series.Metric()
	}
	return all
}

// distance is the distance of a model to the optimum, nil if that is not known.
func distance[T vec.Float](x []T, optimum []float64) *float64 {
	if len(optimum) == 0 {
		return nil
	}
	sum := 0.0
	for i, v := range optimum {
		sum += (float64(x[i]) - v) * (float64(x[i]) - v)
	}
	d := math.Sqrt(sum)
	return &d
}

// feedback summarises compression; nil without it.
func (j *Journal) feedback(epochs uint64) *record.Feedback {
	if !j.Compressed {
		return nil
	}
	sum := &record.Feedback{Returned: j.Returned, EpochsReset: epochs}
	for _, e := range j.Errors {
		sum.ErrorNorm += e / float64(len(j.Errors))
	}
	if j.Sent > 0 {
		sum.MeasuredDelta = j.Delta / float64(j.Sent)
	}
	return sum
}

// bias compares each client's share of the model with its share of the data.
func (r *Run[T]) bias() record.Bias {
	l, clients := r.Ledger, r.config.Clients.Count
	achieved, target := l.Shares()
	committed := l.Participation(nil)
	if r.config.Compress.Mean() {
		achieved = meanShares(committed, target)
	}
	b := record.Bias{Gini: aggregate.Gini(committed)}
	if len(achieved) == clients { // else the run has not begun
		cycles := make([]int64, clients)
		for i := range cycles {
			cycles[i] = l.Standing(uint32(i)).Cycle
		}
		b.Classes = classes(r.Fleet, cycles, committed, achieved, target)
	}
	switch {
	case r.Problem != nil && r.Problem.Unweighted: // nobody knows how the clients should count
		b.TotalVariation = math.NaN()
	case l.Version() > 0:
		b.TotalVariation = aggregate.TotalVariation(achieved, target)
	}
	if len(achieved) <= 1000 {
		b.Share, b.Target = achieved, target
	}
	return b
}

// meanShares returns the clients' shares of the model under the server's mean memory. Every client
// with a committed update counts with its share of the data in every version.
func meanShares(committed []uint64, target []float64) []float64 {
	achieved := make([]float64, len(target))
	heard := 0.0
	for i, n := range committed {
		if n > 0 {
			achieved[i] = target[i]
			heard += target[i]
		}
	}
	for i := range achieved {
		if heard > 0 {
			achieved[i] /= heard
		}
	}
	return achieved
}

// shares divides the clients' time into computing, waiting for the network, and idling. Timed tells
// that the journal has the duration of all transfers.
func (j *Journal) shares(clientTime float64, timed bool) record.TimeShares {
	if clientTime == 0 {
		return record.TimeShares{Idle: 1, Overlap: new(1.0)}
	}
	t := record.TimeShares{Compute: float64(j.Compute) / clientTime, BlockedOnNetwork: float64(j.Blocked) / clientTime}
	t.Idle = max(0, 1-t.Compute-t.BlockedOnNetwork)
	switch {
	case j.Blocked == 0:
		t.Overlap = new(1.0) // no transfer took time, or all of them overlapped with work
	case j.Carried > 0:
		t.Overlap = new(max(0, 1-float64(j.Blocked)/float64(j.Carried)))
	case timed:
		t.Overlap = new(0.0)
	}
	return t
}

// denseSize is the size in bytes of a model or an update in dense frames, at four bytes a value.
func denseSize(dim int) uint64 {
	codec, err := compress.NewWhole[float32](dim)
	if err != nil {
		return 0 // no run gets here with such a dimension
	}
	return uint64(codec.Fragments()*compress.HeaderSize + 4*dim)
}
