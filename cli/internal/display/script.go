package display

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"weir/cli/console"
	"weir/coordinator/web"
	"weir/internal/hostnames"
	"weir/internal/phase"
	"weir/internal/words"
	"weir/replica"
	"weir/simulate"
)

// The progress of a prepared script is in the script's own terms: docs/one-script.md#3-run-it-on-your-machines.

const barWidth = 12

// formatPosition returns a bar, the epoch and the step.
func formatPosition(step, steps uint64, outlook *replica.Outlook, isValidating bool) string {
	if steps == 0 && step > 0 { // weir does not know the length of a script for torchrun
		return fmt.Sprint("step ", step)
	}
	filled := int(barWidth * min(step, steps) / max(1, steps))
	text := fmt.Sprintf("[%s%s] %d%%", strings.Repeat("#", filled), strings.Repeat("-", barWidth-filled), 100*step/max(1, steps))
	if outlook != nil && outlook.EpochSteps > 0 {
		epochs, epoch := (steps-1)/outlook.EpochSteps+1, step/outlook.EpochSteps+1
		if isValidating && step > 0 && step%outlook.EpochSteps == 0 {
			epoch--
		}
		text += fmt.Sprintf("  epoch %d/%d", min(epoch, epochs), epochs)
	}
	if steps > 0 {
		text += fmt.Sprintf("  step %d/%d", step, steps)
	}
	return text
}

// formatScriptMetric returns the training loss, and the first metric of the newest validation.
func formatScriptMetric(metric func(name string) (float64, bool), main []string, trainLoss float64) (text string) {
	if !math.IsNaN(trainLoss) {
		text = "  training loss " + console.FormatNumber(trainLoss)
	}
	for _, name := range main {
		if value, isMeasured := metric(name); isMeasured {
			if name == "loss" {
				name = "validation loss"
			}
			return text + "  " + ReplaceUnprintable(name) + " " + console.FormatNumber(value)
		}
	}
	return text
}

func formatGain(s replica.Spending) string {
	if s.Gain == nil {
		return ""
	}
	return fmt.Sprintf("  estimated gain %.1f (%.1f on twice the machines)", s.Gain.SpeedUp, s.Gain.DoubledSpeedUp)
}

// formatSimulatedScript describes the newest version of a script's simulation. left is the real time that remains, or empty.
func formatSimulatedScript(at simulate.Progress, left string) string {
	s := at.Spending
	return formatPosition(s.Steps, s.Budget, s.Outlook, false) + formatScriptMetric(at.Row.Metrics.Get, at.MainMetrics, at.Row.TrainLoss) +
		left + formatGain(s)
}

// ScriptProgress describes the statuses of a prepared script's launch.
type ScriptProgress struct {
	Names   hostnames.Names
	Workers map[uint32]string // of the clients that should run

	unseenSince map[uint32]time.Time // of the scripts whose workers do not report
	crashes     map[uint32]int       // of the scripts that have reported
	position    timelinePosition
}

// reportDelay is how long after a version the scripts' reports may still be those of the round before it.
const reportDelay = 3 * time.Second

// timelinePosition follows a run's step through its statuses.
type timelinePosition struct {
	step      uint64 // the furthest so far, since a round's steps are reported late
	version   uint64
	hasStatus bool
	staleEnd  time.Time // before it, reports do not count for the open round
}

func (p *timelinePosition) updateStep(s *web.Status, now time.Time) {
	if p.hasStatus && s.Version != p.version {
		p.staleEnd = now.Add(reportDelay)
	}
	p.version, p.hasStatus, p.step = s.Version, true, max(p.step, s.Steps)
	if !now.Before(p.staleEnd) {
		p.step = max(p.step, findStep(s))
	}
	if s.Outlook != nil && s.Outlook.IsAtBoundary && hasPhase(s.Scripts, phase.Validating) {
		p.step = s.Steps
	}
}

