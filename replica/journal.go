package replica

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"weir/config"
	"weir/ledger"
	"weir/problem"
	"weir/protocol"
	"weir/record"
)

// Rows stores the rows of a run's record.
type Rows interface {
	Version(record.VersionRow) error
	Update(record.UpdateRow) error
	// Rewind removes all rows after the first versions and updates rows. A run that continues from
	// a snapshot calls it first.
	Rewind(versions, updates int) error
}

// Journal turns decisions into the record of a run: rows while the run goes on, and the summary at
// its end. Its exported fields are its state, which snapshots contain.
type Journal struct {
	Sent       uint64 // updates that arrived
	BytesUp    uint64
	BytesDown  uint64
	Samples    uint64             // from which the committed updates were made
	Waiting    uint64             // from which the updates of the open window were made
	Downloads  uint64             // versions downloaded by a client
	Cancelled  uint64             // rounds
	Zero       uint64             // committed updates whose norm was 0
	TooLarge   []uint64           // by client: its updates that were refused for their norm; cut after the last
	Late       []uint64           // by client: its updates that came too late to count; cut after the last
	Failed     map[uint32]Failing // by client: its failed rounds; of at most mostFailed clients
	Returned   uint64             // updates that returned to their client's memory
	Delta      float64            // sum of the measured contractions of updates that arrived
	Errors     []float64          // by client: ||e|| after its last update; empty in a run without compression
	Compute    int64              // client time in nanoseconds
	Blocked    int64              // the same
	Carried    int64              // nanoseconds of transfers that did not themselves block their client
	Metrics    map[string]*record.Series
	Latest     problem.Metrics
	Evaluated  uint64 // 1 + the version of Latest; 0 if not known
	Target     *record.TimeToTarget
	Pending    []record.UpdateRow // of the open window, in the ledger's order
	Open       []Open             // newest versions, not yet recorded
	Versions   int                // rows recorded
	Updates    int
	Compressed bool
	Balance    Balance
	Steps      Steps
	Warnings   []string // about the run's figures
	Clocks     []protocol.Clock
	ByClient   map[string]record.Spread // of the newest evaluation by the clients
	Reported   []string                 // names of the metrics in the rounds' reports
	AtFinish   *OpenRows                // nil unless the run of a log has finished

	rows Rows
}

// Failing has a client's rounds in which the program that trains failed, or that gave no number.
type Failing struct {
	Rounds uint64
	Why    string // of the last one, in one line
}

// mostFailed limits the clients whose failures a journal keeps.
const mostFailed = 1000

// fail counts a client's failed round.
func (j *Journal) fail(client uint32, why string) {
	f, known := j.Failed[client]
	if !known && len(j.Failed) == mostFailed {
		return
	}
	if j.Failed == nil {
		j.Failed = map[uint32]Failing{}
	}
	j.Failed[client] = Failing{f.Rounds + 1, cmp.Or(why, "its loss or its update was not a number")}
}

// Open is a version whose row is not final.
type Open struct {
	Row    record.VersionRow
	Awaits bool // an evaluation is due
}

// NewJournal returns the journal of a run. With nil rows it keeps only what the summary needs.
func NewJournal(rows Rows, c config.Config) *Journal {
	j := &Journal{Metrics: map[string]*record.Series{}, Compressed: !c.Compress.Lossless(), Balance: newBalance(c), rows: rows}
	if j.Compressed {
		j.Errors = make([]float64, c.Clients.Count)
	}
	return j
}

// Record makes a restored journal write to rows, which first drop everything after its state.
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

// Times are the moments of a client's round, in nanoseconds since the run began. UpdateRow defines
// each of them.
type Times struct{ Assigned, Started, Finished, Arrived int64 }

