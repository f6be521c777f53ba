package replica

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"weir/config"
	"weir/fleet"
	"weir/internal/classify"
	"weir/internal/finding"
	"weir/internal/timeline"
	"weir/ledger"
	"weir/problem"
	"weir/protocol"
	"weir/record"
)

// Rows stores the rows of a run's record.
type Rows interface {
	Version(record.VersionRow) error
	Update(record.UpdateRow) error
	// Rewind truncates the record to the given numbers of version rows and update rows. A run that
	// resumes from a snapshot calls it first.
	Rewind(versions, updates int) error
}

// Journal turns decisions into the run's record: rows during the run, and the summary at its end.
// The exported fields are the journal's state, and are stored in snapshots.
type Journal struct {
	Sent       uint64 // number of updates that arrived
	BytesUp    uint64
	BytesDown  uint64
	Samples    uint64             // training samples processed for the committed updates
	Waiting    uint64             // training samples processed for the updates in the open window
	Downloads  uint64             // number of model downloads by clients
	Cancelled  uint64             // number of cancelled rounds
	Zero       uint64             // number of committed updates with norm 0
	TooLarge   []uint64           // per client: updates refused by the norm bound; trailing zeros omitted
	Late       []uint64           // per client: updates that arrived too late; trailing zeros omitted
	Failed     map[uint32]Failing // per client: failed rounds; at most maxFailedClients entries
	Returned   uint64             // number of updates that clients added back to their error feedback residual
	Delta      float64            // sum of the compression contraction factors of all arrived updates
	Errors     []float64          // per client: norm of the error feedback residual; empty without compression
	Compute    int64              // total client compute time, in nanoseconds
	Blocked    int64              // total time that clients were blocked on the network, in nanoseconds
	Carried    int64              // total duration of transfers that did not themselves block a client, in nanoseconds
	Metrics    map[string]*record.Series
	Latest     problem.Metrics
	Evaluated  uint64 // 1 + the version that Latest belongs to; 0 if unknown
	Ruin       string `json:",omitzero"` // how the final evaluation shows that the run has diverged
	Target     *record.TimeToTarget
	Pending    []record.UpdateRow // rows of the open window's updates, in the ledger's order
	Open       []Open             // the newest versions, whose rows are not written yet
	Versions   int                // number of version rows written
	Updates    int                // number of update rows written
	Compressed bool
	Balance    Balance
	Clipping   Clipping
	Steps      Steps
	Warnings   []string // the sentences of Findings, and of the findings of releases up to 0.7.0
	Clocks     []protocol.Clock
	ByClient   map[string]record.Spread // distribution of each metric over the clients, at the newest client evaluation
	Reported   []string                 // names of the custom metrics that clients have reported with their updates
	AtFinish   *OpenRows                // nil until a Finish entry has been applied
	Coverage   Coverage                 // kept only if clients evaluate
	Attendance []Attendance             // per client; kept only with own data
	Exhausted  Departures
	Membership Membership
	Standings  Standings
	Absences   Absences
	Lost       LostRounds

	GroupMembers map[uint32]GroupMember // with secure aggregation: the clients that a group's client stands for
	Private      bool                   // the run has differential privacy: nothing that clients measure is recorded
	HidesSizes   bool                   // updates are secret (client-level privacy), and so are their sizes and norms

	Classification *classify.Report // of the newest evaluation that had the counts of a classifier

	RecordsDiscounts bool // false if the journal comes from a snapshot without the next three fields, which then stay empty
	Discounts        DiscountTotals
	Work             []LocalWork // by client; trailing zeros omitted
	Dropouts         uint64      // number of simulated rounds that were lost to a dropout

	StepRule  fleet.StepRule
	Speeds    Speeds
	Plans     RoundPlans
	Transfers Transfers
	Timeline  timeline.Planner // empty without problem.prepared

	Watch        Watch
	learningRate *float64 // see Spending; it is only shown, and so not stored

	WindowCheck WindowCheck
	LagMeter    LagMeter

	Machines   Machines // empty in a simulation
	HasOverlap bool     // clients train during their transfers, which therefore have no times

	Findings    finding.Set       // those that follow from the log, and were made during the run
	Relayed     finding.Set       // those of trainers, workers and the user's functions
	newFindings []finding.Finding // bounded like Findings, so nobody has to take them

	rows Rows
}

