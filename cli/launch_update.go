package cli

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/cli/internal/launch"
	"weir/cli/internal/runfolder"
	"weir/config"
	"weir/internal/ending"
	"weir/internal/words"
	"weir/record"
)

type launchUpdateCmd struct {
	launchArg
	waitFlag
	Set   []string `sep:"none" placeholder:"KEY=VALUE" help:"Change local.lr, or a key of the section stop, also of a finished run. May be repeated."`
	Image string   `placeholder:"IMAGE" help:"On Kubernetes, continue with this image, such as one with a newer weir."`
}

func (launchUpdateCmd) Help() string {
	return `The run keeps its model, its clients' states, the files that its trainers have written, and its config except for --set. A run
that trains is paused, and the results so far are fetched first. code.json records the version after which the code changed.

A script that calls weir.join has rates of its own. They are multiplied by the new local.lr over the run's first one, which is 0.05
by default: local.lr=0.025 then halves them.

Examples:

  weir launch update launches/train
  weir launch update launches/train --set stop.versions=2000 --set local.lr=0.01`
}

// Run continues a run with the present files of its project.
func (c *launchUpdateCmd) Run(ctx context.Context, term console.Terminal) error {
	err := c.changeLaunch(ctx, term, func(l *launch.Launch, b launch.Backend) error {
		cfg, err := c.loadConfig(l)
		if err != nil {
			return err
		}
		if c.Image != "" && (l.Image == "" || len(strings.Fields(c.Image)) != 1) {
			return console.Usagef("--image %q: must name an image, and is only for a launch on Kubernetes", c.Image)
		}
		steering := runfolder.Steering(c.Set)
		results, minVersion, err := fetchBeforeUpdate(ctx, term, l, b)
		if err != nil {
			return err
		}
		// After an extension that has failed, the results are still those of the finished run.
		isExtended := steering.ChangesStop()
		if s, _, _ := record.ReadSummary(results); l.IsUpdated && hasEnded(s) && !l.ReadResults().IsFinal {
			isExtended, minVersion = true, max(minVersion, s.Versions+1)
		}
		if err := cmp.Or(checkSameRun(l, results, cfg), checkUpdatable(l, results, cfg, isExtended)); err != nil {
			return err
		}
		cfg, rateNotice, err := steering.LoadConfigFrom(l.JoinPath(launch.SourceConfigFile), results, minVersion)
		if err != nil {
			return err
		}
		project, err := packLaunchedRun(filepath.Join(l.Source, record.ConfigFile), cfg, l.Spec) // only the file's folder counts
		if err != nil {
			return err
		}
		if err := l.RecordCopies(ctx, term.Err); err != nil {
			return err
		}
		l.Image = cmp.Or(c.Image, l.Image)
		if err := b.Update(ctx, project); err != nil {
			return err
		}
		notice, err := recordUpdatedCode(ctx, l, cfg, results)
		if err != nil {
			return err
		}
		kept := "the run keeps its config"
		if l.IsFromRun && len(c.Set) == 0 { // its user has written no config of weir, but may have one for the script
			kept = "the machines have all files of your folder as they are now"
		} else if len(c.Set) > 0 {
			kept += ", except for " + display.ReplaceUnprintable(strings.Join(c.Set, ", "))
		}
		fmt.Fprintf(term.Err, "weir: %s; %s\n", notice, kept)
		if rateNotice != "" {
			fmt.Fprintln(term.Err, "weir: "+rateNotice)
		}
		warnOfIgnoredKeys(term, l, cfg)
		return startLaunch(ctx, term, l, b)
	})
	if err != nil {
		return err
	}
	return c.followStart(ctx, term, c.launchArg)
}

// recordUpdatedCode records the code that an update has sent, and says how it differs from the launch's last code.
func recordUpdatedCode(ctx context.Context, l *launch.Launch, cfg config.Config, results string) (notice string, err error) {
	notice = "no source file has changed"
	// The record drops code that has made no version, so it shows no change after a mistake has been undone.
	if edited := listUnsentEdits(l, cfg); len(edited) > 0 {
		notice = display.ReplaceUnprintable(words.ShortList(edited)) + " changed back to an earlier state"
	}
	err = runfolder.RecordClusterCode(ctx, results, cfg, true, func(change string) { notice = change })
	return notice, cmp.Or(err, copyCodeRecord(results, l.Dir))
}

// loadConfig returns the launch's config with the new stop conditions.
func (c *launchUpdateCmd) loadConfig(l *launch.Launch) (config.Config, error) {
	before, err := l.LoadSourceConfig()
	if err != nil || len(c.Set) == 0 {
		return before, err
	}
	if err := runfolder.Steering(c.Set).CheckKeys(); err != nil {
		return before, err
	}
	cfg, err := l.LoadSourceConfig(c.Set...)
	if err != nil {
		return cfg, err
	}
	cfg.Local.LR = before.Local.LR // a new rate begins at a version that only the results tell
	if differences := config.DifferencesExceptStop(before.Shared(), cfg.Shared()); len(differences) > 0 {
		return cfg, console.Usagef("--set: another key follows from the stop conditions, and cannot change: %s", differences[0])
	}
	return cfg, cfg.CheckResumedStop(before.Shared())
}

