package replica

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"weir/aggregate"
	"weir/compress"
	"weir/config/advice"
	"weir/internal/ending"
	"weir/internal/semantics"
	"weir/protocol"
	"weir/record"
	"weir/vec"
)

// End holds the facts about a run's end that only its driver (simulator or coordinator) knows.
type End struct {
	Kind      string // "sim" or "cluster"
	Now       int64  // nanoseconds since the run began
	Wall      float64
	StoppedBy string
	Error     error  // why the run failed, or nil
	Epochs    uint64 // number of error feedback resets, over all clients
}

// Summary returns the summary of a run, however it ended.
func (r *Run[T]) Summary(e End) record.Summary {
	j, l, clients, x := r.Journal, r.Ledger, r.CountClients(), r.Model.Newest().X
	dense := denseBytes(len(x))
	s := record.Summary{
		Name: r.config.Name, Kind: e.Kind, Seed: r.config.Seed, Clients: clients, Parameters: len(x),
		Versions: l.Version(), WallSeconds: e.Wall, VirtualSeconds: toSeconds(e.Now), WindowSeconds: toSeconds(l.Period()),
		StoppedBy: e.StoppedBy, ModelDigest: r.Model.Digest(), Metrics: j.Summaries(), ByClient: j.ByClient, TimeToTarget: j.Target,
		Updates: r.Counts(), Samples: j.Samples, Steps: l.SpentSteps(),
		Bytes: record.ByteCounts{
			Up: j.BytesUp, Down: j.BytesDown, UpUncompressed: j.Sent * dense, DownUncompressed: j.Downloads * dense,
		},
		Staleness: r.Staleness(), Feedback: j.summariseFeedback(e.Epochs), Outer: j.Steps.Summary(), Bias: r.aggregationBias(),
		Time: j.timeShares(float64(e.Now)*float64(clients), e.Kind != "cluster" || !r.mayHaveOverlapped()),
	}
	for _, c := range slices.SortedStableFunc(slices.Values(j.Clocks), compareClocksByMachine) {
		s.Clocks = append(s.Clocks, record.NewClock(c))
	}
	j.Machines.addToSummary(&s)
	ddpTimeline[T]{r}.addToSummary(&s)
	if outlook := (scriptTimeline[T]{r}).findOutlook(); outlook != nil {
		s.EpochSteps = outlook.EpochSteps
	}
	s.OverlappedSteps, s.Gain = j.Transfers.OverlappedSteps, scriptTimeline[T]{r}.estimateGain()
	s.LostRounds, s.DepartedClients = slices.Clone(j.Lost), r.listDepartedClients()
	s.Clipping, s.DownloadLag = r.summariseClipping(), measureLag(j.LagMeter, r.Model)
	r.summariseClassification(&s)
	noise, _ := r.Model.NoisePlan() // none without client-level privacy
	s.Privacy = r.config.PrivacyStatement(e.Kind == "cluster", noise)
	if r.Problem != nil {
		s.Data, s.Measures = r.config.DescribeData(r.Problem), r.declaredMetrics()
		s.Choices = slices.Clone(r.Problem.Choices)
		s.Partition, s.ClientNames, s.CodeDigest = r.Problem.Partition, r.Problem.ClientNames, r.Problem.CodeDigest
		s.XStarDistance = distanceToOptimum(x, r.Problem.Optimum)
		if schema := r.Problem.Schema; schema != nil {
			s.LabelColumn = schema.Label
		}
	}
	for i := uint32(0); clients <= 1000 && int(i) < clients; i++ {
		k := l.Standing(i)
		if k.Declared > 0 && len(s.Cycles) == int(i) {
			s.Cycles = append(s.Cycles, toSeconds(k.Declared))
		}
		if k.Awaited {
			s.Unfinished = append(s.Unfinished, record.Unfinished{Client: int(i), Seq: k.Seq, Assigned: toSeconds(k.Assigned)})
		}
	}
	s.IsEmulated = e.Kind == "cluster" && r.HasEmulatedClients()
	if e.Error != nil {
		s.Error = e.Error.Error()
	}
	if why := r.divergenceReason(e); why != "" && e.Error == nil {
		s.StoppedBy, s.Divergence = ending.Diverged, why+advice.After("; ", advice.NameStepSizes(r.config))
		s.Error = fmt.Sprintf("diverged by version %d: %s", s.Versions, s.Divergence)
	}
	s.AddFindings(j.ListFindings(r.Problem)...)
	if s.DDP == nil || s.DDP.IsLocal { // otherwise the model is a placeholder
		s.AddFindings(finalCheck{&r.config, l, j, r.Problem, &s}.listFindings()...)
	}
	if len(x) <= 1000 {
		for _, v := range x {
			s.Theta = append(s.Theta, float64(v))
		}
	}
	return s
}