// Format returns two lines: how far the script has come, and what each machine is doing.
func (p *ScriptProgress) Format(s *web.Status, now time.Time) (position, machines string) {
	scripts := p.listScripts(s, now)
	p.position.updateStep(s, now)
	step := p.position.step
	isValidating := s.Outlook != nil && s.Outlook.IsAtBoundary && step == s.Steps
	metric := func(name string) (float64, bool) {
		value, isMeasured := s.Metrics[name]
		return value, isMeasured
	}
	position = formatPosition(step, s.StepBudget, s.Outlook, isValidating) + formatScriptMetric(metric, s.MainMetrics, s.TrainLoss) +
		formatRest(s, step, scripts)
	return position, p.formatTrouble(s, scripts) + p.formatPhases(scripts) + formatGain(replica.Spending{Gain: s.Gain})
}

// findStep returns the position on the timeline, with the share of the open round that the machines have done.
func findStep(s *web.Status) uint64 {
	var done, planned int
	for _, script := range s.Scripts {
		done, planned = done+script.Done, planned+script.Planned
	}
	if s.StepBudget == 0 && len(s.Scripts) > 0 && s.Scripts[0].Planned > 0 { // the ranks of a script for torchrun keep in step
		return s.Steps + uint64(max(0, s.Scripts[0].Done))
	}
	if s.Outlook == nil || s.Outlook.RoundEnd <= s.Steps || planned <= 0 || done < 0 {
		return s.Steps
	}
	return s.Steps + uint64(float64(s.Outlook.RoundEnd-s.Steps-1)*min(1, float64(done)/float64(planned)))
}

// formatRest estimates the remaining time. Validations count once one has been timed.
func formatRest(s *web.Status, step uint64, scripts []phase.Status) string {
	o := s.Outlook
	if o == nil || s.Stopped != "" || s.Version < 2 || o.StepSeconds == 0 {
		return ""
	}
	fastest, slowest, open, lastOpen := math.Inf(1), 0.0, math.Inf(1), 0.0
	for _, script := range scripts {
		if seconds := script.ValidationSeconds; seconds > 0 {
			fastest, slowest = min(fastest, seconds), max(slowest, seconds)
		}
		if script.Name == phase.Validating {
			rest := max(0, script.ValidationSeconds-float64(script.Seconds))
			open, lastOpen = min(open, rest), max(lastOpen, rest)
		}
	}
	seconds := float64(s.StepBudget-min(step, s.StepBudget)) * o.StepSeconds
	if slowest == 0 {
		count := int(o.Validations)
		if o.IsAtBoundary {
			count++
		}
		return fmt.Sprintf("  %s and %s left", formatDuration(seconds), words.Count(count, "validation"))
	}
	if o.Validations == 0 { // the last validation has begun
		return "  " + formatDuration(lastOpen) + " left"
	}
	if !math.IsInf(open, 1) && !hasPhase(scripts, phase.Training) {
		seconds += open
	}
	// The run waits for a slow machine only at its end.
	return "  " + formatDuration(seconds+float64(o.Validations-1)*fastest+slowest) + " left"
}

func formatDuration(seconds float64) string {
	if seconds < 60 {
		return fmt.Sprintf("%.0fs", seconds)
	}
	return console.FormatSeconds(seconds)
}

func hasPhase(scripts []phase.Status, name phase.Name) bool {
	return slices.ContainsFunc(scripts, func(s phase.Status) bool { return s.Name == name })
}

// listScripts returns a status for each client. A worker reports only once its first script has loaded.
func (p *ScriptProgress) listScripts(s *web.Status, now time.Time) (scripts []phase.Status) {
	unseenSince := map[uint32]time.Time{}
	isStarting := s.Waiting > 0 || s.Version == 0 || s.Wait != nil && s.Wait.Code == replica.WaitForRestart
	for client := range uint32(len(p.Names.Clients)) {
		worker, shouldRun := p.Workers[client]
		if i := slices.IndexFunc(s.Scripts, func(s phase.Status) bool { return s.Client == client }); i >= 0 {
			scripts = append(scripts, s.Scripts[i])
			continue
		}
		if !shouldRun || s.Leader == "" || s.Stopped != "" {
			continue
		}
		if unseenSince[client] = p.unseenSince[client]; unseenSince[client].IsZero() {
			unseenSince[client] = now
		}
		script := phase.Status{Client: client, Name: phase.Loading, Seconds: int(now.Sub(unseenSince[client]).Seconds())}
		_, hasReported := p.crashes[client] // in a pause, too, the run waits for its workers
		switch i := slices.IndexFunc(s.Workers, func(w web.WorkerStatus) bool { return w.ID == worker }); {
		case i >= 0 && !s.Workers[i].Gone: // it has just joined
			script.Name, script.Seconds = phase.Training, 0
		case i >= 0 && !isStarting || hasReported:
			script.Name = phase.Absent
		}
		scripts = append(scripts, script)
	}
	p.unseenSince = unseenSince
	return scripts
}