// AddDropout counts a round that was lost to a dropout. A run that began without the count keeps
// none, because it would cover only the rounds since a resume.
func (j *Journal) AddDropout() {
	if j.RecordsDiscounts {
		j.Dropouts++
	}
}

// Failing counts a client's failed rounds, in which the training program failed or produced NaN or
// Inf.
type Failing struct {
	Rounds uint64
	Why    string // one-line error message of the last failed round
}

// maxFailedClients is the maximum number of clients whose failures a journal tracks.
const maxFailedClients = 1000

const notFiniteFailure = "its loss or its update was not a number"

// recordFailure counts a client's failed round.
func (j *Journal) recordFailure(client uint32, why string) {
	f, known := j.Failed[client]
	if !known && len(j.Failed) == maxFailedClients {
		return
	}
	if j.Failed == nil {
		j.Failed = map[uint32]Failing{}
	}
	j.Failed[client] = Failing{f.Rounds + 1, cmp.Or(why, notFiniteFailure)}
}

// Open is a version whose row is not final yet, and so has not been written.
type Open struct {
	Row    record.VersionRow
	Awaits bool // the version's evaluation is pending
}

// NewJournal returns the journal of a run. With nil rows it keeps only what the summary needs.
func NewJournal(rows Rows, c config.Config) *Journal {
	j := &Journal{Metrics: map[string]*record.Series{}, Private: c.Privacy.Enabled(), Balance: newBalance(c), rows: rows}
	j.HasOverlap, j.RecordsDiscounts = c.HidesTransferTimes(), true
	j.StepRule = c.Local.StepRule()
	if j.StepRule.ShortensSlowRounds && c.Clients.Machines != nil {
		j.Speeds.Rule = j.StepRule
	}
	_, j.HidesSizes = c.Privacy.Client()
	j.Compressed = !c.Compress.Lossless() && !j.Private
	if j.Compressed {
		j.Errors = make([]float64, c.Clients.Count)
	}
	return j
}

// Record attaches rows to a restored journal, and truncates them to the journal's state.
func (j *Journal) Record(rows Rows) error {
	j.rows = rows
	if j.Metrics == nil {
		j.Metrics = map[string]*record.Series{}
	}
	if rows == nil {
		return nil
	}
	return rows.Rewind(j.Versions, j.Updates)
}

// Times holds the timestamps of a client's round, in nanoseconds since the run began.
// record.UpdateRow defines each of them.
type Times struct{ Assigned, Started, Finished, Arrived int64 }