// mayHaveOverlapped reports whether clients may have trained during their transfers.
func (r *Run[T]) mayHaveOverlapped() bool {
	return r.config.HidesTransferTimes() || r.Journal.Transfers.OverlappedSteps > 0
}

// listDepartedClients returns the clients that have never joined, or were retired or excluded.
func (r *Run[T]) listDepartedClients() (clients []int) {
	for id := 0; r.Ledger.Started() && id < r.config.Clients.Count && len(clients) < maxSites; id++ {
		if s := r.FindStanding(uint32(id)); (s == Expected || s == Retired || s == Excluded) && !r.config.Aggregate.Secure {
			clients = append(clients, id)
		}
	}
	return clients
}

// HasEmulatedClients reports whether a client has declared its cycle time, which only a worker that
// takes its times from the config does.
func (r *Run[T]) HasEmulatedClients() bool {
	const maxCheckedClients = 1000
	for i := range uint32(min(r.config.Clients.Count, maxCheckedClients)) {
		if r.Ledger.Standing(i).Declared > 0 {
			return true
		}
	}
	return false
}

// divergenceReason describes how the run diverged, or returns "" if it has not.
func (r *Run[T]) divergenceReason(e End) string {
	if why := r.Journal.Diverged(); why != "" || e.StoppedBy != ending.Diverged {
		return why
	}
	if r.Ledger.HasExploded() {
		return ExplodedUpdates
	}
	if vec.Finite(r.Model.Newest().X) { // the run was stopped before any evaluation showed the divergence
		return "every client's loss or update is not a number"
	}
	return "the model is not a number"
}

// declaredMetrics returns the names of the metrics that the problem declares.
func (r *Run[T]) declaredMetrics() (names []string) {
	if r.Problem == nil {
		return nil
	}
	return r.Problem.RankMetrics(slices.Collect(maps.Keys(r.Journal.Metrics)))
}

func compareClocksByMachine(a, b protocol.Clock) int {
	return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Process, b.Process))
}

// Counts returns the number of updates by verdict.
func (r *Run[T]) Counts() record.UpdateCounts {
	c := r.Ledger.Counts()
	return record.UpdateCounts{
		Sent: r.Journal.Sent, Admitted: c.Admitted, Committed: c.Committed, Refused: c.Refused, Duplicate: c.Duplicate, Late: c.Late,
		Cancelled: r.Journal.Cancelled, Dropouts: r.Journal.Dropouts,
	}
}

// Staleness summarises the staleness of the updates.
func (r *Run[T]) Staleness() record.StalenessSummary {
	age := r.Ledger.Staleness()
	return record.StalenessSummary{
		Mean: age.Mean(), P50: age.Quantile(.5), P95: age.Quantile(.95), Max: int(age.Max), Histogram: slices.Clone(age.Trimmed()),
		Discount: r.Journal.Discounts.summariseDiscounts(),
	}
}

// Summaries summarises the evaluations by metric.
func (j *Journal) Summaries() map[string]record.Metric {
	all := map[string]record.Metric{}
	for name, series := range j.Metrics {
		m := series.Metric()
		if _, isDefined := j.Latest.Get(name); !isDefined {
			m.Final = math.NaN() // and not the value of an earlier model
		}
		all[name] = m
	}
	return all
}

