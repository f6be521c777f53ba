package slurm

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"weir/cli/internal/launch"
	"weir/internal/atomicfile"
)

// maxIdleJobs is how often in a row a job may requeue itself without an update.
const maxIdleJobs = 3

var (
	recordedVariablePattern = regexp.MustCompile(`^(PATH|LD_LIBRARY_PATH|PYTHON(PATH|HOME|USERBASE|NOUSERSITE)|VIRTUAL_ENV|CONDA_PREFIX|` +
		`(CUDA|HF|TORCH|XDG_CACHE)_HOME|HF_HUB_OFFLINE|(NCCL|GLOO)_SOCKET_IFNAME|(OMP|MKL|OPENBLAS)_NUM_THREADS)=`)
	// clientVariablePattern matches the variables with which Slurm's commands find their controller.
	clientVariablePattern = regexp.MustCompile(`^SLURM_(CONF|CONF_SERVER|CLUSTERS|JWT)=`)
	// sessionVariablePattern matches what Slurm, a terminal or a shell sets by itself.
	sessionVariablePattern = regexp.MustCompile(`^(SLURM|SBATCH_|SQUEUE_|SRUN_|SSH_|XDG_|LC_|TMUX|TERM|BASH_|VIRTUAL_ENV|_|\w+_VISIBLE_DEVICES=|` +
		`(GPU_DEVICE_ORDINAL|ZE_AFFINITY_MASK|ENVIRONMENT|HOSTNAME|TMPDIR|PWD|OLDPWD|SHLVL|DISPLAY|PS1)=)`)
)

// inheritedNamesVariable lists the variables that a job had before its lines of --setup, which set the others again.
const inheritedNamesVariable = "WEIR_INHERITED_NAMES"

// takeEnvironment records the variables of this process, except those that the launch provides.
func takeEnvironment(r *launch.JobRecord, own launch.Environment) {
	r.Env, r.OtherVariables = nil, nil
	inherited := strings.Fields(os.Getenv(inheritedNamesVariable))
	for _, variable := range os.Environ() {
		switch name, _, _ := strings.Cut(variable, "="); {
		case slices.Contains(own.Secrets, name) || slices.Contains(own.Env, variable):
		case recordedVariablePattern.MatchString(variable):
			r.Env = append(r.Env, variable)
		case !sessionVariablePattern.MatchString(variable) && (len(inherited) == 0 || slices.Contains(inherited, name)):
			r.OtherVariables = append(r.OtherVariables, name)
		}
	}
}

// buildEnvironment returns the environment for sbatch, and the names of the variables that it lacks.
func buildEnvironment(r *launch.JobRecord) (env, missing []string) {
	isInsideJob := os.Getenv("SLURM_JOB_ID") != ""
	env = slices.DeleteFunc(os.Environ(), func(variable string) bool {
		if isInsideJob && strings.HasPrefix(variable, "SLURM_") && !clientVariablePattern.MatchString(variable) {
			return true // sbatch would pass on what describes the surrounding job
		}
		return len(r.Env) > 0 && recordedVariablePattern.MatchString(variable) || len(r.Options) > 0 &&
			strings.HasPrefix(variable, "SBATCH_")
	})
	for _, name := range r.OtherVariables {
		if _, isSet := os.LookupEnv(name); !isSet {
			missing = append(missing, name)
		}
	}
	return append(env, r.Env...), missing
}

var fieldPattern = regexp.MustCompile(`(?:^|\s)([A-Z][\w/:]*)=`)

// parseFields reads the output of scontrol show, whose values may have spaces.
func parseFields(text string) map[string]string {
	fields := map[string]string{}
	for _, at := range slices.Backward(fieldPattern.FindAllStringSubmatchIndex(text, -1)) {
		fields[text[at[2]:at[3]]], text = strings.TrimSpace(text[at[1]:]), text[:at[0]]
	}
	return fields
}

