package launch

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"weir/cli/console"
	"weir/cli/local"
	"weir/config"
	"weir/coordinator/web"
	"weir/internal/words"
	"weir/keys"
	"weir/record"
)

// slurm is the Backend that calls Slurm's commands.
type slurm struct {
	SlurmJob
	term  console.Terminal
	queue queueCache
}

// maxQueueInterval is the time between two calls of squeue while nothing changes.
const maxQueueInterval = time.Minute

// queueCache spares Slurm's controller: the interval between queries grows until the launch's own
// files or nodes show a change.
type queueCache struct {
	jobs               map[string]string
	evidence           string
	changedAt, askedAt time.Time
}

func (q *queueCache) isFresh(evidence string, now time.Time) bool {
	return len(q.jobs) > 0 && evidence == q.evidence && now.Sub(q.askedAt) < min(q.askedAt.Sub(q.changedAt), maxQueueInterval)
}

// listJobs returns the state and the reason of the launch's jobs in the queue, by their ids. A job may
// have any name, so its script identifies it until it has recorded its id.
func (s *slurm) listJobs(ctx context.Context) (map[string]string, error) {
	submitted, err := s.readSubmission()
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	env := slices.DeleteFunc(os.Environ(), func(variable string) bool { return strings.HasPrefix(variable, "SQUEUE_") }) // they are filters
	err = runProgramWithEnv(ctx, env, nil, &out, "squeue", "--noheader", "--all", fmt.Sprint("--user=", os.Getuid()),
		"--format=%i %T %r\t%j\t%o")
	if err != nil {
		return nil, unreachableError{err}
	}
	jobs := map[string]string{}
	for line := range strings.Lines(out.String()) {
		columns := append(strings.Split(strings.TrimSpace(line), "\t"), "", "")
		id, state, _ := strings.Cut(columns[0], " ")
		if id == submitted.Slurm.ID || columns[1] == s.nameJob() || IsSameFile(columns[2], s.joinPath(jobFile)) {
			jobs[id] = state
		}
	}
	return jobs, nil
}

// readSlurmStatus asks the nodes of the last job, and returns nil if none answers.
func (j SlurmJob) readSlurmStatus(ctx context.Context) *web.Status {
	cluster, err := config.LoadCluster(j.joinPath(clusterFile))
	folder, keysErr := keys.Load(j.joinPath(keysFolder, operatorKeys))
	if err != nil || keysErr != nil {
		return nil
	}
	var urls []string
	for _, n := range cluster.Nodes {
		urls = append(urls, "https://"+n.HTTPAddr())
	}
	client := web.NewStatusClient(urls, folder.Token, folder.ClientTLS())
	defer client.Close()
	status, err := client.NewestStatus(ctx)
	if err != nil {
		return nil
	}
	return &status
}

// Observe implements Backend.
func (s *slurm) Observe(ctx context.Context) (state State, err error) {
	state.Status = s.readSlurmStatus(ctx)
	if evidence, now := fmt.Sprint(s.readSignals(), state.Status == nil), time.Now(); !s.queue.isFresh(evidence, now) {
		if s.queue.askedAt = now; evidence != s.queue.evidence {
			s.queue.evidence, s.queue.changedAt = evidence, now
		}
		if s.queue.jobs, err = s.listJobs(ctx); err != nil {
			return state, err
		}
	}
	for _, id := range listSortedKeys(s.queue.jobs) {
		if stage, reason, _ := strings.Cut(s.queue.jobs[id], " "); stage == "PENDING" && reason != "None" {
			state.Notes = append(state.Notes, fmt.Sprintf("job %s waits in the queue: %s", id, reason))
		} else if stage != "RUNNING" {
			state.Notes = append(state.Notes, fmt.Sprintf("job %s is %s", id, strings.ToLower(stage)))
		}
	}
	if len(s.queue.jobs) > 0 {
		return state, nil
	}
	err = s.CheckLastJob()
	if failure := (*Failure)(nil); errors.As(err, &failure) {
		return State{Stage: Failed, Why: failure.Why}, nil
	}
	return State{Stage: Finished}, err
}

// CheckLastJob returns a *Failure unless all workers of the launch's last Slurm job have finished.
func (j SlurmJob) CheckLastJob() error {
	log, err := os.Open(j.joinPath(jobLogFile))
	if err == nil {
		defer log.Close()
	} else if !j.hasSlurmState() {
		return console.Usagef("%s has not been submitted: %s", j.Name, j.FormatCommand("start"))
	}
	if why, err := os.ReadFile(j.joinPath(signalsFolder, failureSignal)); err == nil {
		return &Failure{string(why)}
	}
	switch {
	case !j.hasSlurmState():
		return &Failure{"the job has ended before its run began:\n    " + readLogEnd(log)}
	case !j.readSignals().areAllDone(j.Plan):
		return &Failure{fmt.Sprintf("the job has ended before its run, or is paused: see %s, and continue with %s",
			j.joinPath(jobLogFile), j.FormatCommand("start"))}
	}
	return nil
}

