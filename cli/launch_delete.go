package cli

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"weir/cli/console"
	"weir/cli/internal/launch"
	"weir/cli/internal/runfolder"
	"weir/record"
)

type launchDeleteCmd struct {
	launchArg
	Force bool `help:"Also delete results that were not fetched, or a site's identity and privacy accounts, and skip what does not answer."`
}

// Run removes a launch, unless that would lose a result.
func (c *launchDeleteCmd) Run(ctx context.Context, term console.Terminal) error {
	results := filepath.Join(c.Dir, "..", "..", runfolder.DefaultParent, filepath.Base(c.Dir))
	if !runfolder.PathExists(c.Dir, "") && hasFetchedEnd(results) { // weir run or --wait has cleaned up
		_, err := fmt.Fprintf(term.Out, "%s is deleted already, and its results are in %s\n", c.Dir, results)
		return err
	}
	err := c.changeLaunch(ctx, term, func(l *launch.Launch, b launch.Backend) error {
		return c.deleteState(ctx, term, l, b)
	})
	if err != nil {
		return err
	}
	fmt.Fprintf(term.Out, "%s is deleted\n", c.Dir)
	return os.RemoveAll(c.Dir)
}

// deleteState removes what the cluster has of a launch.
func (c *launchDeleteCmd) deleteState(ctx context.Context, term console.Terminal, l *launch.Launch, b launch.Backend) error {
	if !c.Force {
		if err := completeFetch(ctx, term, l, b); err != nil {
			return err
		}
		if err := checkNothingIsLost(ctx, l, b); err != nil {
			return err
		}
	}
	return b.Delete(ctx, c.Force)
}

// completeFetch fetches the results again if a machine did not answer the last fetch, or if a release without verified transfers
// has made it.
func completeFetch(ctx context.Context, term console.Terminal, l *launch.Launch, b launch.Backend) error {
	r := l.ReadResults()
	if isDoubtful := r.Missing != "" || r.IsFinal && !r.IsVerified; !isDoubtful || !runfolder.PathExists(r.Dir, "") {
		return nil
	}
	if hasState, err := b.HasState(ctx); err != nil || !hasState {
		return nil //nolint:nilerr // checkNothingIsLost reports it
	}
	state, err := b.Observe(ctx)
	if err == nil {
		_, err = new(launchFetchCmd).fetchResultsLocked(ctx, console.Terminal{Out: term.Err, Err: term.Err}, l, b, state.Stage)
	}
	if err != nil {
		return fmt.Errorf("%w\nnothing is deleted, since the fetched results may lack some files: --force deletes the rest", err)
	}
	return nil
}

func checkNothingIsLost(ctx context.Context, l *launch.Launch, b launch.Backend) error {
	results := l.ReadResults().Dir
	for dir := results; dir != filepath.Dir(dir) && results != ""; dir = filepath.Dir(dir) {
		if launch.IsSameFile(dir, l.Dir) {
			return console.Usagef("the results are inside the launch's folder: use %s --out DIR, or add --force", l.FormatCommand("fetch"))
		}
	}
	switch hasState, err := b.HasState(ctx); {
	case err != nil:
		return fmt.Errorf("%w\nif %s was never started, --force removes its folder", err, l.Name)
	case !hasState:
		return nil
	case l.Traits().Subject == launch.Site:
		return console.Usagef("%s would lose its identity and its privacy accounts: add --force", l.Name)
	case l.ReadResults().Missing != "":
		return console.Usagef("%s has results that were not fetched: repeat this command when these answer, or add --force:\n%s",
			l.Name, l.ReadResults().Missing)
	case !hasFetchedAll(l) || hasContinued(ctx, l, b):
		return console.Usagef("%s may have results that were not fetched: use %s, or add --force", l.Name, l.FormatCommand("wait"))
	case launch.HasWithheldFiles(results):
		return console.Usagef("the trainers of %s have saved files, which a private run does not fetch: copy them, and add --force", l.Name)
	}
	return nil
}

// hasContinued reports whether a run that was fetched before its end has trained since, or still may.
func hasContinued(ctx context.Context, l *launch.Launch, b launch.Backend) bool {
	if loaded, err := record.Open(l.ReadResults().Dir); err != nil || hasEnded(loaded.Summary) {
		return false
	}
	s, err := b.Observe(ctx)
	return err == nil && (s.Stage != launch.Failed || s.Status != nil && s.Status.Version > 0)
}

// hasFetchedAll reports whether a launch has nothing that this machine lacks: its run has ended, or
// has failed before its first version.
func hasFetchedAll(l *launch.Launch) bool {
	results := l.ReadResults()
	if !results.IsFinal {
		return false
	}
	if l.Traits().Subject == launch.Sweep {
		return runfolder.PathExists(results.Dir, "") // its runs are fetched even if a shard has failed
	}
	loaded, err := record.Open(results.Dir)
	return err == nil && results.HasSavedFiles && (hasEnded(loaded.Summary) || loaded.Summary.Versions == 0)
}