// distanceToOptimum returns the L2 distance from x to the optimum, or nil if the optimum is
// unknown.
func distanceToOptimum[T vec.Float](x []T, optimum []float64) *float64 {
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

// summariseFeedback summarises compression and error feedback. It returns nil without compression.
func (j *Journal) summariseFeedback(epochs uint64) *record.Feedback {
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

// aggregationBias compares each client's share of the aggregation weight with its share of the
// data.
func (r *Run[T]) aggregationBias() record.Bias {
	l, clients := r.Ledger, r.CountClients()
	achieved, target := l.Shares()
	committed := l.Participation(nil)
	r.spreadGroupShares(achieved, target, committed)
	if r.config.Compress.Mean() && !semantics.Has(l.Rules(), semantics.MemoryTerms) {
		achieved = sharesUnderUpdateMemory(committed, target)
	}
	if missing := clients - len(achieved); len(achieved) > 0 && (missing > 0 || slices.Contains(target, 0)) {
		achieved, target = append(achieved, make([]float64, missing)...), r.dataSharesOfAllClients()
	}
	b := record.Bias{Gini: aggregate.Gini(committed), IsOfOfferedWeights: r.config.Combines()}
	knowsSizes := (r.Problem == nil || !r.Problem.Unweighted) && !r.Journal.HidesSizes
	weighed := weighSharesByWork(achieved, target, fillInSamples(r.Journal.Work))
	if weighed != nil && knowsSizes && !ownsBlocks(&r.config) {
		b.OfWeights, achieved = new(aggregate.TotalVariation(achieved, target)), weighed
	}
	if len(committed) == clients { // otherwise not all clients have registered
		cycles := make([]int64, clients)
		for i := range cycles {
			cycles[i] = l.Standing(uint32(i)).Cycle
		}
		b.Classes = r.summariseSpeedClasses(cycles, committed, achieved, target)
	}
	switch {
	case !knowsSizes: // the clients' shares of the data are unknown
		b.TotalVariation = math.NaN()
	case l.Version() > 0:
		b.TotalVariation = aggregate.TotalVariation(achieved, target)
	}
	if len(achieved) <= 1000 {
		b.Share, b.Target = achieved, target
	}
	return b
}

// dataSharesOfAllClients returns the fraction of the data that each client of the config holds,
// including clients that never registered or were retired. A client of unknown size counts as
// average.
func (r *Run[T]) dataSharesOfAllClients() []float64 {
	shares, total, known := make([]float64, r.CountClients()), 0.0, 0.0
	for i := range shares {
		shares[i] = r.Ledger.Samples(uint32(i))
		if shares[i] == 0 && r.Problem != nil && i < len(r.Problem.Samples) {
			shares[i] = float64(r.Problem.Samples[i])
		}
		total, known = total+shares[i], known+min(1, shares[i])
	}
	mean := max(1, total) / max(1, known)
	for i, samples := range shares {
		shares[i] = cmp.Or(samples, mean) / (mean * float64(len(shares)))
	}
	return shares
}

// sharesUnderUpdateMemory estimates the clients' weights under aggregate.MeanMemory for runs before
// ledger.RulesV4, whose ledger does not measure them: every client with a committed update counts in
// proportion to its data.
func sharesUnderUpdateMemory(committed []uint64, target []float64) []float64 {
	achieved := make([]float64, len(target))
	total := 0.0
	for i, n := range committed {
		if n > 0 {
			achieved[i] = target[i]
			total += target[i]
		}
	}
	for i := range achieved {
		if total > 0 {
			achieved[i] /= total
		}
	}
	return achieved
}

// timeShares splits the clients' total time into computing, blocked on the network, and idle.
// transfersTimed reports that the journal has the durations of all transfers.
func (j *Journal) timeShares(clientTime float64, transfersTimed bool) record.TimeShares {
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
	case transfersTimed:
		t.Overlap = new(0.0)
	}
	return t
}

// denseBytes returns the encoded size of an uncompressed model or update, at four bytes per value.
func denseBytes(dim int) uint64 {
	codec, err := compress.NewWhole[float32](dim)
	if err != nil {
		return 0 // unreachable: a run with an invalid dimension fails earlier
	}
	return uint64(codec.Fragments()*compress.HeaderSize + 4*dim)
}
