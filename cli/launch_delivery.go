package cli

import (
	"cmp"
	"errors"
	"path/filepath"
	"slices"
	"time"

	"weir/cli/console"
	"weir/cli/internal/delivery"
	"weir/cli/internal/launch"
	"weir/cli/local"
	"weir/internal/finding"
	"weir/internal/json"
	"weir/record"
)

// chooseSimulatedScript returns the script that stands for a simulation. All of its scripts share their folder.
func chooseSimulatedScript(runDir string) delivery.Script {
	return delivery.Choose(delivery.ReadScripts(map[string]string{"": filepath.Join(runDir, "trainers")}))
}

// addDoubt returns the record of a finished run with the doubt about its script's files, if there is one.
func addDoubt(l *record.Loaded, s delivery.Script) (*record.Loaded, error) {
	if s.IsWhole() {
		return l, nil
	}
	if err := record.AddLateFindings(l.Dir, []finding.Finding{s.Check()}); err != nil {
		return nil, err
	}
	return local.WriteReport(l.Dir)
}

// settleDelivery completes the run in incoming with what weir says of a prepared script's result, before that moves into out.
func settleDelivery(l *launch.Launch, incoming, out string, stage launch.Stage) error {
	if err := errors.Join(settleMachines(l, incoming), launch.SettleOutput(incoming, out)); err != nil {
		return err
	}
	script, isDecided := delivery.Read(incoming)
	if !l.HasClientPerSlot() && stage == launch.Finished {
		// Only the workers of a prepared script record exits, and not those in the image of release 0.8.0.
		scripts := launch.ReadFetchedScripts(incoming, l.Traits().SharesFiles)
		script, isDecided = delivery.Choose(scripts), slices.ContainsFunc(scripts, func(s delivery.Script) bool { return s.HasExited })
	}
	if !isDecided {
		return nil
	}
	return errors.Join(script.Write(incoming), record.AddLateFindings(incoming, []finding.Finding{script.Check()}))
}

// settleMachines gives a fetched run its command, the crashes of its scripts, and the names of its machines.
func settleMachines(l *launch.Launch, dir string) error {
	if !l.HasClientPerSlot() {
		return nil
	}
	if err := (record.Invocation{Command: l.Invocation}).Write(dir); err != nil {
		return err
	}
	m := l.DescribeMachines(record.ReadHosts(dir).Scripts, time.Now())
	if first := l.ReadResults(); first.Missing != "" && hasFetchedEnd(first.Dir) { // this fetch only adds a lost machine's logs
		m.Seconds = cmp.Or(record.ReadHosts(first.Dir).Seconds, m.Seconds)
	}
	return errors.Join(m.Write(dir), record.AddLateFindings(dir, m.ListCrashes()), record.AmendFindings(dir, m.Names.ReplaceInFinding))
}

// hasFetchedEnd reports whether a folder has the result of a prepared script.
func hasFetchedEnd(runDir string) bool {
	script, isDecided := delivery.Read(runDir)
	return isDecided && script.IsWhole()
}

// checkDeliveredStatus returns an error if a fetched run has ended without the result of its prepared script.
func checkDeliveredStatus(runDir string) error {
	if script, isDecided := delivery.Read(runDir); isDecided {
		return script.CheckStatus(runDir)
	}
	return nil
}

type stepScriptsCmd struct{ Private bool }

// Run prints what has become of the scripts in this folder of a launch.
func (c *stepScriptsCmd) Run(term console.Terminal) error {
	scripts := launch.ReadScripts(".")
	for i := range scripts {
		if s := &scripts[i]; c.Private { // an error may quote data
			if s.Final = nil; s.Error != "" {
				s.Error = "see its log on its machine"
			}
		}
	}
	return printJSONLine(term, scripts)
}

type stepPhasesCmd struct {
	Worker  string `arg:""`
	Private bool
}

// Run prints what a worker's scripts have done in this folder of a launch.
func (c *stepPhasesCmd) Run(term console.Terminal) error {
	histories := launch.ReadPhases(".", c.Worker)
	for _, h := range histories {
		for i := range h.Crashes {
			if c.Private { // an error may quote data
				h.Crashes[i].Reason = "failed: see its log on its machine"
			}
		}
	}
	return printJSONLine(term, histories)
}

type stepScriptFilesCmd struct {
	Worker string `arg:""`
	Client []int
}

// Run archives what a worker's scripts have written in this folder of a launch. Without --client, it takes the own folders of all.
func (c *stepScriptFilesCmd) Run(term console.Terminal) error {
	clients := c.Client
	for _, s := range launch.ReadScripts(".") {
		if len(c.Client) == 0 && s.Worker == c.Worker {
			clients = append(clients, s.Client)
		}
	}
	return launch.WriteScriptFiles(term.Out, ".", c.Worker, clients)
}

type stepWrittenCmd struct {
	Project string `arg:""`
}

// Run prints the sizes of the files that a script has written into its working folder.
func (c *stepWrittenCmd) Run(term console.Terminal) error {
	sizes, err := launch.ListWrittenFiles(c.Project)
	if err != nil {
		return err
	}
	return printJSONLine(term, sizes)
}

type stepUndoCmd struct {
	Dir string `arg:""`
}

// Run restores the files outside of its folder that the script alone has changed.
func (c *stepUndoCmd) Run() error { return launch.UndoChanges(c.Dir) }

func printJSONLine(term console.Terminal, value any) error {
	text, err := json.Marshal(value)
	if err == nil {
		_, err = term.Out.Write(append(text, '\n'))
	}
	return err
}