func (j SlurmJob) hasSlurmState() bool {
	_, err := os.Stat(j.joinPath(stateFolder))
	return err == nil
}

// Fetch implements Backend. All trainers share one folder.
func (s *slurm) Fetch(ctx context.Context, dir string, _ Stage) error {
	project, err := filepath.Abs(s.joinPath(projectFolder))
	if err == nil {
		err = s.writeOrigin(dir, "project", project)
	}
	for _, id := range s.listProcesses() {
		state := s.joinPath(stateFolder, id)
		err = errors.Join(err, fetchArchive(func(w io.Writer) error { return WriteResults(w, id, state, "", s.IsPrivate) }, dir))
	}
	saved := map[string]string{}
	return errors.Join(err, addSavedFiles(saved, projectFolder, project, s.IsPrivate),
		fetchArchive(func(w io.Writer) error { return newSender(w).finish(saved, true) }, dir),
		s.CopyLogs(ctx, filepath.Join(dir, local.FetchedFolder)))
}

func (s *slurm) listProcesses() []string {
	return slices.Concat(s.Plan.Nodes, s.Plan.listWorkerNames(s.MaxWorkers))
}

// CopyLogs implements Backend.
func (s *slurm) CopyLogs(_ context.Context, dir string) error {
	for _, id := range s.listProcesses() {
		log, err := os.Open(s.joinPath(stateFolder, id+".log"))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return err
		}
		err = appendLog(dir, id, func(w io.Writer, offset int64) error {
			_, err := log.Seek(offset, io.SeekStart)
			if err == nil {
				_, err = io.Copy(w, log)
			}
			return err
		})
		if err = errors.Join(err, log.Close()); err != nil {
			return err
		}
	}
	return nil
}

