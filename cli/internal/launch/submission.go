package launch

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"weir/internal/atomicfile"
	"weir/internal/json"
)

// submissionFile is apart from SpecFile, since a Slurm job writes it while commands change the plan.
const submissionFile = "submission.json"

// submission is where and how a launch was submitted. Later commands use it, and not their own shell.
type submission struct {
	Kubernetes *kubernetesPlace `json:",omitempty"`
	Slurm      jobRecord        `json:",omitzero"`
}

func (l *Launch) readSubmission() (s submission, err error) {
	text, err := os.ReadFile(l.joinPath(submissionFile))
	if err == nil {
		err = json.Unmarshal(text, &s)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return s, fmt.Errorf("%s: %w: correct or remove that file", l.joinPath(submissionFile), err)
	}
	return s, nil
}

func (l *Launch) saveSubmission(s submission) error {
	text, err := json.MarshalIndent(s)
	if err != nil {
		return err
	}
	return atomicfile.WriteBytes(l.joinPath(submissionFile), text)
}

func (l *Launch) hasSubmission() bool {
	_, err := os.Stat(l.joinPath(submissionFile))
	return !errors.Is(err, fs.ErrNotExist)
}