// Arrived records an update of the given size, and the decision on it. The row of an admitted
// update is written when its window closes and its weight is final.
func (j *Journal) Arrived(c *ledger.Command, d *ledger.Decision, report *protocol.Report, at Times, bytes int) error {
	if j.Private { // workers withhold these values already, but a simulation's encoder does not
		c = &ledger.Command{Client: c.Client, Seq: c.Seq, Base: c.Base, Fault: c.Fault, Why: c.Why, Loss: math.NaN(), Norm: math.NaN()}
		report = report.Disclosed()
	}
	if j.HidesSizes {
		bytes = 0
	}
	if rate, isReported := report.Metrics.Get(record.LearningRateMetric); isReported {
		j.learningRate = new(rate)
	}
	j.Sent++
	j.BytesUp += uint64(bytes)
	j.Delta += report.Contraction
	if missing := int(c.Client) + 1 - len(j.Errors); missing > 0 && j.Compressed && d.Verdict.Decoded() { // it has joined later
		j.Errors = append(j.Errors, make([]float64, missing)...)
	}
	if int(c.Client) < len(j.Errors) {
		j.Errors[c.Client] = report.ErrorNorm
	}
	if d.Verdict == ledger.Admitted {
		j.Waiting += c.Samples
		j.Clipping.add(c.Client, d.Scaling)
	}
	discount := 0.0
	if d.Verdict == ledger.Admitted && j.RecordsDiscounts {
		discount = d.Discount
		j.Discounts.Window = append(j.Discounts.Window, discount)
		j.Work = addLocalWork(j.Work, c.Client, report.Steps, c.Samples, j.StepRule.ScaleUpdate(report.Steps))
	}
	waits := limitWaits(report.Waits, at)
	if d.Verdict.Decoded() {
		training := at.Finished - at.Started - waits.Process - waits.Evaluation
		j.Speeds.recordRound(c.Client, report.Steps, training)
		if plan, isPlanned := j.Plans.Find(c.Client, c.Seq); isPlanned {
			j.Transfers.recordRound(c.Client, report.Steps, training, at.measureTransfers(report), report.Logged+report.Phases.Encode)
			j.Transfers.OverlappedSteps += uint64(plan.EarlySteps)
		}
	}
	if d.IsOutlier {
		j.raiseFinding(newOutlierFinding(c.Client))
	} else if d.Reason == ledger.TooLarge {
		j.TooLarge = incrementCount(j.TooLarge, c.Client)
	}
	if d.Verdict == ledger.Late {
		j.Late = incrementCount(j.Late, c.Client)
	}
	if c.Fault == ledger.NotFinite {
		j.recordFailure(c.Client, c.Why)
	}
	worker := j.Machines.addRound(c, at, report, bytes, !j.HasOverlap)
	if j.rows == nil {
		return nil
	}
	if report.Overlapped > 0 { // the round may have begun before its assignment
		at.Assigned = min(at.Assigned, at.Started)
	}
	row := record.UpdateRow{
		Client: int(c.Client), Worker: worker, Discount: discount, Seq: c.Seq, Base: c.Base,
		Assigned: toSeconds(at.Assigned), Started: toSeconds(at.Started), Finished: toSeconds(at.Finished), Arrived: toSeconds(at.Arrived),
		Verdict: d.Verdict.String(), Reason: d.Reason.String(), Staleness: int(d.Staleness),
		Loss: c.Loss, Norm: c.Norm, Samples: int(c.Samples), Steps: report.Steps, BytesUp: bytes, BytesDown: report.Downloaded,
		Contraction: report.Contraction, ErrorNorm: report.ErrorNorm, Eta: report.Eta, LogSeconds: toSeconds(report.Logged),
		Score: d.Choice.Score, Probability: d.Choice.Probability, Components: d.Choice.Components, Density: d.Choice.Density,
		ProcessSeconds: toSeconds(waits.Process), EvaluationSeconds: toSeconds(waits.Evaluation),
		FunctionSeconds: toSeconds(waits.Function),
	}
	at.addPhases(&row, report)
	if j.Private {
		row.Contraction, row.ErrorNorm, row.Eta = math.NaN(), math.NaN(), math.NaN()
	}
	if c.Why != "" {
		row.Reason = "failed"
	}
	if d.IsOutdated {
		row.Reason = ledger.TooOld.String()
	}
	if len(report.Metrics) > 0 {
		row.Reported = j.limitReportedMetrics(report.Metrics)
	}
	if d.Verdict == ledger.Admitted {
		j.Pending = append(j.Pending, row)
		return nil
	}
	j.Updates++
	return j.rows.Update(row)
}

// limitReportedMetrics returns those of a round's metrics that have a column in updates.csv. New
// names get a column until the limit is reached.
func (j *Journal) limitReportedMetrics(all problem.Metrics) *problem.Metrics {
	var kept problem.Metrics
	for _, m := range all {
		known := slices.Contains(j.Reported, m.Name)
		switch {
		case known:
			kept = append(kept, m)
		case len(j.Reported) < problem.MostReported:
			kept, j.Reported = append(kept, m), append(j.Reported, m.Name)
		case !j.Findings.Has(finding.TooManyMetrics):
			j.raiseFinding(finding.New(finding.TooManyMetrics, finding.Evidence{"limit": problem.MostReported}))
		}
	}
	return &kept
}

// incrementCount increments a client's counter, growing the slice if necessary.
func incrementCount(counts []uint64, client uint32) []uint64 {
	if missing := int(client) + 1 - len(counts); missing > 0 {
		counts = append(counts, make([]uint64, missing)...)
	}
	counts[client]++
	return counts
}

// Downloaded adds the bytes of a client's download.
func (j *Journal) Downloaded(bytes int) {
	j.BytesDown += uint64(bytes)
	j.Downloads++
}