// StopRun implements Backend.
func (s *slurm) StopRun(ctx context.Context) error {
	jobs, err := s.listJobs(ctx)
	if err != nil {
		return err
	}
	if len(jobs) == 0 || !s.hasSlurmState() {
		return fmt.Errorf("no job of %s runs: %s says more", s.Name, s.FormatCommand("wait"))
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	args := buildStopArgs(s.joinPath(projectFolder, record.ConfigFile), s.joinPath(clusterFile), s.joinPath(keysFolder, operatorKeys))
	return runProgram(ctx, nil, s.term.Out, self, args...)
}

// Start implements Backend.
func (s *slurm) Start(ctx context.Context) error {
	jobs, err := s.listJobs(ctx)
	if err != nil || len(jobs) > 0 {
		return err
	}
	if s.CheckLastJob() == nil {
		return s.refuseFinished()
	}
	submitted, err := s.readSubmission()
	if err != nil {
		return err
	}
	r := &submitted.Slurm
	states, _ := fs.Glob(os.DirFS(s.joinPath(stateFolder)), "*/client-*") // the pattern is valid
	hasFailedAtOnce := len(states) == 0 && slices.Contains(s.readSignals(), failureSignal)
	if len(r.Env) == 0 || hasFailedAtOnce { // the environment may have been the cause
		r.takeEnvironment(s.Environment)
	}
	id, err := s.submitHeldJob(ctx, *r)
	if err != nil {
		return err
	}
	r.ID, r.IdleJobs, r.Options = "", 0, listJobOptions(readFields(ctx, "job", id))
	if err := cmp.Or(s.saveSubmission(submitted), s.reopenResults(), s.releaseJob(ctx, id)); err != nil {
		return undoChange(ctx, err, func(ctx context.Context) error { return cancelJob(ctx, id) })
	}
	return nil
}

// submitHeldJob submits the job script as the recorded job was submitted, and returns the new job's id.
func (s *slurm) submitHeldJob(ctx context.Context, r jobRecord) (string, error) {
	script, err := filepath.Abs(s.joinPath(jobFile))
	if _, secretsErr := s.formatSecrets(); err != nil || secretsErr != nil {
		return "", cmp.Or(err, secretsErr)
	}
	env, missing := r.buildEnvironment()
	var out bytes.Buffer
	// Slurm would queue for ever a job that exceeds its partition's limits. Only the test refuses it.
	for _, mode := range []string{"--test-only", "--hold"} {
		out.Reset()
		if err := runProgramWithEnv(ctx, env, nil, &out, "sbatch",
			slices.Concat(r.Options, []string{"--parsable", mode, script})...); err != nil {
			return "", err
		}
	}
	if len(missing) > 0 {
		fmt.Fprintf(s.term.Err, "weir: warning: this shell lacks variables that the last job had: %s\n", words.ShortList(missing))
	}
	id, _, _ := strings.Cut(strings.TrimSpace(out.String()), ";")
	return id, nil
}

func (s *slurm) releaseJob(ctx context.Context, id string) error {
	err := runProgram(ctx, nil, nil, "scontrol", "release", id)
	if err == nil {
		fmt.Fprintf(s.term.Err, "weir: submitted job %s\n", id)
	}
	return err
}

func cancelJob(ctx context.Context, id string) error {
	return runProgram(ctx, nil, nil, "scancel", "--quiet", id)
}

// endJobs halts the jobs with these ids, and returns when they have left the queue.
func (s *slurm) endJobs(ctx context.Context, ids []string) error {
	began := time.Now()
	return pollUntil(ctx, func() (isDone bool, err error) {
		if time.Since(began) > changeTimeout {
			return false, fmt.Errorf("job %s has not ended in %v: cancel it with scancel", words.ShortList(ids), changeTimeout)
		}
		jobs, err := s.listJobs(ctx)
		isDone = true
		for _, id := range ids {
			state, isQueued := jobs[id]
			if isDone = isDone && !isQueued; strings.HasPrefix(state, "RUNNING") {
				err = errors.Join(err, s.sendSignal(haltSignal, ""))
			} else if isQueued && !strings.HasPrefix(state, "COMPLETING") {
				err = errors.Join(err, cancelJob(ctx, id))
			}
		}
		return isDone && !errors.As(err, new(unreachableError)), err
	})
}

// Pause implements Backend.
func (s *slurm) Pause(ctx context.Context) error {
	jobs, err := s.listJobs(ctx)
	if err != nil {
		return err
	}
	return s.endJobs(ctx, listSortedKeys(jobs))
}

// Scale implements Backend. A job cannot grow, so a new one continues the run. It is submitted first,
// and held, so that Slurm's refusal costs nothing.
func (s *slurm) Scale(ctx context.Context, r Resize) error {
	resized, moves, err := s.planResize(s.Plan.listWorkerNames(r.Workers))
	if err != nil {
		return err
	}
	old, err := s.listJobs(ctx)
	if err != nil {
		return err
	}
	if s.CheckLastJob() == nil {
		return s.refuseFinished()
	}
	script, err := os.ReadFile(s.joinPath(jobFile))
	if err != nil {
		return err
	}
	restoreScript := func() error { return os.WriteFile(s.joinPath(jobFile), script, 0o777) }
	ids, next := listSortedKeys(old), ""
	if err = (SlurmJob{resized}).resizeJobScript(script); err == nil && len(ids) > 0 {
		next, err = s.submitSuccessor(ctx, ids[0])
	}
	if err != nil {
		return errors.Join(err, restoreScript())
	}
	err = s.endJobs(ctx, ids)
	for _, m := range moves {
		if err == nil {
			err = fetchArchive(func(w io.Writer) error { return HandOverClients(w, s.joinPath(stateFolder, m.From), m.Clients) },
				s.joinPath(stateFolder, m.To))
		}
	}
	if err == nil {
		err = resized.saveLaunch()
	}
	if err == nil && next != "" {
		err = s.releaseJob(ctx, next)
	}
	if err == nil {
		return nil
	}
	return undoChange(ctx, err, func(ctx context.Context) error {
		if err := errors.Join(restoreScript(), s.saveLaunch()); err != nil || next == "" {
			return err
		}
		return cmp.Or(s.Pause(ctx), s.Start(ctx))
	})
}

// submitSuccessor submits a held job with the present options of another, which may not have started yet.
func (s *slurm) submitSuccessor(ctx context.Context, id string) (string, error) {
	submitted, err := s.readSubmission()
	if err != nil {
		return "", err
	}
	if options := listJobOptions(readFields(ctx, "job", id)); options != nil {
		submitted.Slurm.Options = options
	}
	return s.submitHeldJob(ctx, submitted.Slurm)
}

// HasState implements Backend.
func (s *slurm) HasState(context.Context) (bool, error) { return s.hasSlurmState(), nil }

// Delete implements Backend. The state goes with the launch's folder.
func (s *slurm) Delete(ctx context.Context, isForced bool) error {
	err := s.Pause(ctx)
	if isForced && errors.As(err, new(unreachableError)) && !s.hasSlurmState() && ctx.Err() == nil {
		fmt.Fprintf(s.term.Err, "weir: warning: if a job of %s is queued, cancel it: %v\n", s.Name, err)
		return nil
	}
	return err
}
