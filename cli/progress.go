package cli

import (
	"fmt"
	"io"
	"math"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/charmbracelet/x/ansi"
	"golang.org/x/term"

	"weir/config"
	"weir/coordinator/web"
	"weir/internal/words"
	"weir/measure"
	"weir/problem"
	"weir/simulate"
)

// linesEvery is the shortest time between progress lines without a terminal. A test sets it.
var linesEvery = 3 * time.Second

// progress shows the progress of a run: a line that changes on a terminal, a line every few seconds
// elsewhere.
type progress struct {
	out   io.Writer // nil shows nothing
	err   io.Writer // for messages that are always shown
	name  string
	began time.Time // when the run was first heard of, and the fraction that was done then
	from  float64
	last  time.Time
}

// redrawEvery is the time between two changes of the line on a terminal.
const redrawEvery = 100 * time.Millisecond

func newProgress(out io.Writer, cfg config.Config, quiet bool) *progress {
	p := &progress{out: out, err: out, last: time.Now(), name: cfg.Name}
	if quiet {
		p.out = nil
	}
	return p
}

func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// show is called after every version of a simulated run.
func (p *progress) show(at simulate.Progress) {
	p.say(at.Done, func() string { return line(at) })
}

// several shows the progress of several simulations. Weight is the share of a full one in the work.
func (p *progress) several(weight func(measure.Candidate) float64) func(measure.Candidate, int, simulate.Progress) {
	type one struct {
		name string
		draw int
	}
	done, sum := map[one]float64{}, 0.
	return func(c measure.Candidate, draw int, at simulate.Progress) {
		now := at.Done * weight(c)
		sum += now - done[one{c.Name, draw}]
		done[one{c.Name, draw}] = now
		p.say(sum, func() string { return c.Name + "  " + line(at) })
	}
}

// say shows the finished fraction of the run and a text, unless progress is off.
func (p *progress) say(done float64, text func() string) {
	if p.began.IsZero() {
		p.began, p.from = time.Now(), done
	}
	since := time.Since(p.last)
	if p.out == nil || since < min(redrawEvery, linesEvery) {
		return
	}
	width := terminalWidth(p.out)
	switch {
	case width > 0 && since >= redrawEvery:
		p.last = time.Now()
		left := ""
		if spent := p.last.Sub(p.began); spent > time.Second && done > p.from {
			rest := time.Duration((1 - done) / (done - p.from) * float64(spent))
			left = fmt.Sprintf("  %v left", rest.Round(time.Second))
		}
		redraw(p.out, width, fmt.Sprintf("%.0f%%%s  %s", 100*done, left, text()))
	case width == 0 && since >= max(linesEvery, min(p.last.Sub(p.began)/20, time.Minute)): // logs of long runs stay short
		p.last = time.Now()
		fmt.Fprintf(p.out, "%s: %.0f%%  %s\n", p.name, 100*done, text())
	}
}

// note prints a message that stays on the screen.
func (p *progress) note(text string) {
	p.done()
	fmt.Fprintf(p.err, "weir: %s\n", text)
}

// printed shows a line that a trainer has printed, unless progress is off.
func (p *progress) printed(line string) {
	if p.out != nil {
		p.done()
		fmt.Fprintln(p.out, line)
	}
}

// policy prints the first line of a run, unless progress is off.
func (p *progress) policy(cfg config.Config) {
	if p.out != nil {
		fmt.Fprintf(p.out, "policy: %s\n", cfg.Policy())
	}
}

// data prints what the run has read, unless progress is off.
func (p *progress) data(text string) {
	if p.out == nil || text == "" {
		return
	}
	p.done()
	fmt.Fprintf(p.out, "data: %s\n", text)
}

// done clears the line.
func (p *progress) done() {
	if width := terminalWidth(p.out); width > 0 {
		redraw(p.out, width, "")
	}
}

// redraw replaces the text of the line.
func redraw(out io.Writer, width int, text string) {
	text = fit(text, width-1) // at the last column some terminals begin another line
	fmt.Fprintf(out, "\r%s%s\r", text, strings.Repeat(" ", max(0, width-1-ansi.StringWidth(text))))
}

// fit leaves out the last figures that do not fit. They are two spaces apart.
func fit(text string, width int) string {
	for ansi.StringWidth(text) > width {
		end := strings.LastIndex(text, "  ")
		if end < 0 {
			return ansi.Truncate(text, width, "…")
		}
		text = text[:end]
	}
	return text
}

