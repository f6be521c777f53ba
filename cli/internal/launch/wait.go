package launch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/coordinator/web"
	"weir/internal/finding"
)

// NotePrinter prints each note when it appears, and not again while it lasts.
type NotePrinter struct {
	Out  io.Writer
	last []string
}

// PrintNew prints the notes that the last call lacked.
func (p *NotePrinter) PrintNew(notes ...string) {
	var keys []string
	for _, note := range notes {
		key := durationPattern.ReplaceAllString(note, "")
		if keys = append(keys, key); !slices.Contains(p.last, key) {
			fmt.Fprintf(p.Out, "weir: %s\n", MaskLines(note))
		}
	}
	p.last = keys
}

// MaskLines keeps text from other machines from moving the cursor.
func MaskLines(text string) string {
	lines := strings.Split(strings.ReplaceAll(text, "\t", "  "), "\n")
	for i := range lines {
		lines[i] = display.ReplaceUnprintable(strings.ReplaceAll(lines[i], "\t", " ")) // logs have tabs
	}
	return strings.Join(lines, "\n")
}

// MaxWaitInterval is the time between two observations of a long run.
const MaxWaitInterval = 15 * time.Second

// chooseWaitInterval spares the cluster during a long run, and adds little to a short one.
func chooseWaitInterval(began time.Time) time.Duration {
	return min(pollInterval+time.Since(began)/20, MaxWaitInterval)
}

// minEndingInterval is the time between two observations of a script's run that is about to end.
const minEndingInterval = 200 * time.Millisecond

// endForecast shortens the time between the observations of a script's run, whose user waits for the result.
type endForecast struct {
	firstAt, lastAt     time.Time // of the first and the newest progress
	firstDone, lastDone float64
}

// limitInterval returns at most half of the time that the run should still take. Once that has passed, as during a
// long validation, the interval grows again. The status may be nil.
func (f *endForecast) limitInterval(interval time.Duration, s *web.Status, now time.Time) time.Duration {
	if s != nil && f.firstAt.IsZero() {
		f.firstAt, f.firstDone = now, s.Done
	}
	if s != nil && s.Done > f.lastDone {
		f.lastAt, f.lastDone = now, s.Done
	}
	if f.lastDone <= f.firstDone {
		return interval
	}
	left := f.lastAt.Sub(f.firstAt).Seconds()*(1-f.lastDone)/(f.lastDone-f.firstDone) - now.Sub(f.lastAt).Seconds()
	return time.Duration(min(interval.Seconds(), minEndingInterval.Seconds()+max(left/2, -left/20)) * float64(time.Second))
}

// warningCheck decides when Wait reads the logs for the warnings that no node has: those of a private run,
// and of workers up to release 0.7.0. Most come with the first round or evaluation of a process, and logs are
// large, so it reads them once.
type warningCheck struct {
	dueVersion uint64
	isDone     bool
}

func (c *warningCheck) isDue(version uint64) bool {
	if c.dueVersion == 0 {
		c.dueVersion = version + 2 // the next version may consist of rounds from before a restart
	}
	if c.isDone || version < c.dueVersion {
		return false
	}
	c.isDone = true
	return true
}

// logReader decides when Wait shows what only the workers' logs have.
type logReader struct {
	launch   *Launch
	copyLogs func(context.Context, string) error
	shown    *finding.Shown

	warnings                          warningCheck
	hasShownErrors, hasExplainedStart bool
}

func (r *logReader) printNews(ctx context.Context, out io.Writer, s *web.Status) {
	isFailing := slices.ContainsFunc(s.Alarms, func(a web.Alarm) bool { return a.Kind == web.FailingClient })
	switch isWarningDue := r.warnings.isDue(s.Version); {
	case isFailing && !r.hasShownErrors:
		r.hasShownErrors = true
		PrintCurrentTrainerErrors(ctx, out, r.launch.ChooseFailureScope(), r.copyLogs)
	case s.Waiting > 0 && finding.Set(s.Findings).Has(finding.Standstill) && !r.hasExplainedStart:
		r.hasExplainedStart = true
		withLogs(ctx, r.copyLogs, func(dir string) { PrintLoggedFindings(out, dir, r.shown, true) })
	case isWarningDue && s.Stopped == "":
		withLogs(ctx, r.copyLogs, func(dir string) {
			if !r.hasShownErrors {
				PrintTrainerErrors(out, dir, SinceLastStart)
			}
			if r.launch.IsPrivate {
				PrintLoggedFindings(out, dir, r.shown, false)
			}
		})
	}
}

