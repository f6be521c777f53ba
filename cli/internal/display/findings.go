package display

import (
	"fmt"
	"strings"

	"weir/coordinator/web"
	"weir/internal/finding"
)

// FindingNotices follows a cluster's status, and says each finding once. An alarm is said again if it returns.
type FindingNotices struct {
	Shown *finding.Shown
	// Skips reports whether the terminal does without a passing finding of a kind; it may be nil.
	Skips func(finding.Kind) bool

	activeAlarms map[web.Alarm]bool
}

// TakeNotices returns a sentence for each finding that is new since the last status.
func (n *FindingNotices) TakeNotices(s *web.Status) (notices []string) {
	isSkipped := func(kind finding.Kind) bool { return n.Skips != nil && n.Skips(kind) }
	active := map[web.Alarm]bool{}
	for _, alarm := range s.Alarms {
		key := alarm
		if key.Worker != "" { // the text of a worker's alarm has a duration that grows
			key.Text = ""
		}
		active[key] = true
		if !n.activeAlarms[key] && !isSkipped(alarm.FindingKind()) {
			notices = append(notices, ReplaceUnprintable(alarm.Text))
		}
	}
	n.activeAlarms = active
	for _, f := range s.Findings {
		isAskedFor := s.IsEmulated && IsSlowWorker(f)
		isShownOtherwise := f.Kind.IsAlarm() || f.Kind == finding.Wait
		if isAskedFor || isShownOtherwise || f.IsPassing() && isSkipped(f.Kind) {
			continue
		}
		if f.Kind == finding.ShortWindow { // releases print it without a prefix, and again as a warning in the summary
			if n.Shown.Add(f.About("while running")) {
				notices = append(notices, strings.TrimPrefix(FormatFinding(f), "warning: "))
			}
		} else if n.Shown.Add(f) {
			notices = append(notices, FormatFinding(f))
		}
	}
	return notices
}

// IsSlowWorker reports whether f is one of web.Status.SlowWorkers.
func IsSlowWorker(f finding.Finding) bool {
	return f.Kind == finding.SlowWorker || f.Kind == finding.SlowWorkerLink
}

// FormatFinding returns the line of a finding that has come from a node or a record.
func FormatFinding(f finding.Finding) string {
	text := ReplaceUnprintable(strings.ReplaceAll(f.String(), "\u00a0", " "))
	if f.IsPassing() {
		return text
	}
	return "warning: " + text
}

// formatStandstill says for how long nothing has advanced, or returns "".
func formatStandstill(all []finding.Finding) string {
	for _, f := range all {
		if f.Kind == finding.Standstill {
			return ReplaceUnprintable(fmt.Sprint("no progress for ", f.Evidence["duration"], "  "))
		}
	}
	return ""
}
