package launch

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"weir/cli/console"
	"weir/config"
	"weir/coordinator/web"
	"weir/internal/finding"
	"weir/trainer"
)

// hasRetried reports whether a script of the run has failed. Only then is it worth asking each machine.
func hasRetried(s *web.Status) bool {
	isFailing := slices.ContainsFunc(s.Alarms, func(a web.Alarm) bool { return a.Kind == web.FailingClient })
	return isFailing || finding.Set(s.Findings).Has(finding.Retrying)
}

// readStuckErrors returns the error of each script of a worker, or nil unless all of them are stuck.
func readStuckErrors(ctx context.Context, b Backend, w config.Worker) []string {
	var out LimitedBuffer
	err := b.RunInWorkerFolder(ctx, w.ID, &out, "cat trainers/*"+trainer.StuckSuffix+" 2>/dev/null; true")
	failures := slices.Collect(strings.Lines(string(out)))
	if err != nil || len(failures) < w.Clients.Len() {
		return nil
	}
	return failures
}

// IsWorkerStuck reports whether all scripts of a worker fail again and again without training.
func (l *Launch) IsWorkerStuck(ctx context.Context, b Backend, id string) bool {
	i := slices.IndexFunc(l.Plan.Workers, func(w config.Worker) bool { return w.ID == id })
	return l.IsFromRun && i >= 0 && readStuckErrors(ctx, b, l.Plan.Workers[i]) != nil
}

// findCommonError returns the error at which the scripts of all present workers are stuck, or "".
func (l *Launch) findCommonError(ctx context.Context, b Backend, s *web.Status) (common string) {
	if !l.IsFromRun || l.IsPrivate || s.Stopped != "" {
		return ""
	}
	for _, w := range l.Plan.Workers {
		if !HasJoined(s, w.ID) {
			continue
		}
		failures := readStuckErrors(ctx, b, w)
		if failures == nil {
			return ""
		}
		for _, failure := range failures {
			if failure = strings.TrimSpace(failure); common == "" {
				common = failure
			} else if trainer.LocateError(failure) != trainer.LocateError(common) {
				return ""
			}
		}
	}
	return common
}

// pauseIfStuck pauses a run whose further retries would only repeat an error, and then returns a *Failure.
func (l *Launch) pauseIfStuck(ctx context.Context, term console.Terminal, b Backend, s *web.Status) error {
	common := l.findCommonError(ctx, b, s)
	if common == "" {
		return nil
	}
	fmt.Fprintln(term.Err, "weir: the script has failed twice at the same line on every machine: pausing the run")
	if err := l.WithLock(ctx, term, func() error { return b.Pause(ctx) }); err != nil {
		return err
	}
	return &Failure{IsPaused: true, Why: fmt.Sprintf("the script fails on every machine: %s\ncorrect it, and continue the run with %s --wait",
		MaskLines(common), l.FormatCommand("update"))}
}
