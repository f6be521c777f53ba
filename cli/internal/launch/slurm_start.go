package launch

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"

	"weir/config"
	"weir/internal/atomicfile"
	"weir/record"
	"weir/service/bundle"
)

// A launch copies problem.start when it is made, but the file that the user means may be written later, by
// a job that this one waits for. Release 0.5.0 had no command start, and read the file when the job began.

// startNoteFile says which model the run began with, if the original had changed by then.
const startNoteFile = "start-model.txt"

// settleStartModel runs before the first job starts its processes. If the original of the start model has changed,
// it takes the new one, or keeps the copy, and says which.
func (j SlurmJob) settleStartModel() error {
	if j.StartModel == "" || j.hasSlurmState() {
		return nil
	}
	cfg, err := config.LoadRun(j.joinPath(projectFolder, record.ConfigFile), nil)
	if err != nil {
		return err
	}
	own := string(cfg.Problem.Start)
	copied, err := hashFile(own)
	original, originalErr := hashFile(j.StartModel)
	if err != nil || errors.Is(originalErr, fs.ErrNotExist) || original == copied { // the launch has its copy for a file that has gone
		return err
	}
	note := fmt.Sprintf("problem.start: %s changed after the launch was made, and the run began with ", j.StartModel)
	isBesideProject := IsSameFile(own, j.joinPath(projectFolder, bundle.StartModelFile))
	if wasSubmittedByStart := j.hasSubmission(); isBesideProject && originalErr == nil && (!wasSubmittedByStart || j.awaitsAnotherJob()) {
		note, err = note+"the new file", atomicfile.Write(own, newFileInput(j.StartModel).write)
	} else {
		note += "the launch's older copy; to train from the new file, make a launch with another --name"
	}
	return cmp.Or(err, atomicfile.WriteBytes(j.joinPath(startNoteFile), []byte(note)))
}

// awaitsAnotherJob reports whether the job of this process depends on more than the launch's own earlier jobs.
func (j SlurmJob) awaitsAnotherJob() bool {
	return strings.Contains(os.Getenv("SLURM_JOB_DEPENDENCY"), "after") || slices.ContainsFunc(j.SbatchOptions, dependencyPattern.MatchString)
}

var dependencyPattern = regexp.MustCompile(`(^|\s)(--dependency|-d)\S*\s*\S*after`)

// ReadStartNote returns what a job has noted of a changed start model, or "".
func (l *Launch) ReadStartNote() string {
	text, _ := os.ReadFile(l.joinPath(startNoteFile)) // most launches have none
	return maskLines(string(text))
}
