package display

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/charmbracelet/x/ansi"
	"golang.org/x/term"

	"weir/cli/console"
	"weir/config"
	"weir/coordinator/web"
	"weir/internal/words"
	"weir/kind"
	"weir/measure"
	"weir/problem"
	"weir/replica"
	"weir/report/chart"
	"weir/simulate"
)

// ProgressLineInterval is the minimum time between progress lines when there is no terminal.
var ProgressLineInterval = 3 * time.Second

// Progress displays the progress of a run. On a terminal it redraws one line; elsewhere it
// prints a line every few seconds.
type Progress struct {
	out     io.Writer // nil disables the progress display
	errOut  io.Writer // receives the messages that are shown even with --quiet
	runName string
	// ShowsScript speaks in the terms of a prepared script, whose user has chosen no methods.
	ShowsScript bool
	isUnlimited bool // no stop condition says how much of the run is done

	mu                  sync.Mutex        // guards the fields below, since trainers report their steps beside the run
	newest              simulate.Progress // of a simulation
	roundSteps          problem.RoundSteps
	startTime           time.Time // time of the first update
	fractionDoneAtStart float64   // fraction of the run that was done at startTime
	lastPrintTime       time.Time
}

// redrawInterval is the minimum time between two redraws of the line on a terminal.
const redrawInterval = 100 * time.Millisecond

// NewProgress returns the progress display of a run. With quiet it shows only notices.
func NewProgress(out io.Writer, cfg config.Config, quiet bool) *Progress {
	p := &Progress{out: out, errOut: out, lastPrintTime: time.Now(), runName: cfg.Name}
	p.newest.Row.TrainLoss = math.NaN()
	p.isUnlimited = cfg.Stop.Versions == 0 && cfg.Stop.Rounds == 0 && cfg.Stop.Steps == 0 && cfg.Stop.Time == 0 && !cfg.Problem.IsPrepared()
	if quiet {
		p.out = nil
	}
	return p
}

// IsTerminal reports whether w is a terminal.
func IsTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// ShowVersion is called after every version of a simulated run.
func (p *Progress) ShowVersion(at simulate.Progress) {
	p.mu.Lock()
	p.newest = at
	steps := p.roundSteps
	p.mu.Unlock()
	p.showSimulation(at, steps)
}

func (p *Progress) showSimulation(at simulate.Progress, steps problem.RoundSteps) {
	if !p.ShowsScript {
		p.Update(at.Done, func() string { return formatSimProgress(at, steps) })
		return
	}
	p.show(at.Done, func(_, left string) string {
		return formatSimulatedScript(at, strings.TrimRight("  "+left, " "))
	})
}

// ShowSteps is the problem.Machine.ShowSteps of a simulated run.
func (p *Progress) ShowSteps(steps problem.RoundSteps) {
	p.mu.Lock()
	p.roundSteps = steps
	at := p.newest
	p.mu.Unlock()
	p.showSimulation(at, steps)
}

// TrackSimulations returns a callback that shows the combined progress of several simulations.
// weight returns the fraction of the total work that one complete simulation makes up.
func (p *Progress) TrackSimulations(weight func(measure.Candidate) float64) func(measure.Candidate, int, simulate.Progress) {
	type one struct {
		name string
		draw int
	}
	done, sum := map[one]float64{}, 0.
	return func(c measure.Candidate, draw int, at simulate.Progress) {
		now := at.Done * weight(c)
		sum += now - done[one{c.Name, draw}]
		done[one{c.Name, draw}] = now
		p.Update(sum, func() string { return c.Name + "  " + formatSimProgress(at, problem.RoundSteps{}) })
	}
}

// Update shows the finished fraction of the run and a text, rate-limited, unless progress is off.
func (p *Progress) Update(done float64, text func() string) {
	p.show(done, func(share, left string) string { return share + left + text() })
}