// minShownPhase is the age from which a phase is shown with it. A shorter wait is part of every round.
const minShownPhase = 3

// formatPhases names the machines of each phase.
func (p *ScriptProgress) formatPhases(scripts []phase.Status) string {
	var order []phase.Name
	machines, seconds := map[phase.Name][]string{}, map[phase.Name]int{}
	for _, s := range scripts {
		if (s.Name == phase.Waiting || s.Name == phase.WarmingUp) && s.Seconds < minShownPhase {
			s.Name = phase.Training
		}
		if machines[s.Name] == nil {
			order = append(order, s.Name)
		}
		machines[s.Name], seconds[s.Name] = append(machines[s.Name], p.Names.NameClient(int(s.Client))), max(seconds[s.Name], s.Seconds)
	}
	var parts []string
	for _, name := range order {
		part := fmt.Sprintf("%s: %s", name, words.ListMachines(machines[name]))
		if name != phase.Training && seconds[name] >= minShownPhase {
			part += " (" + formatDuration(float64(seconds[name])) + ")"
		}
		parts = append(parts, part)
	}
	return ReplaceUnprintable(strings.Join(parts, "  "))
}

// formatTrouble describes what is wrong with weir's own processes, or returns "".
func (p *ScriptProgress) formatTrouble(s *web.Status, scripts []phase.Status) string {
	var lost []string
	for _, n := range s.Nodes {
		if n.Role == web.RoleGone {
			lost = append(lost, p.Names.Processes[n.ID])
		}
	}
	text := formatStandstill(s.Findings)
	switch {
	case s.Leader == "" && 2*len(lost) >= len(s.Nodes) && len(lost) > 0:
		text += fmt.Sprintf("electing a leader, which needs one more of %s  ", words.ShortList(lost))
	case s.Leader == "":
		text += "electing a leader  "
	case s.Model > 0:
		text += fmt.Sprintf("receiving the initial model: %.0f%%  ", 100*s.Model)
	case s.Stall != "" && !slices.ContainsFunc(scripts, phase.Status.IsAdvancing):
		text += p.Names.Replace(s.Stall) + "  "
	case len(lost) > 0 && s.Stopped == "":
		text += fmt.Sprintf("%d of %d nodes  ", len(s.Nodes)-len(lost), len(s.Nodes))
	}
	if s.Staleness > 0 {
		text += "staleness " + console.FormatNumber(s.Staleness) + "  "
	}
	return ReplaceUnprintable(text)
}

// TakeNotices returns a sentence for each kind of crash since the last status. A crash that a script had overcome before the first
// status is no news.
func (p *ScriptProgress) TakeNotices(s *web.Status) (notices []string) {
	if p.crashes == nil {
		p.crashes = map[uint32]int{}
	}
	type crash struct {
		count  int
		reason string
	}
	var order []crash
	machines := map[crash][]string{}
	for _, script := range s.Scripts {
		if known, hasReported := p.crashes[script.Client]; script.Crashes > known && (hasReported || script.Reason != "") {
			c := crash{script.Crashes, cmp.Or(script.Reason, "has crashed")}
			if machines[c] == nil {
				order = append(order, c)
			}
			machines[c] = append(machines[c], p.Names.NameClient(int(script.Client)))
		}
		p.crashes[script.Client] = script.Crashes
	}
	for _, c := range order {
		notices = append(notices,
			ReplaceUnprintable(fmt.Sprintf("restart %d of the script on %s, which %s", c.count, words.ListMachines(machines[c]), c.reason)))
	}
	return notices
}
