package cli

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/cli/internal/remote"
	"weir/cli/internal/runfolder"
	"weir/config"
	"weir/problem/program"
	"weir/record"
	"weir/service"
	"weir/service/bundle"
	"weir/service/member"
)

// resumeSource locates the files of the finished run that a submission resumes.
type resumeSource struct {
	bundleFolder string // the run's unpacked bundle
	modelPath    string // the run's newest model; empty if it made no version
}

// pack bundles the config with its files, or with the files of the run that is being resumed.
func (c *submitCmd) pack(cfg config.Config) (bundle.Bundle, error) {
	if c.resumeSource.bundleFolder == "" {
		return bundle.PackWithModel(c.Config, cfg, c.resumeSource.modelPath)
	}
	if c.Files != "" {
		return bundle.ReplaceFiles(c.resumeSource.bundleFolder, c.Files, cfg, c.resumeSource.modelPath)
	}
	return bundle.Repack(c.resumeSource.bundleFolder, cfg, c.resumeSource.modelPath)
}

// prepareResume turns the command into an ordinary submission of the finished run whose address is
// in c.Config, warm-started from that run's newest model. It downloads what it needs into tempDir.
func (c *submitCmd) prepareResume(ctx context.Context, term console.Terminal, tempDir string) error {
	if !remote.AddressPattern.MatchString(c.Config) {
		return console.Usagef("--resume %s: must be the address of a finished run, such as team:17", c.Config)
	}
	f, cfg, err := c.openFinishedRun(ctx, c.Config, tempDir)
	if err != nil {
		return err
	}
	if cfg.Privacy.Enabled() {
		return console.Usagef("--resume %s: not possible with privacy.kind %s: the new model would depend on two runs, but state the "+
			"epsilon of one; to accept that, fetch the model and submit the config with problem.start", f.Address(), cfg.Privacy.Name())
	}
	if err := c.checkResumedFiles(term, cfg, f.Address()); err != nil {
		return err
	}
	saved, err := f.FindNewestModel(ctx)
	if err != nil && (!member.HasStatus(err, http.StatusNotFound) || f.State == service.Done) {
		return remote.RefusalAsUsageError(err)
	}
	sets, isExhausted := remainingStopConditions(cfg.Stop, saved)
	overridesStop := slices.ContainsFunc(c.Set, func(s string) bool { return strings.HasPrefix(s, "stop") })
	if (isExhausted || f.State == service.Done) && !overridesStop {
		return console.Usagef("--resume %s: the run has met its stop condition; say how much longer to train, such as --set stop.versions=%d",
			f.Address(), max(1, saved.Version))
	}
	if len(c.Sites) == 0 {
		if c.Sites, err = f.ListRemainingSites(ctx); err != nil {
			return err
		}
	}
	if c.Sim = c.Sim || saved.Sim; saved.Version == 0 {
		fmt.Fprintf(term.Err, "weir: no server has a trained model of %s; the new run starts as that one did\n", f.Address())
		return nil
	}
	c.resumeSource.modelPath = filepath.Join(tempDir, record.ResultFiles[0])
	if err := f.DownloadModel(ctx, c.resumeSource.modelPath); err != nil {
		return remote.RefusalAsUsageError(err)
	}
	warnOfReplacedStart(term, cfg, f.Address(), c.resumeSource.bundleFolder)
	if !c.Quiet {
		fmt.Fprintf(term.Err, "weir: starting a new run from version %d of %s\n", saved.Version, f.Address())
	}
	c.Set = slices.Concat(sets, []string{"problem.start=" + strconv.Quote(c.resumeSource.modelPath)}, c.Set)
	return nil
}

// checkResumedFiles says that a resumed run keeps its code, or checks that --files has that run's program.
func (c *submitCmd) checkResumedFiles(term console.Terminal, cfg config.Config, run string) error {
	p, hasProgram := cfg.Problem.Config.(program.Config)
	switch {
	case c.Files == "" && hasProgram:
		fmt.Fprintf(term.Err, "weir: the new run has the code of %s, without your later edits; to send them, add --files and the program's folder\n", run)
	case c.Files == "":
	case !hasProgram:
		return console.Usagef("--files %s: %s has a built-in model, and no program: remove the flag", c.Files, run)
	case !runfolder.PathExists(c.Files, ""):
		return console.Usagef("--files %s: there is no such folder", c.Files)
	default:
		for _, word := range p.Command {
			if filepath.IsLocal(word) && runfolder.PathExists(string(p.Folder), word) && !runfolder.PathExists(c.Files, word) {
				return console.Usagef("--files %s: has no %s, which %s starts: name the program's folder", c.Files, word, run)
			}
		}
	}
	return nil
}

// openFinishedRun points the submission at the service, the config and the files of a finished run, which it
// downloads into tempDir.
func (c *submitCmd) openFinishedRun(ctx context.Context, address, tempDir string) (f *remote.Run, cfg config.Config, err error) {
	if f, err = remote.FindRun(ctx, address); err != nil {
		return nil, cfg, err
	}
	name, prefix := f.Link.Membership().Service, ""
	if c.Resume {
		prefix = "--resume "
	}
	switch {
	case !f.State.IsFinished():
		return nil, cfg, console.Usagef("%s%s: the run is still %s", prefix, f.Address(), f.State)
	case c.To != "" && strings.TrimSuffix(c.To, ":") != name:
		return nil, cfg, console.Usagef("--to %s: a run is resumed or evaluated in its own service, %s; remove the flag", c.To, name)
	}
	if c.resumeSource.bundleFolder, err = f.ObtainBundle(ctx, tempDir); err != nil {
		return nil, cfg, remote.RefusalAsUsageError(err)
	}
	c.To, c.Config = name, filepath.Join(c.resumeSource.bundleFolder, record.ConfigFile)
	cfg, err = config.Load(c.Config, nil)
	return f, cfg, err
}

// warnOfReplacedStart warns if a run's model takes the place of the file that the run started from.
func warnOfReplacedStart(term console.Terminal, cfg config.Config, run, bundleFolder string) {
	if cfg.Problem.Start != "" && !bundle.IsResumed(&cfg, bundleFolder) {
		fmt.Fprintf(term.Err, "weir: warning: the model of %s replaces problem.start; frozen layers are no longer read from %s\n",
			run, display.ReplaceUnprintable(filepath.Base(string(cfg.Problem.Start))))
	}
}

// remainingStopConditions returns the overrides that subtract a saved model's progress from a run's
// limits, and whether a limit has been reached.
func remainingStopConditions(stop config.Stop, saved service.SavedModel) (sets []string, isExhausted bool) {
	if saved.Version == 0 {
		return nil, false
	}
	if stop.Versions > 0 {
		rest := max(0, stop.Versions-int(saved.Version))
		sets, isExhausted = append(sets, fmt.Sprint("stop.versions=", rest)), rest == 0
	}
	if stop.Rounds > 0 {
		rest := max(0, stop.Rounds-saved.Rounds)
		sets, isExhausted = append(sets, fmt.Sprint("stop.rounds=", rest)), isExhausted || rest == 0
	}
	if stop.Steps > 0 {
		rest := max(0, stop.Steps-int(saved.Steps))
		sets, isExhausted = append(sets, fmt.Sprint("stop.steps=", rest)), isExhausted || rest == 0
	}
	if stop.Time > 0 {
		rest := max(0, time.Duration(stop.Time)-time.Duration(saved.Seconds*float64(time.Second))).Round(time.Millisecond)
		sets, isExhausted = append(sets, fmt.Sprint("stop.time=", rest)), isExhausted || rest == 0
	}
	return sets, isExhausted
}