// show is Update for a line that places the finished share and the remaining time itself. Either may be empty.
func (p *Progress) show(done float64, format func(share, left string) string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.startTime.IsZero() {
		p.startTime, p.fractionDoneAtStart = time.Now(), done
	}
	since := time.Since(p.lastPrintTime)
	if p.out == nil || since < min(redrawInterval, ProgressLineInterval) {
		return
	}
	width, share := TerminalWidth(p.out), fmt.Sprintf("%.0f%%  ", 100*done)
	if p.isUnlimited && done == 0 {
		share = ""
	}
	switch {
	case width > 0 && since >= redrawInterval:
		p.lastPrintTime = time.Now()
		left := ""
		if spent := p.lastPrintTime.Sub(p.startTime); spent > time.Second && done > p.fractionDoneAtStart {
			rest := time.Duration((1 - done) / (done - p.fractionDoneAtStart) * float64(spent))
			left = fmt.Sprintf("%v left  ", rest.Round(time.Second))
		}
		redrawLine(p.out, width, format(share, left))
	case width == 0 && since >= max(ProgressLineInterval, min(p.lastPrintTime.Sub(p.startTime)/20, time.Minute)):
		// The interval grows with the age of the run, so that the logs of long runs stay short.
		p.lastPrintTime = time.Now()
		fmt.Fprintf(p.out, "%s: %s\n", p.runName, format(share, ""))
	}
}

// PrintNotice prints a message that stays on the screen, even if progress is off.
func (p *Progress) PrintNotice(text string) {
	p.ClearLine()
	fmt.Fprintf(p.errOut, "weir: %s\n", text)
}

// PrintLine prints a line, such as a trainer's output, unless progress is off.
func (p *Progress) PrintLine(line string) {
	if p.out != nil {
		p.ClearLine()
		fmt.Fprintln(p.out, line)
	}
}

// PrintChoices prints the settings that weir has chosen, with their reasons, unless progress is off.
func (p *Progress) PrintChoices(choices []kind.ResolvedSetting) {
	if p.ShowsScript { // the report has them
		return
	}
	for _, line := range kind.ExplainSettings(choices) {
		p.PrintLine("chosen: " + ReplaceUnprintable(line))
	}
}

// PrintMethods prints the run's policy and its other methods, unless progress is off.
func (p *Progress) PrintMethods(cfg config.Config) {
	switch {
	case p.ShowsScript && cfg.RaisesRate() && cfg.Problem.IsDDP():
		p.PrintLine("chosen: in long rounds of local steps, a lower learning rate with more momentum (--set outer.raise_rate=false keeps the rate)")
	case p.ShowsScript && cfg.RaisesRate():
		p.PrintLine("chosen: the learning rate raised within each step, by up to the measured gain, except SGD's " +
			"(--set outer.raise_rate=false keeps it)")
	case p.out != nil && !p.ShowsScript:
		fmt.Fprintf(p.out, "policy: %s\n", ReplaceUnprintable(cfg.DescribeRun().FormatMethods()))
	}
	if p.out != nil && !cfg.Privacy.AllowsEvaluation() {
		fmt.Fprintln(p.out, "evaluation: off in a private run; if the test data is public, set privacy.test: public")
	}
}

// PrintDataSummary prints a description of the run's data, unless progress is off.
func (p *Progress) PrintDataSummary(text, partition string) {
	if p.out == nil || text == "" {
		return
	}
	p.ClearLine()
	fmt.Fprintf(p.out, "data: %s\n", text)
	if partition != "" { // on a line of its own, since scripts match the whole first line
		fmt.Fprintf(p.out, "data: partition %s\n", ReplaceUnprintable(partition))
	}
}

// ClearLine erases the progress line on a terminal.
func (p *Progress) ClearLine() {
	if width := TerminalWidth(p.out); width > 0 {
		redrawLine(p.out, width, "")
	}
}

