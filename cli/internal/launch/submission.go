package launch

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"weir/internal/atomicfile"
	"weir/internal/json"
)

// SubmissionFile is apart from SpecFile, since a Slurm job writes it while commands change the plan.
const SubmissionFile = "submission.json"

// Submission is where and how a launch was submitted. Later commands use it, and not their own shell.
type Submission struct {
	Kubernetes *KubernetesPlace `json:",omitempty"`
	Slurm      JobRecord        `json:",omitzero"`
}

// ReadSubmission returns the zero value if the launch was never submitted.
func (l *Launch) ReadSubmission() (s Submission, err error) {
	text, err := os.ReadFile(l.JoinPath(SubmissionFile))
	if err == nil {
		err = json.Unmarshal(text, &s)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return s, fmt.Errorf("%s: %w: correct or remove that file", l.JoinPath(SubmissionFile), err)
	}
	return s, nil
}

// SaveSubmission records where and how the launch was submitted.
func (l *Launch) SaveSubmission(s Submission) error {
	text, err := json.MarshalIndent(s)
	if err != nil {
		return err
	}
	return atomicfile.WriteBytes(l.JoinPath(SubmissionFile), text)
}

// HasSubmission reports whether the launch was ever submitted. The machines of Roles may have had the run before.
func (l *Launch) HasSubmission() bool {
	_, err := os.Stat(l.JoinPath(SubmissionFile))
	return l.Roles != nil || !errors.Is(err, fs.ErrNotExist)
}

// KubernetesPlace is where a command has first started or found a launch.
type KubernetesPlace struct {
	Kubeconfig         []string // the files of KUBECONFIG; empty for kubectl's default
	Context, Namespace string
}

// HasKubeconfig is false if the launch's folder has moved to another machine.
func (p *KubernetesPlace) HasKubeconfig() bool {
	files := p.Kubeconfig
	if home, err := os.UserHomeDir(); len(files) == 0 && err == nil {
		files = []string{filepath.Join(home, ".kube", "config")}
	}
	for _, file := range files {
		if _, err := os.Stat(file); err == nil {
			return true
		}
	}
	return false
}

func (p KubernetesPlace) String() string {
	return fmt.Sprintf("namespace %s of context %q", p.Namespace, p.Context)
}

// JobRecord is what the next job of a launch needs to know of the last one.
type JobRecord struct {
	ID      string
	Cluster string   `json:",omitempty"` // if sbatch has named one
	Options []string // for sbatch
	// Env has the variables that select programs and libraries. Others may be secrets, so OtherVariables
	// has only their names.
	Env, OtherVariables []string
	Progress            uint64 // versions and updates so far
	IdleJobs            int    // consecutive requeues without progress
}

// StartNoteFile says which model the run began with, if the original had changed by then.
const StartNoteFile = "start-model.txt"

// ReadStartNote returns what a job has noted of a changed start model, or "".
func (l *Launch) ReadStartNote() string {
	text, _ := os.ReadFile(l.JoinPath(StartNoteFile)) // most launches have none
	return MaskLines(string(text))
}