// readFields returns what Slurm knows of a job or a machine, or nothing if it does not answer.
func (j Job) readFields(ctx context.Context, entity, name string) map[string]string {
	return j.readFieldsAt(ctx, "", entity, name)
}

func (j Job) readFieldsAt(ctx context.Context, cluster, entity, name string) map[string]string {
	var out bytes.Buffer
	if name == "" || j.run(ctx, nil, nil, &out, "scontrol", addCluster(cluster, "show", entity, name)...) != nil {
		return nil
	}
	return parseFields(out.String())
}

// recordJob notes the job of this process. The error is a *Failure if the job must not run.
func (j Job) recordJob(ctx context.Context) error {
	s, err := j.ReadSubmission()
	if err != nil {
		return err
	}
	r, id := &s.Slurm, os.Getenv("SLURM_JOB_ID")
	if r.ID != id && j.readFields(ctx, "job", r.ID)["JobState"] == "RUNNING" {
		return fmt.Errorf("job %s runs %s already", r.ID, j.Name)
	}
	text, _ := os.ReadFile(j.JoinPath(signalsFolder, progressSignal)) // it is missing if no node had started
	progress, _ := strconv.ParseUint(string(text), 10, 64)
	countRestart(r, id, progress, slices.Contains(j.readSignals(), haltSignal))
	r.Options = j.deriveOptions(j.readFields(ctx, "job", id), *r)
	if j.findCluster(*r) != "" { // the option may list several
		r.Cluster = cmp.Or(os.Getenv("SLURM_CLUSTER_NAME"), r.Cluster)
	}
	takeEnvironment(r, j.Environment)
	if err := j.SaveSubmission(s); err != nil {
		return err
	}
	if r.IdleJobs >= maxIdleJobs {
		return &launch.Failure{Why: fmt.Sprintf("job %s has returned to the queue %d times without an update: see weir logs %s; "+
			"if a round needs longer, continue with sbatch --time=LIMIT %s", id, r.IdleJobs, j.QuotePath(), j.QuotePath(jobFile))}
	}
	if _, err := j.FormatSecrets(); err != nil {
		return &launch.Failure{Why: err.Error()}
	}
	return j.ReopenResults()
}

// countRestart notes that a job starts. A requeue by Slurm, as for preemption, is not the job's fault.
func countRestart(r *launch.JobRecord, id string, progress uint64, wasHalted bool) {
	if id != r.ID || progress > r.Progress {
		r.IdleJobs = 0
	} else if wasHalted {
		r.IdleJobs++
	}
	r.ID, r.Progress = id, max(r.Progress, progress)
}

// RequeueBrokenJob requeues the job of this process if its tasks were killed or preempted, and reports whether it has.
// Slurm does that for a machine that stays away, but not always for one that reboots at once. Before 24.05 it
// takes an exit within a partition's GraceTime for the job's own end.
func (j Job) RequeueBrokenJob(ctx context.Context) bool {
	s := j.readSignals()
	if s.isHalted() || s.areAllDone(j.Plan) {
		return false
	}
	id := os.Getenv("SLURM_JOB_ID")
	job := j.readFields(ctx, "job", id) // a cancelled job must stay so
	isPreempted := !slices.Contains([]string{"", "None", "N/A"}, job["PreemptTime"])
	if job["JobState"] != "RUNNING" || job["Requeue"] != "1" || s.haveAllEnded(j.Plan) && !isPreempted {
		return false
	}
	// The signal makes the job count as idle, which a preempted one is not to blame for.
	return (isPreempted || j.sendSignal(haltSignal, "") == nil) && j.run(ctx, nil, nil, nil, "scontrol", "requeue", id) == nil
}

// recordProgress notes the run's versions and updates for the next job. Without that, this job counts as idle.
func (j Job) recordProgress(ctx context.Context) {
	if s := j.readStatus(ctx); s != nil {
		_ = atomicfile.WriteBytes(j.JoinPath(signalsFolder, progressSignal), fmt.Append(nil, s.Version+uint64(s.Updates.Admitted)))
	}
}
