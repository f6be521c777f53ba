package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/cli/internal/launch"
	"weir/cli/internal/runfolder"
	"weir/internal/words"
	"weir/record"
)

type launchUpdateCmd struct{ launchArg }

func (launchUpdateCmd) Help() string {
	return `The run keeps its config, its model, its clients' states and the files that its trainers have written. The results so far are
fetched first, and code.json records the version after which the code changed.

Example:

  weir launch update launches/train`
}

// Run continues a run with the present files of its project.
func (c *launchUpdateCmd) Run(ctx context.Context, term console.Terminal) error {
	return c.changeLaunch(ctx, term, func(l *launch.Launch, b launch.Backend) error {
		cfg, err := l.LoadSourceConfig()
		if err != nil {
			return err
		}
		project, err := packLaunchedRun(filepath.Join(l.Source, record.ConfigFile), cfg, l.Spec) // only the file's folder counts
		if err != nil {
			return err
		}
		results, err := fetchBeforeUpdate(ctx, term, l, b)
		if err != nil {
			return err
		}
		if err := b.Update(ctx, project); err != nil {
			return err
		}
		notice := "no source file has changed"
		err = runfolder.RecordClusterCode(ctx, results, cfg, true, func(change string) { notice = change })
		if err = cmp.Or(err, copyCodeRecord(results, l.Dir)); err != nil {
			return err
		}
		fmt.Fprintf(term.Err, "weir: %s; the run keeps its config\n", notice)
		err = startLaunch(ctx, term, l, b)
		if undone := (*launch.UndoneError)(nil); errors.As(err, &undone) { // only the start was undone
			return fmt.Errorf("%w\nthe launch has the new code, but does not run: correct the error, and repeat this command", undone.Cause)
		}
		return err
	})
}

// fetchBeforeUpdate returns the folder with the results so far, or why the run cannot take other code.
func fetchBeforeUpdate(ctx context.Context, term console.Terminal, l *launch.Launch, b launch.Backend) (string, error) {
	state, err := b.Observe(ctx)
	if err != nil {
		return "", err
	}
	if state.Stage == launch.Running {
		return "", console.Usagef("%s is running: first use %s", l.Name, l.FormatCommand("pause"))
	}
	results, err := new(launchFetchCmd).fetchResultsLocked(ctx, term, l, b, state.Stage)
	if err != nil {
		return "", err
	}
	if s, isComplete, _ := record.ReadSummary(results); isComplete && hasEnded(s) && s.StoppedBy != "error" {
		return "", console.Usagef("%s has ended (%s): %s", l.Name, s.StoppedBy, adviseNewLaunch(results))
	}
	return results, nil
}

// adviseAfterFailedLaunch returns the next step if an error has ended the fetched run, and otherwise "".
func adviseAfterFailedLaunch(l *launch.Launch) string {
	results := l.ReadResults().Dir
	switch s, _, err := record.ReadSummary(results); {
	case results == "" || err != nil || s.StoppedBy != "error":
	case l.Format > 1:
		return "correct the program, and continue the run with " + l.FormatCommand("update")
	case s.Versions > 0:
		return "correct the program, and " + adviseNewLaunch(results)
	}
	return ""
}

func adviseNewLaunch(results string) string {
	return "launch it with a new --name and --set " + words.ShellQuote("problem.start="+filepath.Join(results, record.ResultFiles[0]))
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

// warnOfUnsentEdits names the source files that differ from the launch's.
func warnOfUnsentEdits(term console.Terminal, l *launch.Launch) {
	cfg, err := l.LoadSourceConfig()
	code, codeErr := record.ReadCode(l.Dir)
	if err != nil || codeErr != nil || len(code.Revisions) == 0 {
		return
	}
	sources := record.ListPrograms(cfg).HashAgain(code.Newest().Sources)
	if edited := sources.ListChanged(code.Newest().Sources); len(edited) > 0 {
		fmt.Fprintf(term.Err, "weir: the launch lacks your edits of %s; once it has failed or is paused, %s sends them\n",
			display.ReplaceUnprintable(words.ShortList(edited)), l.FormatCommand("update"))
	}
}

func copyCodeRecord(from, to string) error {
	code, err := record.ReadCode(from)
	if err != nil || len(code.Revisions) == 0 {
		return err
	}
	return code.Write(to)
}
