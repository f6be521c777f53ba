package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"time"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/config"
	"weir/coordinator/raftlog"
	"weir/coordinator/replay"
	"weir/record"
)

type replayCmd struct {
	Dir string `arg:"" help:"A run folder recorded with --record frames, a node's --dir, or a folder written by scripts/cluster collect."`
	dataFlag
	JSON bool `name:"json" help:"Print the result as JSON."`
}

func (replayCmd) Help() string {
	return `Rebuilds every version of a run from the log that a cluster recorded, and compares each with the digest in the log. It
fails at the first difference. The data set is needed for the initial model only.

Example:

  weir up configs/quickstart.yaml --record frames --out runs/kept
  weir replay runs/kept`
}

// Run replays a run.
func (c *replayCmd) Run(ctx context.Context, term console.Terminal) error {
	run, logs, err := c.findLogs()
	if err != nil {
		return err
	}
	cfg, err := config.LoadRun(filepath.Join(run, "config.yaml"), nil)
	if err != nil {
		return err
	}
	last := time.Now()
	r, err := replay.Run(ctx, cfg, logs, func(at replay.Result) {
		if time.Since(last) >= display.ProgressLineInterval {
			last = time.Now()
			fmt.Fprintf(term.Err, "version %d, %d of %d digests checked\n", at.Versions, at.Checked, at.Versions)
		}
	})
	if errors.Is(err, raftlog.ErrFormat) {
		if of, unread := record.Open(run); unread == nil && of.Summary.Build != "" {
			return fmt.Errorf("%w; %s wrote it: replay it with that build", err, of.Summary.Build)
		}
	}
	if err != nil {
		return err
	}
	if err := compareWithSummary(r, run); err != nil {
		return err
	}
	if c.JSON {
		return console.PrintJSON(term.Out, r)
	}
	if r.Stopped == "" {
		fmt.Fprintf(term.Out, "the log ends before the run does: ")
	}
	_, err = fmt.Fprintf(term.Out, "%d entries make %d versions of %d updates; %d digests are those of the log\nmodel %s\n",
		r.Entries, r.Versions, r.Updates, r.Checked, r.Digest)
	return err
}

// findLogs returns the folder of the run's record, and the folders of the logs that nodes recorded.
func (c *replayCmd) findLogs() (run string, logs []string, err error) {
	for _, place := range []struct{ run, logs string }{
		{".", "ledger/*"},                 // a finished weir up
		{".", "nodes/*/ledger"},           // an unfinished weir up
		{"run", "ledger"},                 // a node's folder
		{"state/*/run", "state/*/ledger"}, // written by scripts/cluster collect
		{"nodes/*/run", "nodes/*/ledger"}, // written by scripts/lab
	} {
		runs, logs := c.glob(place.run+"/config.yaml"), c.glob(place.logs)
		if len(runs) > 0 && len(logs) > 0 {
			return filepath.Dir(runs[0]), logs, nil
		}
	}
	return "", nil, console.Usagef("%s has no recorded log: start the run with --record frames", c.Dir)
}

// glob returns the paths in the folder that match pattern. The folder's own name is not a pattern.
func (c *replayCmd) glob(pattern string) []string {
	names, _ := fs.Glob(os.DirFS(c.Dir), path.Clean(pattern)) // the patterns are constant and valid
	for i, name := range names {
		names[i] = filepath.Join(c.Dir, name)
	}
	return names
}

// compareWithSummary checks the replayed model against the run's summary, if there is one.
func compareWithSummary(r replay.Result, dir string) error {
	run, err := record.Open(dir)
	if err != nil || run.Summary.ModelDigest == "" || run.Summary.ModelDigest == r.Digest {
		return nil //nolint:nilerr // an unfinished run has no summary
	}
	if r.Versions < run.Summary.Versions {
		return fmt.Errorf("%w: it ends with version %d, the run with version %d: was it recorded to its end?", replay.ErrInconsistentLog,
			r.Versions, run.Summary.Versions)
	}
	return fmt.Errorf("%w: the replay produces model %.12s, but the run ended with %.12s",
		replay.ErrInconsistentLog, r.Digest, run.Summary.ModelDigest)
}