// Spent adds to the clients' total compute time and blocked time, in nanoseconds.
func (j *Journal) Spent(compute, blocked int64) {
	j.Compute += compute
	j.Blocked += blocked
}

// Communicated adds the duration, in nanoseconds, of a transfer that did not itself block a client.
func (j *Journal) Communicated(took int64) { j.Carried += took }

// recordVersion records the version that commit c and step m produced, or the initial model if c is
// nil. The row is written when the next version is recorded, and not before a pending evaluation
// has arrived. wallSeconds is the elapsed wall-clock time.
func (j *Journal) recordVersion(c *ledger.Commit, m ledger.Motion, wallSeconds float64, awaitsEvaluation bool) (record.VersionRow, error) {
	if c != nil {
		j.Samples += j.Waiting
		j.Waiting = 0
		j.Discounts.addCommit(c)
	}
	row := record.VersionRow{
		Wall: wallSeconds, TrainLoss: math.NaN(), Contraction: math.NaN(), ErrorNorm: math.NaN(),
		BytesUp: j.BytesUp, BytesDown: j.BytesDown, Samples: j.Samples, StepCosine: math.NaN(), OuterRate: math.NaN(), InFlight: math.NaN(),
	}
	if c != nil {
		fillVersionRow(&row, c)
		for _, u := range c.Updates {
			if u.Norm == 0 && !j.HidesSizes {
				j.Zero++
			}
		}
		j.recordIntervention(c)
		j.raiseFinding(j.Balance.addCommit(c))
		j.Steps.addStep(m, &row)
		if forgotten := j.Exhausted.keepAbsent(c.Forgotten); len(forgotten) > 0 {
			j.raiseFinding(finding.New(finding.ForgottenClients, nil).Of(forgotten...).About(nameVersion(c.Version)))
		}
		if j.Compressed && len(j.Pending) > 0 {
			row.Contraction, row.ErrorNorm = 0, 0
			for _, u := range j.Pending {
				row.Contraction += u.Contraction / float64(len(j.Pending))
				row.ErrorNorm += u.ErrorNorm / float64(len(j.Pending))
			}
		}
	}
	j.Open = append(j.Open, Open{row, awaitsEvaluation})
	if err := j.writeVersionRows(1); err != nil || c == nil || j.rows == nil {
		return row, err
	}
	return row, j.writeUpdateRows(c)
}

// fillVersionRow fills a version's row from its commit.
func fillVersionRow(row *record.VersionRow, c *ledger.Commit) {
	row.Version, row.Time = c.Version, toSeconds(c.Time)
	row.Updates, row.InFlight = len(c.Updates), float64(c.InFlight)
	n := float64(len(c.Updates))
	for _, e := range c.Updates {
		row.Weight += c.Weight(e)
		row.StalenessMean += float64(e.Staleness) / n
		row.StalenessMax = max(row.StalenessMax, int(e.Staleness))
	}
	row.TrainLoss = meanTrainLoss(c.Updates)
}

// meanTrainLoss returns the mean of the measured training losses, or NaN if no update has one.
func meanTrainLoss(updates []ledger.Update) float64 {
	measured := 0
	for _, e := range updates {
		if !math.IsNaN(e.Loss) {
			measured++
		}
	}
	if measured == 0 && len(updates) > 0 {
		return math.NaN()
	}
	mean := 0.0
	for _, e := range updates {
		if !math.IsNaN(e.Loss) {
			mean += e.Loss / float64(measured)
		}
	}
	return mean
}

// writeUpdateRows writes the rows of a commit's updates, with their final weights.
func (j *Journal) writeUpdateRows(c *ledger.Commit) error {
	for i, e := range c.Updates {
		update := j.Pending[i]
		update.Version, update.Weight, update.Discount = c.Version, c.Weight(e), update.Discount*c.Discount
		update.Reason = cmp.Or(explainOmission(c, e), update.Reason)
		j.Updates++
		if err := j.rows.Update(update); err != nil {
			return err
		}
	}
	j.Pending = j.Pending[:0]
	return nil
}

// writeVersionRows writes the rows of open versions, oldest first, and stops at the first version
// whose evaluation is pending. The newest keep versions always stay open.
func (j *Journal) writeVersionRows(keep int) error {
	for len(j.Open) > keep && !j.Open[0].Awaits {
		row := j.Open[0].Row
		j.Open = append(j.Open[:0], j.Open[1:]...)
		j.Versions++
		if j.rows == nil {
			continue
		}
		if err := j.rows.Version(row); err != nil {
			return err
		}
	}
	return nil
}

