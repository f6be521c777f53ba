package sweep

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"weir/cli/internal/runfolder"
	"weir/config"
	"weir/internal/dirlock"
	"weir/internal/words"
	"weir/record"
)

// sweepFolder is an index of the runs in a sweep's folder, where other shards may be at work.
type sweepFolder struct {
	dir, dataDir string

	mu        sync.Mutex
	digests   runfolder.FileDigests
	isIndexed map[string]bool     // by the run's folder
	folders   map[string][]string // by the text of their config
	changed   map[string]string   // by config: an input file that has changed since a run of it began
}

// openFolder indexes the runs in dir.
func openFolder(dir, dataDir string) (*sweepFolder, error) {
	f := &sweepFolder{
		dir: dir, dataDir: dataDir, digests: runfolder.FileDigests{},
		isIndexed: map[string]bool{}, folders: map[string][]string{}, changed: map[string]string{},
	}
	return f, f.indexNewRuns()
}

// indexNewRuns reads the runs that have appeared since the last call.
func (f *sweepFolder) indexNewRuns() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	entries, err := os.ReadDir(f.dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		run := filepath.Join(f.dir, e.Name())
		if f.isIndexed[run] {
			continue
		}
		if err := runfolder.FollowMovedFiles(run, f.dataDir, io.Discard); err != nil {
			return err
		}
		cfg, err := config.LoadRun(filepath.Join(run, record.ConfigFile), nil)
		if err != nil {
			continue // not a run yet, or written by an incompatible version of weir
		}
		file, err := f.digests.FindChangedInputFile(run, cfg)
		if err != nil {
			return err
		}
		f.isIndexed[run] = true
		text := string(cfg.YAML())
		if file != "" {
			f.changed[text] = filepath.Base(file)
			continue
		}
		f.folders[text] = append(f.folders[text], run)
	}
	return nil
}

// isReusable reports whether the run in dir has finished, or can be resumed.
func isReusable(dir string) bool {
	by, err := record.StoppedBy(dir)
	return err == nil && (by != "" || runfolder.PathExists(dir, runfolder.CheckpointFile))
}

// foundRun is the result of findRun.
type foundRun struct {
	dir         string // of a reusable run, or ""
	changedFile string // without such a run: a file whose change has outdated an earlier one, or ""
	isPresumed  bool   // that run may never have loaded the changed files
	lacksCode   bool   // the run has programs, but no digests of them
}

// findRun looks for a run with the config, the data and the present code of cfg.
func (f *sweepFolder) findRun(cfg config.Config) (foundRun, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	text := cfg.YAML()
	found := foundRun{changedFile: f.changed[string(text)]}
	for _, run := range slices.Backward(f.folders[string(text)]) {
		if !isReusable(run) {
			continue
		}
		code, err := record.ReadCode(run)
		if err != nil {
			return found, err
		}
		programs := record.ListPrograms(cfg)
		switch sources, inputs := programs.HashAgain(code.Newest().Sources), programs.ListChangedInputs(code.Newest().Inputs); {
		case len(inputs) > 0:
			if found.dir == "" {
				found.changedFile, found.isPresumed = words.ShortList(inputs), false
			}
		case code.Identity() == sources.Sum():
			return foundRun{dir: run}, nil
		case found.dir != "":
		case code.Identity() == "":
			found = foundRun{dir: run, lacksCode: true}
		default:
			changed := sources.ListChanged(code.Revisions[0].Sources)
			found.changedFile, found.isPresumed = cmp.Or(words.ShortList(changed), "the code"), code.Revisions[0].IsPresumed(changed)
		}
	}
	return found, nil
}

const (
	// claimsFolder has a lock for each config that a shard is simulating.
	claimsFolder      = ".claims"
	claimPollInterval = 250 * time.Millisecond
)

// claimRun locks a config against other shards, and then indexes the runs that they have begun. Two
// shards want the same run if a scheduler restarts a job whose first process has not exited yet. The
// second calls onWait, and waits for at most the duration of that run.
func (f *sweepFolder) claimRun(ctx context.Context, cfg config.Config, onWait func()) (*dirlock.Folder, error) {
	path := filepath.Join(f.dir, claimsFolder, fmt.Sprintf("%.16x", sha256.Sum256(cfg.YAML())))
	for onWait = sync.OnceFunc(onWait); ; {
		claim, err := dirlock.Lock(path)
		if err == nil {
			if err := f.indexNewRuns(); err != nil {
				return nil, errors.Join(err, claim.Remove())
			}
		}
		if !errors.Is(err, dirlock.ErrLocked) {
			return claim, err
		}
		onWait()
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(claimPollInterval):
		}
	}
}

// openRun returns the record in existingDir if that run has finished. Otherwise it returns the run to
// simulate: the unfinished run in existingDir, or a new run if existingDir is "". A new run gets the
// folder NAME-number if that is free, so that folders do not depend on the order in which shards start.
func (f *sweepFolder) openRun(cfg config.Config, number int, existingDir string) (*record.Loaded, *runfolder.Run, error) {
	if existingDir == "" {
		out := filepath.Join(f.dir, fmt.Sprintf("%s-%d", runfolder.ConvertName(cfg.Name), number))
		if os.Mkdir(out, 0o777) != nil {
			out = ""
		}
		folder, err := runfolder.Create(out, f.dir, cfg.Name)
		if err != nil {
			return nil, nil, err
		}
		j, err := runfolder.Begin(cfg, folder)
		return nil, j, err
	}
	by, err := record.StoppedBy(existingDir)
	if err != nil {
		return nil, nil, err
	}
	if by == "" {
		j, err := runfolder.Resume(existingDir, nil)
		return nil, j, err
	}
	run, err := record.Open(existingDir)
	return run, nil, err
}
