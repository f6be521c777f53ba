package launch

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"weir/cli/internal/display"
	"weir/coordinator/web"
	"weir/internal/finding"
	"weir/internal/hostnames"
	"weir/internal/phase"
	"weir/record"
	"weir/trainer"
)

// NameMachines returns the machines of a prepared script's launch, as the user has typed them. Other launches have none.
func (l *Launch) NameMachines() (names hostnames.Names) {
	if !l.HasClientPerSlot() {
		return names
	}
	names.Processes = map[string]string{}
	for i, m := range slices.Concat(l.Machines, l.AddedMachines) {
		names.Processes[l.Plan.NameWorker(i)] = m.Destination
		if i < len(l.Plan.Nodes) {
			names.Processes[l.Plan.Nodes[i]] = m.Destination
		}
		if m.Slots <= 1 {
			names.Clients = append(names.Clients, m.Destination)
			continue
		}
		for slot := range m.Slots {
			names.Clients = append(names.Clients, fmt.Sprintf("%s slot %d", m.Destination, slot))
		}
	}
	for node, m := range l.MovedNodes {
		names.Processes[node] = m.Destination
	}
	return names
}

// ReadPhases returns the histories of a worker's scripts, in a machine's folder of a launch. Their times count from now.
func ReadPhases(launchDir, worker string) []phase.History {
	return trainer.ReadPhases(filepath.Join(launchDir, StateFolder, worker, trainersFolder), time.Now())
}

// DescribeMachines returns the record of a launch whose results have arrived now. The histories have Unix times.
func (l *Launch) DescribeMachines(histories []phase.History, now time.Time) record.Hosts {
	end := float64(now.UnixMilli()) / 1e3
	start := end
	if !l.CommandStart.IsZero() {
		start = min(end, float64(l.CommandStart.UnixMilli())/1e3)
	}
	for _, h := range histories {
		start = min(start, h.From)
	}
	for i := range histories {
		histories[i].Shift(-start)
	}
	slices.SortFunc(histories, func(a, b phase.History) int { return a.Client - b.Client })
	return record.Hosts{Names: l.NameMachines(), Seconds: end - start, Scripts: histories}
}

// scriptPrinter shows the statuses of a prepared script's launch.
type scriptPrinter struct {
	launch   *Launch
	out      io.Writer
	footer   *display.Footer // nil without a terminal
	progress display.ScriptProgress
	earlier  EarlierFindings

	began, lastLineAt time.Time
	lastLine          string
}

// adaptStatus gives a status the names of the machines, and takes out what the progress says better.
func (p *scriptPrinter) adaptStatus(s *web.Status) {
	names := p.launch.NameMachines()
	p.progress.Names, p.progress.Workers = names, map[uint32]string{}
	for _, w := range p.launch.Plan.Workers {
		for client := range w.Clients.All() {
			p.progress.Workers[client] = w.ID
		}
	}
	s.Findings = slices.DeleteFunc(s.Findings, func(f finding.Finding) bool {
		// No node knows that the workers run while their scripts load. The launch says so if one does not.
		isLoading := f.Kind == finding.Standstill && (f.Subject.Name == "start" || s.Waiting > 0 || len(s.Scripts) == 0 && s.Wait != nil)
		return isLoading || f.Kind == finding.Retrying || f.Kind == finding.AwaitedEnding || display.IsSlowWorker(f)
	})
	for i, f := range s.Findings {
		s.Findings[i] = names.ReplaceInFinding(f)
	}
	s.Findings = slices.DeleteFunc(s.Findings, p.earlier.Has)
	for i := range s.Alarms {
		s.Alarms[i].Text = names.Replace(s.Alarms[i].Text)
	}
}

// printProgress redraws the footer. Without one it prints a line: at once after a change, and otherwise ever more rarely.
func (p *scriptPrinter) printProgress(s *web.Status) {
	now := time.Now()
	position, machines := p.progress.Format(s, now)
	if p.footer != nil {
		p.footer.Show(position, machines)
		return
	}
	interval := max(display.ProgressLineInterval, min(now.Sub(p.began)/20, time.Minute))
	line := position + "  " + machines
	if line != p.lastLine && now.Sub(p.lastLineAt) >= interval {
		p.lastLine, p.lastLineAt = line, now
		fmt.Fprintf(p.out, "%s: %s\n", p.launch.Name, line)
	}
}
