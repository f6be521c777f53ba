package slurm

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/cli/internal/launch"
	"weir/service/bundle"
)

// The files of a job in its launch's folder, which every machine must see.
const (
	jobFile    = "job.sbatch"
	jobLogFile = "job.log"
)

// Job is a launch as its job sees it: the script, the tasks, and the files through which they signal each other.
type Job struct {
	*launch.Launch
	run launch.Runner
}

// NewJob returns the job of a launch.
func NewJob(l *launch.Launch) Job { return Job{l, launch.RunProgram} }

// jobScript has one task for each worker. The nodes run beside the first tasks.
const jobScript = `#!/bin/bash
# Runs %[1]s, and puts its results into a run folder. Submitted again, or requeued, it continues the run.
#SBATCH --job-name=%[2]s
#SBATCH --dependency=singleton
#SBATCH --requeue
#SBATCH --signal=B:USR1@120
#SBATCH --open-mode=append
%[3]sset -u -o pipefail
dir=%[4]s
weir=$dir/weir
# The tasks get this script's variables even after --export=NONE, and no memory limit of a surrounding job.
export SLURM_EXPORT_ENV=ALL
unset SRUN_EXPORT_ENV SLURM_MEM_PER_CPU SLURM_MEM_PER_GPU SLURM_MEM_PER_NODE
tasks=(srun --ntasks=%[5]d --cpus-per-task="$SLURM_CPUS_PER_TASK" --kill-on-bad-exit)

# Before the time limit the workers deliver their rounds. Then the job returns to the queue.
requeue=
trap 'requeue=yes; touch "$dir/%[6]s"' USR1
# When Slurm preempts or cancels the job, it signals the tasks too. This shell only has to wait for them.
trap : TERM

"${tasks[@]}" "$weir" launch step probe "$dir" | "$weir" launch step place "$dir" || exit
[[ $requeue ]] || "${tasks[@]}" "$weir" launch step task "$dir" &
while kill -0 $! 2>/dev/null; do
	wait $! # a signal interrupts this
done
[[ ! $requeue ]] || exec scontrol requeue "$SLURM_JOB_ID"
exec "$weir" launch step end "$dir"
`

func (j Job) nameJob() string { return "weir-" + j.Name + "-" + j.ID }

// writeFiles unpacks the project, and writes the job.
func (j Job) writeFiles(project launch.Project) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	dir := j.JoinPath(launch.ProjectFolder)
	err = errors.Join(os.Symlink(self, j.JoinPath(launch.BinaryFile)), os.MkdirAll(filepath.Join(dir, bundle.FilesFolder), 0o700))
	if err != nil {
		return err
	}
	if err := j.InstallInFolder(project); err != nil {
		return err
	}
	return j.writeJobScript()
}

func (j Job) writeJobScript() error {
	dir, err := filepath.Abs(j.Dir)
	if err != nil {
		return err
	}
	if strings.ContainsAny(dir, "\"\\\n") {
		return console.Usagef("%q: Slurm cannot name this folder: choose another --out", dir)
	}
	log := strings.ReplaceAll(filepath.Join(dir, jobLogFile), "%", "%%")
	options := []string{
		`--output="` + log + `"`, fmt.Sprint("--ntasks=", len(j.Plan.Workers)),
		fmt.Sprint("--cpus-per-task=", j.Needs.CPUs),
	}
	if j.Needs.GPUs > 0 {
		options = append(options, fmt.Sprint("--gpus-per-task=", j.Needs.GPUs))
	}
	if memory := j.Needs.WorkerMemory; memory > 0 && !slices.ContainsFunc(j.SbatchOptions, memoryOptionPattern.MatchString) {
		// In the worst case all nodes run in one task.
		options = append(options, fmt.Sprintf("--mem-per-cpu=%dM", (memory+int64(j.Nodes)*j.Needs.NodeMemory)/int64(j.Needs.CPUs)+1))
	}
	var lines strings.Builder
	for _, option := range append(options, j.SbatchOptions...) {
		fmt.Fprintf(&lines, "#SBATCH %s\n", option)
	}
	if len(j.Setup) > 0 {
		fmt.Fprintf(&lines, "export %s=\"$(compgen -e)\"\n", inheritedNamesVariable)
	}
	script := fmt.Sprintf(jobScript, j.Name, j.nameJob(), lines.String()+j.FormatSetup(), display.ShellQuote(dir), len(j.Plan.Workers),
		signalsFolder+"/"+haltSignal)
	return os.WriteFile(j.JoinPath(jobFile), []byte(script), 0o777)
}

var (
	memoryOptionPattern = regexp.MustCompile(`(^|\s)--mem(-per-gpu)?[= ]`) // sbatch refuses these beside --mem-per-cpu
	taskCountPattern    = regexp.MustCompile(`(?m)^(#SBATCH|tasks=\(srun) --ntasks=\d+`)
)

// resizeJobScript changes only the number of tasks, so that the user's edits of the script last.
func (j Job) resizeJobScript(script []byte) error {
	return os.WriteFile(j.JoinPath(jobFile), taskCountPattern.ReplaceAll(script, fmt.Append(nil, "$1 --ntasks=", len(j.Plan.Workers))),
		0o777)
}