// fetchBeforeUpdate pauses a run that trains, and returns the folder with its results so far. If its nodes still
// run, it also returns the first version that they cannot reach.
func fetchBeforeUpdate(
	ctx context.Context, term console.Terminal, l *launch.Launch, b launch.Backend,
) (results string, minVersion uint64, err error) {
	state, err := b.Observe(ctx)
	if err == nil && state.Stage == launch.Running {
		fmt.Fprintf(term.Err, "weir: pausing %s for the update\n", l.Name)
		if err = b.Pause(ctx); err == nil {
			state, err = b.Observe(ctx)
		}
	}
	if err != nil {
		return "", 0, err
	}
	if state.Stage == launch.Running {
		return "", 0, console.Usagef("%s is still ending its work: repeat this command", l.Name)
	}
	if s := state.Status; s != nil && s.Stopped == "" { // their tables lag behind, and they may yet close the open window
		minVersion = s.Version + 2
	}
	if upgrader, hasCopies := b.(launch.Upgrader); hasCopies { // the machines' own weir packs the results
		if err := upgrader.Upgrade(ctx); err != nil {
			return "", 0, err
		}
	}
	results, err = new(launchFetchCmd).fetchResultsLocked(ctx, term, l, b, state.Stage)
	return results, minVersion, err
}

// checkUpdatable refuses a run that has ended for good, or that the stop conditions of cfg would end at once.
func checkUpdatable(l *launch.Launch, results string, cfg config.Config, isExtended bool) error {
	s, isComplete, _ := record.ReadSummary(results) // the fetch has read it
	if !isComplete || !hasEnded(s) || s.StoppedBy == ending.Error {
		return nil
	}
	next := runfolder.AdviseLaterStop(cfg.Stop, s)
	switch {
	case s.StoppedBy == ending.Diverged:
		next = adviseAfterDivergence(results, s)
	case l.IsDDP:
		next = "to train for longer, put a checkpoint from " + filepath.Join(results, launch.OutputFolder) +
			" into your folder, and start a new run with --copy CHECKPOINT"
	case l.IsFromRun && !isExtended && (s.StoppedBy == ending.Scripts || s.StoppedBy == ending.Steps):
		next = "the code after the script's loop cannot run again, so " + suggestLoading(results) +
			". For more epochs, see docs/one-script.md#train-for-longer"
	case s.StoppedBy == ending.Scripts:
		next = runfolder.AdviseAfterScripts(results, cfg.Stop, s.Versions)
	case !config.IsStopCondition(s.StoppedBy):
		next = adviseNewLaunch(filepath.Join(results, record.ResultFiles[0]))
	case !isExtended:
		next = "to train it further, repeat this command with a later stop." + s.StoppedBy + " after --set"
	}
	if next == "" {
		return nil
	}
	return console.Usagef("%s has ended (%s): %s", l.Name, s.StoppedBy, next)
}

// adviseAfterDivergence never names the final model, which the divergence has ruined.
func adviseAfterDivergence(results string, s record.Summary) string {
	best := record.SavedModel{IsBest: true}.Path(results)
	if s.BestModel != nil && s.BestModel.Version < s.Versions && runfolder.PathExists(best, "") {
		return "lower local.lr, and " + adviseNewLaunch(best)
	}
	return "lower local.lr, and launch it with a new --name; checkpoint.best would have kept a model to begin from"
}

// adviseAfterFailedLaunch returns the next step if an error has ended the fetched run, and otherwise "".
func adviseAfterFailedLaunch(l *launch.Launch) string {
	results := l.ReadResults().Dir
	switch s, _, err := record.ReadSummary(results); {
	case l.IsDDP || results == "" || err != nil || s.StoppedBy != ending.Error:
	case l.Format > 1:
		return "correct the program, and continue the run with " + l.FormatCommand("update")
	case s.Versions > 0:
		return "correct the program, and " + adviseNewLaunch(filepath.Join(results, record.ResultFiles[0]))
	}
	return ""
}

func adviseNewLaunch(model string) string {
	return "launch it with a new --name and --set " + words.ShellQuote("problem.start="+model)
}

// recordLaunchedCode records the code of a new launch's run. Every fetch copies that record.
func recordLaunchedCode(l *launch.Launch) error {
	if l.Nodes == 0 || l.Format == 1 || l.IsUpdated {
		return nil
	}
	cfg, err := l.LoadSourceConfig()
	if err != nil {
		return err
	}
	return runfolder.RecordClusterCode(context.Background(), l.Dir, cfg, false, nil)
}

// warnOfIgnoredKeys names the keys that the user has edited in the config's file, and that the run does not have.
func warnOfIgnoredKeys(term console.Terminal, l *launch.Launch, cfg config.Config) {
	if keys := l.ConfigFile.ListIgnoredEdits(cfg); len(keys) > 0 {
		fmt.Fprintf(term.Err, "weir: warning: the run ignores your edits of %s in %s: only %s --set changes local.lr and the section stop\n",
			display.ReplaceUnprintable(strings.Join(keys, ", ")), filepath.Base(l.ConfigFile.Path), l.FormatCommand("update"))
	}
}

// warnOfUnsentEdits names the keys and source files that differ from the launch's.
func warnOfUnsentEdits(term console.Terminal, l *launch.Launch) {
	cfg, err := l.LoadSourceConfig()
	if err != nil {
		return
	}
	warnOfIgnoredKeys(term, l, cfg)
	if edited := listUnsentEdits(l, cfg); len(edited) > 0 {
		fmt.Fprintf(term.Err, "weir: the launch lacks your edits of %s; once it has failed or is paused, %s sends them\n",
			display.ReplaceUnprintable(words.ShortList(edited)), l.FormatCommand("update"))
	}
}

// listUnsentEdits returns the source files that differ from those which the launch has sent last.
func listUnsentEdits(l *launch.Launch, cfg config.Config) []string {
	code, err := record.ReadCode(l.Dir)
	if err != nil || len(code.Revisions) == 0 {
		return nil
	}
	sent := code.Newest().Sources
	return record.ListPrograms(cfg).HashAgain(sent).ListChanged(sent)
}

func copyCodeRecord(from, to string) error {
	code, err := record.ReadCode(from)
	if err != nil || len(code.Revisions) == 0 {
		return err
	}
	return code.Write(to)
}
