package slurm

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"

	"weir/cli/internal/launch"
	"weir/config"
	"weir/internal/atomicfile"
	"weir/record"
	"weir/service/bundle"
)

// A launch copies problem.start when it is made, but the file that the user means may be written later, by
// a job that this one waits for. Release 0.5.0 had no command start, and read the file when the job began.

// settleStartModel runs before the first job starts its processes. If the original of the start model has changed,
// it takes the new one, or keeps the copy, and says which.
func (j Job) settleStartModel() error {
	if j.StartModel == "" || j.hasState() {
		return nil
	}
	cfg, err := config.LoadRun(j.JoinPath(launch.ProjectFolder, record.ConfigFile), nil)
	if err != nil {
		return err
	}
	own := string(cfg.Problem.Start)
	copied, err := launch.HashFile(own)
	original, originalErr := launch.HashFile(j.StartModel)
	if err != nil || errors.Is(originalErr, fs.ErrNotExist) || original == copied { // the launch has its copy for a file that has gone
		return err
	}
	note := fmt.Sprintf("problem.start: %s changed after the launch was made, and the run began with ", j.StartModel)
	isBesideProject := launch.IsSameFile(own, j.JoinPath(launch.ProjectFolder, bundle.StartModelFile))
	if wasSubmittedByStart := j.HasSubmission(); isBesideProject && originalErr == nil && (!wasSubmittedByStart || j.awaitsAnotherJob()) {
		note, err = note+"the new file", atomicfile.Write(own, launch.CopyFile(j.StartModel))
	} else {
		note += "the launch's older copy; to train from the new file, make a launch with another --name"
	}
	return cmp.Or(err, atomicfile.WriteBytes(j.JoinPath(launch.StartNoteFile), []byte(note)))
}

// awaitsAnotherJob reports whether the job of this process depends on more than the launch's own earlier jobs.
func (j Job) awaitsAnotherJob() bool {
	return strings.Contains(os.Getenv("SLURM_JOB_DEPENDENCY"), "after") ||
		slices.ContainsFunc(j.SbatchOptions, dependencyPattern.MatchString)
}

var dependencyPattern = regexp.MustCompile(`(^|\s)(--dependency|-d)\S*\s*\S*after`)