// statusPrinter shows the statuses of a launch: its progress, who is lost or back, and its findings.
type statusPrinter struct {
	out        io.Writer
	name       string
	script     *scriptPrinter // nil unless the launch is that of a prepared script
	format     func(web.Status) string
	attendance display.Attendance
	findings   display.FindingNotices

	lastLineAt  time.Time
	hasShownEnd bool
}

func (p *statusPrinter) printNotices(s *web.Status) {
	var crashes []string
	if p.script != nil {
		p.script.adaptStatus(s)
		crashes = p.script.progress.TakeNotices(s)
	}
	for _, notice := range slices.Concat(p.attendance.TakeNotices(s, time.Now()), crashes, p.findings.TakeNotices(s)) {
		fmt.Fprintf(p.out, "weir: %s\n", notice)
	}
}

func (p *statusPrinter) printProgress(s *web.Status) {
	if p.script != nil {
		p.lastLineAt = time.Now()
		p.script.printProgress(s)
		return
	}
	isOver := s.Stopped != "" && s.Stall == ""
	if time.Since(p.lastLineAt) < display.ProgressLineInterval || isOver && p.hasShownEnd {
		return
	}
	p.lastLineAt, p.hasShownEnd = time.Now(), isOver
	fmt.Fprintf(p.out, "%s: %s\n", p.name, display.ReplaceUnprintable(p.format(*s)))
}

// StatusReader is a Backend whose Observe waits long for a machine that has just been lost.
type StatusReader interface {
	// ReadStatus returns the status from the first machine that answers, or nil. It may run beside Observe.
	ReadStatus(ctx context.Context) *web.Status
}

// slowObservation is the duration from which an observation would leave a gap in the progress.
const slowObservation = 4 * time.Second

// observeLaunch calls b.Observe, and keeps showing the run while that is slow.
func (p *statusPrinter) observeLaunch(ctx context.Context, b Backend) (State, error) {
	if reader, canRead := b.(StatusReader); canRead {
		var reading sync.WaitGroup
		defer reading.Wait()
		meanwhile, stop := context.WithCancel(ctx)
		defer stop()
		reading.Go(func() {
			for delay := slowObservation; AwaitDelay(meanwhile, delay) == nil; delay = pollInterval { // a loss is about to show
				if s := reader.ReadStatus(meanwhile); s != nil {
					p.printNotices(s)
					p.printProgress(s)
				}
			}
		})
	}
	return b.Observe(ctx)
}

// ProgressStyle says how Wait shows a run.
type ProgressStyle struct {
	Format func(web.Status) string
	// Footer takes the progress of a prepared script, which has its own format. It may be nil.
	Footer *display.Footer
	// DescribeModel returns a line about a model with so many parameters, or "". It may be nil.
	DescribeModel func(parameters int) string
}

func (p *ProgressStyle) printModelOnce(out io.Writer, parameters int) {
	if p.DescribeModel != nil && parameters > 0 {
		if line := p.DescribeModel(parameters); line != "" {
			fmt.Fprintln(out, line)
		}
		p.DescribeModel = nil
	}
}

// maxFooterInterval is the time between two observations of a run that somebody watches.
const maxFooterInterval = 2 * time.Second