// terminalWidth returns the present number of columns of a terminal, and 0 for anything else.
func terminalWidth(w io.Writer) int {
	if !isTerminal(w) {
		return 0
	}
	if width, _, err := term.GetSize(int(w.(*os.File).Fd())); err == nil && width > 0 {
		return width
	}
	return 80
}

// line describes the newest version.
func line(at simulate.Progress) string {
	r := at.Row
	loss, measured := r.Metrics.Get("loss")
	if !measured {
		loss = r.TrainLoss
	}
	return fmt.Sprintf("version %d  %s virtual", r.Version, seconds(r.Time)) + learnt(loss, r.Metrics.Get) +
		fmt.Sprintf("  staleness %s  %s up", figure(r.StalenessMean), words.Bytes(r.BytesUp))
}

// learnt describes a model: its loss, unless it is NaN, and its accuracy, with the data that it was
// measured on where that is not the test data. A game has neither.
func learnt(loss float64, metric func(name string) (float64, bool)) (text string) {
	if residual, isGame := metric("residual"); isGame {
		rate, _ := metric("sum_rate")
		return fmt.Sprintf("  residual %s  sum rate %s", figure(residual), figure(rate))
	}
	if !math.IsNaN(loss) {
		text += "  loss " + figure(loss)
	}
	for _, name := range problem.Accuracies() {
		if v, measured := metric(name); measured && !math.IsNaN(v) {
			text += fmt.Sprintf("  %s %.1f%%", strings.ReplaceAll(strings.TrimPrefix(name, "test_"), "_", " "), 100*v)
		}
	}
	return text
}

// clusterLine describes the state of a cluster.
func clusterLine(s web.Status) string {
	switch {
	case s.Leader == "":
		return "the nodes elect a leader"
	case s.Waiting > 0 && len(s.Awaits) > 0:
		return fmt.Sprintf("waiting for %d clients: %s", s.Waiting, words.Some(s.Awaits))
	case s.Waiting > 0:
		var absent []uint32
		for _, c := range s.Clients {
			if c.State == web.Absent {
				absent = append(absent, c.ID)
			}
		}
		if len(absent) != s.Waiting { // only some clients are shown
			return fmt.Sprintf("waiting for %d clients", s.Waiting)
		}
		return fmt.Sprintf("waiting for %d clients: %s", s.Waiting, config.NewClientIDs(absent))
	case s.Model > 0:
		return fmt.Sprintf("receiving the initial model: %.0f%%", 100*s.Model)
	}
	metric := func(name string) (float64, bool) {
		v, measured := s.Metrics[name]
		return v, measured
	}
	loss, measured := metric("loss")
	if !measured {
		loss = s.TrainLoss
	}
	stale := ""
	if !math.IsNaN(s.Staleness) {
		stale = "  staleness " + figure(s.Staleness)
	}
	up := 0
	for _, n := range s.Nodes {
		if n.Role != "gone" {
			up++
		}
	}
	return awaited(s.Awaits) + fmt.Sprintf("version %d  %s", s.Version, seconds(s.Time)) + learnt(loss, metric) + stale +
		fmt.Sprintf("  %s up  %s leads, %d of %d nodes", words.Bytes(s.BytesUp), s.Leader, up, len(s.Nodes))
}

// awaited says for whom the run stands still; empty for nobody.
func awaited(who []string) string {
	if len(who) == 0 {
		return ""
	}
	return "waits for " + words.Some(who) + "  "
}

// figure writes a measured value with three significant digits.
func figure(v float64) string { return strconv.FormatFloat(v, 'g', 3, 64) }

// seconds writes a span of time: 340ms, 12.3s, 4m5s, 3h12m.
func seconds(s float64) string {
	switch d := time.Duration(s * float64(time.Second)); {
	case s < 0:
		return "-" + seconds(-s)
	case s >= 1e9:
		return figure(s) + "s"
	case d >= time.Hour:
		return fmt.Sprintf("%dh%02dm", int(d.Hours()), int(d.Minutes())%60)
	case d >= time.Minute:
		return fmt.Sprintf("%dm%02ds", int(d.Minutes()), int(d.Seconds())%60)
	case d >= time.Second:
		return fmt.Sprintf("%.1fs", s)
	default:
		return fmt.Sprintf("%dms", d.Milliseconds())
	}
}