// redrawLine replaces the text of the terminal's current line.
func redrawLine(out io.Writer, width int, text string) {
	text = truncateFields(text, width-1) // some terminals wrap at the last column
	fmt.Fprintf(out, "\r%s%s\r", text, strings.Repeat(" ", max(0, width-1-ansi.StringWidth(text))))
}

// truncateFields drops trailing fields until text fits into width. Two spaces separate fields.
func truncateFields(text string, width int) string {
	for ansi.StringWidth(text) > width {
		end := strings.LastIndex(text, "  ")
		if end < 0 {
			return ansi.Truncate(text, width, "…")
		}
		text = text[:end]
	}
	return text
}

// TerminalWidth returns the current number of columns of a terminal, and 0 for any other writer.
func TerminalWidth(w io.Writer) int {
	if !IsTerminal(w) {
		return 0
	}
	if width, _, err := term.GetSize(int(w.(*os.File).Fd())); err == nil && width > 0 {
		return width
	}
	return 80
}

// formatSimProgress describes the newest version of a simulation.
func formatSimProgress(at simulate.Progress, steps problem.RoundSteps) string {
	r := at.Row
	return fmt.Sprintf("version %d  %s virtual", r.Version, console.FormatSeconds(r.Time)) + formatSteps(at.Spending, steps) +
		formatQuality(r.Metrics.Get, at.MainMetrics, at.EvaluatedVersion, r.Version, r.TrainLoss) + formatPace(at.Spending, r.Time) +
		"  staleness " + console.FormatNumber(r.StalenessMean) + formatTraffic(r.BytesUp, r.BytesDown)
}

// formatSteps describes the spent part of stop.steps, and the steps of long rounds in progress, or returns "".
func formatSteps(s replica.Spending, open problem.RoundSteps) (text string) {
	if s.Budget > 0 {
		text = fmt.Sprintf("  step %d/%d", s.Steps, s.Budget)
	}
	text += formatGain(s)
	if open.Planned > 0 {
		text += fmt.Sprintf("  in rounds %d/%d steps", open.Done, open.Planned)
	}
	return text
}

// formatPace describes the learning rate and the samples per second, as far as they are known.
func formatPace(s replica.Spending, seconds float64) (text string) {
	if s.LearningRate != nil {
		text = fmt.Sprintf("  lr %.3g", *s.LearningRate)
	}
	if s.Samples > 0 && seconds > 0 {
		text += "  " + chart.Number(float64(s.Samples)/seconds) + " samples/s"
	}
	return text
}

// formatQuality describes the newest evaluation, with its version if the run has a later one. It adds the training
// loss unless an evaluated loss takes its place. main names the metrics of a trainer that must be shown.
func formatQuality(metric func(name string) (float64, bool), main []string, evaluated, newest uint64, trainLoss float64) string {
	text := formatModelMetrics(metric)
	for _, name := range main {
		isShown := slices.Contains(slices.Concat(problem.Accuracies(), r2Metrics, []string{"loss", "residual"}), name)
		if v, isMeasured := metric(name); isMeasured && !isShown {
			text += "  " + ReplaceUnprintable(name) + " " + console.FormatNumber(v)
		}
	}
	if text != "" && evaluated < newest {
		text += fmt.Sprintf(" (version %d)", evaluated)
	}
	_, hasLoss := metric("loss")
	_, hasResidual := metric("residual")
	isOutdated := main != nil && evaluated < newest // a script is evaluated rarely
	if (isOutdated || !hasLoss && !hasResidual) && !math.IsNaN(trainLoss) {
		text += "  training loss " + console.FormatNumber(trainLoss)
	}
	return text
}

var r2Metrics = []string{"test_r2", "validation_r2", "train_r2"}

// formatTraffic describes the bytes transferred so far. It returns "" if no uploads are recorded, because
// client-level privacy withholds them.
func formatTraffic(up, down uint64) string {
	if up == 0 {
		return ""
	}
	return "  " + words.Bytes(up) + " up, " + words.Bytes(down) + " down"
}