// Arrived records an update of the given size, and the decision on it. The row of an admitted
// update is written when its window closes and its weight is final.
func (j *Journal) Arrived(c *ledger.Command, d *ledger.Decision, report *protocol.Report, at Times, bytes int) error {
	j.Sent++
	j.BytesUp += uint64(bytes)
	j.Delta += report.Contraction
	if int(c.Client) < len(j.Errors) {
		j.Errors[c.Client] = report.ErrorNorm
	}
	if d.Verdict == ledger.Admitted {
		j.Waiting += c.Samples
	}
	if d.Reason == ledger.TooLarge {
		j.TooLarge = count(j.TooLarge, c.Client)
	}
	if d.Verdict == ledger.Late {
		j.Late = count(j.Late, c.Client)
	}
	if c.Fault == ledger.NotFinite {
		j.fail(c.Client, c.Why)
	}
	if j.rows == nil {
		return nil
	}
	row := record.UpdateRow{
		Client: int(c.Client), Seq: c.Seq, Base: c.Base,
		Assigned: seconds(at.Assigned), Started: seconds(at.Started), Finished: seconds(at.Finished), Arrived: seconds(at.Arrived),
		Verdict: d.Verdict.String(), Reason: d.Reason.String(), Staleness: int(d.Staleness),
		Loss: c.Loss, Norm: c.Norm, Samples: int(c.Samples), Steps: report.Steps, BytesUp: bytes, BytesDown: report.Downloaded,
		Contraction: report.Contraction, ErrorNorm: report.ErrorNorm, Eta: report.Eta, LogSeconds: seconds(report.Logged),
		Score: d.Choice.Score, Probability: d.Choice.Probability, Components: d.Choice.Components, Density: d.Choice.Density,
	}
	if c.Why != "" {
		row.Reason = "failed"
	}
	if len(report.Metrics) > 0 {
		row.Reported = j.reported(report.Metrics)
	}
	if d.Verdict == ledger.Admitted {
		j.Pending = append(j.Pending, row)
		return nil
	}
	j.Updates++
	return j.rows.Update(row)
}

// tooManyMetrics is a warning.
var tooManyMetrics = fmt.Sprintf("rounds report metrics of more than %d names: updates.csv has the first ones", problem.MostReported)

// reported returns the metrics of a round that get a column.
func (j *Journal) reported(all problem.Metrics) *problem.Metrics {
	var kept problem.Metrics
	for _, m := range all {
		known := slices.Contains(j.Reported, m.Name)
		switch {
		case known:
			kept = append(kept, m)
		case len(j.Reported) < problem.MostReported:
			kept, j.Reported = append(kept, m), append(j.Reported, m.Name)
		case !slices.Contains(j.Warnings, tooManyMetrics):
			j.Warnings = append(j.Warnings, tooManyMetrics)
		}
	}
	return &kept
}

// count adds one for a client.
func count(each []uint64, client uint32) []uint64 {
	if missing := int(client) + 1 - len(each); missing > 0 {
		each = append(each, make([]uint64, missing)...)
	}
	each[client]++
	return each
}

// Downloaded adds the bytes of a client's download.
func (j *Journal) Downloaded(bytes int) {
	j.BytesDown += uint64(bytes)
	j.Downloads++
}

// Spent adds clients' time, in nanoseconds.
func (j *Journal) Spent(compute, blocked int64) {
	j.Compute += compute
	j.Blocked += blocked
}

// Communicated adds the duration of a transfer that did not itself keep a client from computing, in
// nanoseconds.
func (j *Journal) Communicated(took int64) { j.Carried += took }

// version records a version: c, whose step was m, or the initial model if c is nil. Its row is
// written with the next version or, while an evaluation is due, after that. Wall is in seconds.
func (j *Journal) version(c *ledger.Commit, m ledger.Motion, wall float64, awaits bool) (record.VersionRow, error) {
	if c != nil {
		j.Samples += j.Waiting
		j.Waiting = 0
	}
	row := record.VersionRow{
		Wall: wall, TrainLoss: math.NaN(), Contraction: math.NaN(), ErrorNorm: math.NaN(),
		BytesUp: j.BytesUp, BytesDown: j.BytesDown, Samples: j.Samples, StepCosine: math.NaN(), OuterRate: math.NaN(), InFlight: math.NaN(),
	}
	if c != nil {
		describe(&row, c)
		for _, u := range c.Updates {
			if u.Norm == 0 {
				j.Zero++
			}
		}
		for _, warning := range []string{j.Balance.weigh(c), j.Steps.add(m, &row)} {
			if warning != "" {
				j.Warnings = append(j.Warnings, warning)
			}
		}
		if j.Compressed && len(j.Pending) > 0 {
			row.Contraction, row.ErrorNorm = 0, 0
			for _, u := range j.Pending {
				row.Contraction += u.Contraction / float64(len(j.Pending))
				row.ErrorNorm += u.ErrorNorm / float64(len(j.Pending))
			}
		}
	}
	j.Open = append(j.Open, Open{row, awaits})
	if err := j.write(1); err != nil || c == nil || j.rows == nil {
		return row, err
	}
	return row, j.commit(c)
}

