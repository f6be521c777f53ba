package runfolder

import (
	"cmp"
	"context"
	"maps"
	"reflect"

	"weir/cli/internal/display"
	"weir/config"
	"weir/internal/sourcecode"
	"weir/record"
)

// CallerCode has the digests of what a Python program has passed to weir.simulate, by role: trainer,
// combine, select and values.
type CallerCode map[string]string

// listPrograms returns the programs that a run starts.
func listPrograms(cfg config.Config, caller CallerCode) sourcecode.Programs {
	if caller["trainer"] != "" { // problem.command is not started
		cfg.Problem.Config = nil
	}
	return record.ListPrograms(cfg)
}

// measureCode returns the present code of the run in dir. Its digest is empty if the run has no program.
func measureCode(ctx context.Context, dir string, isResumed bool, cfg config.Config, caller CallerCode) record.Revision {
	programs, folder := listPrograms(cfg, caller), "."
	if len(programs) > 0 {
		folder = cmp.Or(programs[0].Folder, folder)
	}
	var sources sourcecode.Digests
	if before, err := record.ReadCode(dir); isResumed && err == nil {
		sources = programs.HashAgain(before.Newest().Sources)
	} else {
		sources = programs.HashAll()
	}
	maps.Copy(sources, caller)
	delete(sources, "values")
	r := record.Revision{Digest: sources.Sum(), Sources: sources, Values: caller["values"]}
	if r.Digest != "" {
		r.Commit = sourcecode.FindCommit(ctx, folder)
	}
	return r
}

// recordFirstCode records the code of a new run.
func recordFirstCode(dir string, r record.Revision) error {
	if r.Digest == "" {
		return nil
	}
	return record.Code{Revisions: []record.Revision{r}}.Write(dir)
}

// recordResumedCode records a change of the code, and announces it. The code of a run that began without
// digests stays unknown.
func recordResumedCode(dir string, r record.Revision, notify func(string)) error {
	before, err := record.ReadCode(dir)
	r.Inputs = before.Newest().Inputs
	after := before.Continue(r)
	if err != nil || len(before.Revisions) == 0 || reflect.DeepEqual(before, after) {
		return err
	}
	if changes := after.DescribeChanges(); changes != nil && after.Newest().AfterVersion == r.AfterVersion {
		notify(display.ReplaceUnprintable(changes[len(changes)-1]) + ": the run continues from there with the new code")
	}
	return after.Write(dir)
}

// RecordClusterCode records the code with which a local cluster starts or resumes.
func RecordClusterCode(ctx context.Context, dir string, cfg config.Config, isResumed bool, notify func(string)) error {
	r := measureCode(ctx, dir, isResumed, cfg, nil)
	if !isResumed || r.Digest == "" {
		return recordFirstCode(dir, r)
	}
	var err error
	if r.AfterVersion, err = findNewestVersion(dir); err != nil {
		return err
	}
	return recordResumedCode(dir, r, notify)
}
