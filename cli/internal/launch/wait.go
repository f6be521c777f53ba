package launch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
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
		PrintCurrentTrainerErrors(ctx, out, WholeLog, r.copyLogs)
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

// Wait shows a launch's progress until its run has ended. The error is a *Failure if it has not ended well.
func (l *Launch) Wait(ctx context.Context, term console.Terminal, b Backend, formatProgress func(web.Status) string) error {
	notes := NotePrinter{Out: term.Err}
	var lastAnswer, lastLine time.Time
	var attendance display.Attendance
	findings, logs := display.FindingNotices{Shown: l.ShownFindings()}, logReader{launch: l, copyLogs: b.CopyLogs, shown: l.ShownFindings()}
	for began := time.Now(); ; {
		s, err := l.observeSettled(ctx, term, b)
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
			s.Notes = append(s.Notes, attendance.TakeNotices(s.Status, time.Now())...)
			for _, notice := range findings.TakeNotices(s.Status) {
				fmt.Fprintf(term.Err, "weir: %s\n", notice)
			}
			if s.Stage == Running {
				logs.printNews(ctx, term.Err, s.Status)
			}
		}
		isSilent := s.Status == nil && len(s.Notes) == 0 && l.Nodes > 0
		isOverdue := time.Since(began) > SchedulingTimeout && time.Since(lastLine) > 2*MaxWaitInterval
		if isSilent && isOverdue && s.Stage == Running {
			s.Notes = []string{"no node answers: see weir logs " + display.ShellQuote(l.Dir)}
		}
		switch notes.PrintNew(s.Notes...); {
		case s.Stage == Failed:
			return &Failure{Why: MaskLines(s.Why)}
		case s.Stage == Finished:
			return nil
		case s.Status != nil && time.Since(lastLine) >= display.ProgressLineInterval:
			lastLine = time.Now()
			fmt.Fprintf(term.Err, "%s: %s\n", l.Name, display.ReplaceUnprintable(formatProgress(*s.Status)))
		}
		if err := AwaitDelay(ctx, chooseWaitInterval(began)); err != nil {
			return err
		}
	}
}

// observeSettled does not take the stopped workers of a resize for a failure, nor those of a pause for lost ones.
func (l *Launch) observeSettled(ctx context.Context, term console.Terminal, b Backend) (s State, err error) {
	if err := l.reloadFolder(); err != nil {
		return s, err
	}
	s, err = b.Observe(ctx)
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