// Wait shows a launch's progress until its run has ended. The error is a *Failure if it has not ended well.
func (l *Launch) Wait(ctx context.Context, term console.Terminal, b Backend, style ProgressStyle) error {
	named := l.NameMachinesIn(term.Err)
	notes := NotePrinter{Out: named}
	var lastAnswer time.Time
	printer := &statusPrinter{out: term.Err, name: l.Name, format: style.Format}
	printer.findings.Shown = l.ShownFindings()
	if machines, hasNames := b.(ScriptBackend); hasNames && l.HasClientPerSlot() {
		printer.attendance.NameMachine = machines.NameMachine
		printer.script = &scriptPrinter{launch: l, out: term.Err, footer: style.Footer, earlier: l.ReadEarlierFindings(), began: time.Now()}
	}
	maxInterval := MaxWaitInterval
	if style.Footer != nil {
		maxInterval = maxFooterInterval
		defer style.Footer.Show()
	}
	logs := logReader{launch: l, copyLogs: b.CopyLogs, shown: l.ShownFindings()}
	var forecast endForecast
	for began := time.Now(); ; {
		s, err := l.observeSettled(ctx, term, b, printer)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.As(err, new(UnreachableError)) && time.Since(lastAnswer) < MaxSilence:
			s.Notes = []string{err.Error()}
		case err != nil:
			return err
		default:
			lastAnswer = time.Now()
		}
		if s.Status != nil {
			style.printModelOnce(term.Err, s.Status.Parameters)
			mayBeStuck := s.Stage == Running && hasRetried(s.Status) // the printer drops that finding
			printer.printNotices(s.Status)
			if s.Stage == Running {
				logs.printNews(ctx, named, s.Status)
			}
			if mayBeStuck {
				if err := l.pauseIfStuck(ctx, term, b, s.Status); err != nil {
					return err
				}
			}
		}
		isSilent := s.Status == nil && len(s.Notes) == 0 && l.Nodes > 0
		isOverdue := time.Since(began) > SchedulingTimeout && time.Since(printer.lastLineAt) > 2*MaxWaitInterval
		if isSilent && isOverdue && s.Stage == Running {
			s.Notes = []string{"no node answers: see weir logs " + display.ShellQuote(l.Dir)}
		}
		switch notes.PrintNew(s.Notes...); {
		case s.Stage == Failed:
			if l.IsDDP { // the other ranks would wait for half an hour; the failure names a machine that does not answer
				_ = l.WithLock(ctx, term, func() error { return b.Pause(ctx) })
			}
			return &Failure{Why: MaskLines(s.Why)}
		case s.Stage == Finished:
			return nil
		case s.Status != nil:
			printer.printProgress(s.Status)
		}
		interval := min(chooseWaitInterval(began), maxInterval)
		if printer.script != nil {
			interval = forecast.limitInterval(interval, s.Status, time.Now())
		}
		if err := AwaitDelay(ctx, interval); err != nil {
			return err
		}
	}
}

// observeSettled does not take the stopped workers of a resize for a failure, nor those of a pause for lost ones.
func (l *Launch) observeSettled(ctx context.Context, term console.Terminal, b Backend, printer *statusPrinter) (s State, err error) {
	if err := l.reloadFolder(); err != nil {
		return s, err
	}
	s, err = printer.observeLaunch(ctx, b)
	awaitsClients := s.Status != nil && s.Status.Stall != "" && s.Status.Wait != nil && len(s.Status.Wait.Clients) > 0
	if err == nil && (s.Stage == Failed || awaitsClients) {
		err = l.WithLock(ctx, term, func() (err error) {
			s, err = b.Observe(ctx)
			return err
		})
	}
	return s, err
}

// PrintCurrentTrainerErrors is PrintTrainerErrors for the logs that copyLogs brings.
func PrintCurrentTrainerErrors(ctx context.Context, out io.Writer, scope LogScope, copyLogs func(context.Context, string) error) {
	withLogs(ctx, copyLogs, func(dir string) { PrintTrainerErrors(out, dir, scope) })
}

// withLogs calls use with a temporary folder of the logs.
func withLogs(ctx context.Context, copyLogs func(context.Context, string) error, use func(dir string)) {
	dir, err := os.MkdirTemp("", "weir-logs-")
	if err != nil {
		return
	}
	defer os.RemoveAll(dir) //nolint:errcheck // in the system's temporary folder
	_ = copyLogs(ctx, dir)  // the logs that have arrived may have the error
	use(dir)
}