// recordEvaluation records a version's metrics. Earlier versions stop waiting for their
// evaluations, which can no longer arrive. Without own data, only a partial evaluation counts its missing
// clients in its row.
func (j *Journal) recordEvaluation(
	version uint64, metrics problem.Metrics, p *problem.Description, use evaluationUse, hasOwnData bool,
) error {
	if metrics == nil {
		metrics = problem.Metrics{} // nil would mean that the version was not evaluated
	}
	row := metrics
	if missing := j.Coverage.Missing; hasOwnData || missing > 0 {
		row = append(slices.Clip(row), problem.Metric{Name: record.MissingClients, Value: float64(missing)})
	}
	for _, m := range metrics {
		series := j.Metrics[m.Name]
		if series == nil {
			series = &record.Series{Larger: p.LargerIsBetter(m.Name), Neutral: p.IsNeutral(m.Name)}
			j.Metrics[m.Name] = series
		}
		series.AddEvaluation(version, m.Value, use == decidesNothing)
		if use == decidesBest {
			series.LastPartial = series.N
		}
	}
	j.Evaluated = version + 1
	if isUnvalidated := len(metrics) == 0 && p != nil && p.Timeline != nil; !isUnvalidated { // as at a trainer's save_steps
		j.Latest = metrics
	}
	for i := range j.Open {
		if o := &j.Open[i]; o.Row.Version <= version {
			o.Awaits = false
			if o.Row.Version == version {
				o.Row.Metrics = row
			}
		}
	}
	return j.writeVersionRows(1)
}

// ClientRows is an optional extension of Rows that stores per-client validation metrics.
type ClientRows interface {
	Clients(version uint64, all []problem.Own) error
}

// recordClientMetrics records each client's validation metrics. It precedes the evaluation that
// aggregates them.
func (j *Journal) recordClientMetrics(version uint64, all []problem.Own, p *problem.Description) error {
	j.ByClient = record.Spreads(all, p.LargerIsBetter)
	maps.DeleteFunc(j.ByClient, func(name string, _ record.Spread) bool { return p.IsNeutral(name) })
	if rows, ok := j.rows.(ClientRows); ok {
		return rows.Clients(version, all)
	}
	return nil
}

// maxClockRecords limits the number of stored clock estimates, because a machine's clock might be
// reset again and again.
const maxClockRecords = 10_000

// recordClockEstimate stores a clock estimate, replacing an earlier estimate for the same process
// and period.
func (j *Journal) recordClockEstimate(c *protocol.Clock) {
	for i := len(j.Clocks) - 1; i >= 0; i-- {
		if known := &j.Clocks[i]; known.Name == c.Name && known.Process == c.Process && known.From == c.From {
			*known = *c
			return
		}
	}
	if len(j.Clocks) < maxClockRecords {
		j.Clocks = append(j.Clocks, *c)
	}
}

// Newest returns the newest version's row, or nil before the first version.
func (j *Journal) Newest() *record.VersionRow {
	if len(j.Open) == 0 {
		return nil
	}
	return &j.Open[len(j.Open)-1].Row
}

// Flush writes the remaining rows at the end of a run: the open window's uncommitted updates, and
// all open versions.
func (j *Journal) Flush() error {
	if j.rows != nil { // without rows, Pending can only come from the snapshot of a node that writes a record
		for _, update := range j.Pending {
			j.Updates++
			if err := j.rows.Update(update); err != nil {
				return err
			}
		}
	}
	j.Pending = nil
	for i := range j.Open {
		j.Open[i].Awaits = false
	}
	return j.writeVersionRows(0)
}

// Awaits reports whether the evaluation of any version is pending.
func (j *Journal) Awaits() bool {
	for _, o := range j.Open {
		if o.Awaits {
			return true
		}
	}
	return false
}

// AwaitsNewest reports whether the newest version's evaluation is pending.
func (j *Journal) AwaitsNewest() bool { return len(j.Open) > 0 && j.Open[len(j.Open)-1].Awaits }