// formatModelMetrics describes a model by its loss, unless that is NaN, and its accuracy, naming
// the split unless it is the test data. A residual, and a game's sum rate, take their place.
func formatModelMetrics(metric func(name string) (float64, bool)) (text string) {
	if residual, isMeasured := metric("residual"); isMeasured {
		text = "  residual " + console.FormatNumber(residual)
		if rate, isMeasured := metric("sum_rate"); isMeasured {
			text += "  sum rate " + console.FormatNumber(rate)
		}
		return text
	}
	if loss, measured := metric("loss"); measured && !math.IsNaN(loss) {
		text += "  loss " + console.FormatNumber(loss)
	}
	for _, name := range problem.Accuracies() {
		if v, measured := metric(name); measured && !math.IsNaN(v) {
			text += fmt.Sprintf("  %s %.1f%%", strings.ReplaceAll(strings.TrimPrefix(name, "test_"), "_", " "), 100*v)
		}
	}
	for _, name := range r2Metrics {
		if v, measured := metric(name); measured && !math.IsNaN(v) {
			text += fmt.Sprintf("  %s %.3g", strings.ReplaceAll(strings.TrimPrefix(name, "test_"), "_", " "), v)
		}
	}
	return text
}

// FormatClusterProgress describes the state of a cluster in one line.
func FormatClusterProgress(s web.Status) string {
	return formatStandstill(s.Findings) + formatClusterState(s)
}

func formatClusterState(s web.Status) string {
	switch {
	case s.Leader == "":
		return "electing a leader"
	case s.Waiting > 0 && len(s.Awaits) > 0:
		return fmt.Sprintf("waiting for %s: %s", words.Count(s.Waiting, "client"), words.ShortList(s.Awaits))
	case s.Waiting > 0:
		var absent []uint32
		for _, c := range s.Clients {
			if c.State == web.Absent {
				absent = append(absent, c.ID)
			}
		}
		if len(absent) != s.Waiting { // the status lists only some of the clients
			return "waiting for " + words.Count(s.Waiting, "client")
		}
		return fmt.Sprintf("waiting for %s: %s", words.Count(s.Waiting, "client"), config.NewClientIDs(absent))
	case s.Model > 0:
		return fmt.Sprintf("receiving the initial model: %.0f%%", 100*s.Model)
	case s.Stall != "":
		return fmt.Sprintf("version %d  %s  %s", s.Version, console.FormatSeconds(s.Time), ReplaceUnprintable(s.Stall))
	}
	metric := func(name string) (float64, bool) {
		v, measured := s.Metrics[name]
		return v, measured
	}
	evaluated := *cmp.Or(s.EvaluatedVersion, &s.Version) // nil before the first evaluation
	spending := replica.Spending{Steps: s.Steps, Budget: s.StepBudget, Samples: s.Samples, LearningRate: s.LearningRate, Gain: s.Gain}
	stale := ""
	if !math.IsNaN(s.Staleness) {
		stale = "  staleness " + console.FormatNumber(s.Staleness)
	}
	up := 0
	for _, n := range s.Nodes {
		if n.Role != "gone" {
			up++
		}
	}
	return formatAwaitedParticipants(s.Awaits) + fmt.Sprintf("version %d  %s", s.Version, console.FormatSeconds(s.Time)) +
		formatSteps(spending, s.RoundSteps) + formatQuality(metric, s.MainMetrics, evaluated, s.Version, s.TrainLoss) +
		formatPace(spending, s.Time) + stale + fmt.Sprintf("  %s leads, %d of %d nodes", s.Leader, up, len(s.Nodes)) +
		formatTraffic(s.BytesUp, s.BytesDown) // last, since a narrow screen cuts the line
}

// formatAwaitedParticipants names the participants that block the run, or returns "" if there are
// none.
func formatAwaitedParticipants(who []string) string {
	if len(who) == 0 {
		return ""
	}
	return "waits for " + words.ShortList(who) + "  "
}