// describe fills a version's row from its commit.
func describe(row *record.VersionRow, c *ledger.Commit) {
	row.Version, row.Time = c.Version, seconds(c.Time)
	row.Updates, row.InFlight = len(c.Updates), float64(c.InFlight)
	n := float64(len(c.Updates))
	for _, e := range c.Updates {
		row.Weight += c.Weight(e)
		row.StalenessMean += float64(e.Staleness) / n
		row.StalenessMax = max(row.StalenessMax, int(e.Staleness))
	}
	row.TrainLoss = trainLoss(c.Updates)
}

// trainLoss is the mean of the losses that were measured, NaN if none was.
func trainLoss(updates []ledger.Update) float64 {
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

// commit writes the rows of a version's updates.
func (j *Journal) commit(c *ledger.Commit) error {
	for i, e := range c.Updates {
		update := j.Pending[i]
		update.Version, update.Weight = c.Version, c.Weight(e)
		j.Updates++
		if err := j.rows.Update(update); err != nil {
			return err
		}
	}
	j.Pending = j.Pending[:0]
	return nil
}

// write writes the rows of open versions, oldest first, up to one whose evaluation is due. It
// leaves the newest keep versions open.
func (j *Journal) write(keep int) error {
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

// evaluated records the evaluation of a version. Evaluations of earlier versions can no longer
// arrive.
func (j *Journal) evaluated(version uint64, metrics problem.Metrics, p *problem.Description) error {
	if metrics == nil {
		metrics = problem.Metrics{} // nil is a version that nobody has evaluated
	}
	for _, m := range metrics {
		series := j.Metrics[m.Name]
		if series == nil {
			series = &record.Series{Larger: p.LargerIsBetter(m.Name), Neutral: p.IsNeutral(m.Name)}
			j.Metrics[m.Name] = series
		}
		series.Add(version, m.Value)
	}
	j.Latest, j.Evaluated = metrics, version+1
	for i := range j.Open {
		if o := &j.Open[i]; o.Row.Version <= version {
			o.Awaits = false
			if o.Row.Version == version {
				o.Row.Metrics = metrics
			}
		}
	}
	return j.write(1)
}

// ClientRows is a Rows that stores the clients' own figures, too.
type ClientRows interface {
	Clients(version uint64, all []problem.Own) error
}

// byClient records the metrics of each client, before the evaluation that they make.
func (j *Journal) byClient(version uint64, all []problem.Own, p *problem.Description) error {
	j.ByClient = record.Spreads(all, p.LargerIsBetter)
	maps.DeleteFunc(j.ByClient, func(name string, _ record.Spread) bool { return p.IsNeutral(name) })
	if rows, ok := j.rows.(ClientRows); ok {
		return rows.Clients(version, all)
	}
	return nil
}

// mostClocks limits the parts of a run in which clocks are recorded. One of them might be set again
// and again.
const mostClocks = 10_000

// clock records what a machine's clock showed.
func (j *Journal) clock(c *protocol.Clock) {
	for i := len(j.Clocks) - 1; i >= 0; i-- {
		if known := &j.Clocks[i]; known.Name == c.Name && known.Process == c.Process && known.From == c.From {
			*known = *c
			return
		}
	}
	if len(j.Clocks) < mostClocks {
		j.Clocks = append(j.Clocks, *c)
	}
}

// Newest is the newest version's row, nil before the first.
func (j *Journal) Newest() *record.VersionRow {
	if len(j.Open) == 0 {
		return nil
	}
	return &j.Open[len(j.Open)-1].Row
}

// Flush writes what is left at the end of a run: the updates of the open window, which are in no
// version, and the rows of all open versions.
func (j *Journal) Flush() error {
	if j.rows != nil { // else the updates are from the snapshot of a node that keeps a record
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
	return j.write(0)
}

// Awaits reports whether an evaluation is due.
func (j *Journal) Awaits() bool {
	for _, o := range j.Open {
		if o.Awaits {
			return true
		}
	}
	return false
}

// AwaitsNewest reports whether the newest version's evaluation is due.
func (j *Journal) AwaitsNewest() bool { return len(j.Open) > 0 && j.Open[len(j.Open)-1].Awaits }
