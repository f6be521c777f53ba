package slurm

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"weir/cli/console"
	"weir/cli/internal/launch"
	"weir/cli/local"
	"weir/config"
	"weir/coordinator/web"
	"weir/internal/words"
	"weir/keys"
	"weir/record"
)

// Launcher launches under Slurm.
var Launcher = launch.Launcher{
	WriteFiles:   func(l *launch.Launch, p launch.Project) error { return NewJob(l).writeFiles(p) },
	FormatSubmit: func(l *launch.Launch) string { return "sbatch " + l.QuotePath(jobFile) },
	NewBackend: func(l *launch.Launch, term console.Terminal, run launch.Runner) launch.Backend {
		return &backend{Job: Job{l, run}, term: term}
	},
}

// backend is the Backend that calls Slurm's commands.
type backend struct {
	Job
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
func (s *backend) listJobs(ctx context.Context) (map[string]string, error) {
	submitted, err := s.ReadSubmission()
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	env := slices.DeleteFunc(os.Environ(), func(variable string) bool { return strings.HasPrefix(variable, "SQUEUE_") }) // they are filters
	err = s.run(ctx, env, nil, &out, "squeue", addCluster(s.findCluster(submitted.Slurm), "--noheader", "--all",
		fmt.Sprint("--user=", os.Getuid()), "--format=%i %T %r\t%j\t%o")...)
	if err != nil {
		return nil, launch.UnreachableError{Cause: err}
	}
	jobs := map[string]string{}
	for line := range strings.Lines(out.String()) {
		columns := append(strings.Split(strings.TrimSpace(line), "\t"), "", "")
		id, state, _ := strings.Cut(columns[0], " ")
		if id != "" && id == submitted.Slurm.ID || columns[1] == s.nameJob() || launch.IsSameFile(columns[2], s.JoinPath(jobFile)) {
			jobs[id] = state
		}
	}
	return jobs, nil
}

// readStatus asks the nodes of the last job, and returns nil if none answers.
func (j Job) readStatus(ctx context.Context) *web.Status {
	cluster, err := config.LoadCluster(j.JoinPath(launch.ClusterFile))
	folder, keysErr := keys.Load(j.JoinPath(launch.KeysFolder, launch.OperatorKeys))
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

// Observe implements launch.Backend.
func (s *backend) Observe(ctx context.Context) (state launch.State, err error) {
	state.Status = s.readStatus(ctx)
	if evidence, now := fmt.Sprint(s.readSignals(), state.Status == nil), time.Now(); !s.queue.isFresh(evidence, now) {
		s.queue.askedAt = now
		if evidence != s.queue.evidence {
			s.queue.evidence, s.queue.changedAt = evidence, now
		}
		if s.queue.jobs, err = s.listJobs(ctx); err != nil {
			return state, err
		}
	}
	for _, id := range launch.ListSortedKeys(s.queue.jobs) {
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
	if failure := (*launch.Failure)(nil); errors.As(err, &failure) {
		return launch.State{Stage: launch.Failed, Why: failure.Why}, nil
	}
	return launch.State{Stage: launch.Finished}, err
}

// CheckLastJob returns a *Failure unless all workers of the launch's last Slurm job have finished.
func (j Job) CheckLastJob() error {
	log, err := os.Open(j.JoinPath(jobLogFile))
	if err == nil {
		defer log.Close()
	} else if !j.hasState() {
		return console.Usagef("%s has not been submitted: %s", j.Name, j.FormatCommand("start"))
	}
	if why, err := os.ReadFile(j.JoinPath(signalsFolder, failureSignal)); err == nil {
		return &launch.Failure{Why: string(why)}
	}
	switch {
	case !j.hasState():
		return &launch.Failure{Why: "the job has ended before its run began:\n    " + readLogEnd(log)}
	case !j.readSignals().areAllDone(j.Plan):
		return &launch.Failure{Why: fmt.Sprintf("the job has ended before its run, or is paused: see %s, and continue with %s",
			j.JoinPath(jobLogFile), j.FormatCommand("start"))}
	}
	return nil
}

func (j Job) hasState() bool {
	_, err := os.Stat(j.JoinPath(launch.StateFolder))
	return err == nil
}

// Fetch implements launch.Backend. All trainers share one folder.
func (s *backend) Fetch(ctx context.Context, dir string, _ launch.Stage) error {
	project, err := filepath.Abs(s.JoinPath(launch.ProjectFolder))
	if err == nil {
		err = s.WriteOrigin(dir, "project", project)
	}
	for _, id := range s.listProcesses() {
		state := s.JoinPath(launch.StateFolder, id)
		send := func(w io.Writer) error { return launch.WriteResults(w, id, state, "", s.IsPrivate) }
		err = errors.Join(err, launch.FetchArchive(send, dir))
	}
	return errors.Join(err, launch.FetchArchive(func(w io.Writer) error { return launch.WriteSavedFiles(w, project, s.IsPrivate) }, dir),
		s.CopyLogs(ctx, filepath.Join(dir, local.FetchedFolder)))
}

func (s *backend) listProcesses() []string {
	return slices.Concat(s.Plan.Nodes, s.Plan.ListWorkerNames(s.MaxWorkers))
}

// CopyLogs implements launch.Backend.
func (s *backend) CopyLogs(_ context.Context, dir string) error {
	for _, id := range s.listProcesses() {
		log, err := os.Open(s.JoinPath(launch.StateFolder, id+".log"))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return err
		}
		err = launch.AppendLog(dir, id, func(w io.Writer, offset int64) error {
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

// RunInWorkerFolder implements launch.Backend.
func (s *backend) RunInWorkerFolder(ctx context.Context, worker string, out io.Writer, script string) error {
	folder := s.JoinPath(launch.StateFolder, worker)
	return launch.RunProgram(ctx, nil, nil, out, "sh", "-c", `cd "$0" 2>/dev/null || exit 0; `+script, folder)
}

// ControlRun implements launch.Backend.
func (s *backend) ControlRun(ctx context.Context, command ...string) error {
	jobs, err := s.listJobs(ctx)
	if err != nil {
		return err
	}
	if len(jobs) == 0 || !s.hasState() {
		return fmt.Errorf("no job of %s runs: %s says more", s.Name, s.FormatCommand("wait"))
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	args := launch.BuildControlArgs(s.JoinPath(launch.ProjectFolder, record.ConfigFile), s.JoinPath(launch.ClusterFile),
		s.JoinPath(launch.KeysFolder, launch.OperatorKeys), command...)
	return s.run(ctx, nil, nil, s.term.Out, self, args...)
}

// Start implements launch.Backend.
func (s *backend) Start(ctx context.Context) error {
	jobs, err := s.listJobs(ctx)
	hasBegun := func(state string) bool { return !strings.HasPrefix(state, "PENDING") }
	if err == nil && !slices.ContainsFunc(slices.Collect(maps.Values(jobs)), hasBegun) {
		err = s.linkThisBuild(ctx)
	}
	for _, number := range launch.ListSortedKeys(jobs) {
		if strings.HasSuffix(jobs[number], " JobHeldUser") && len(jobs) == 1 && err == nil { // an interrupted command has left it
			err = s.releaseJob(ctx, s.locateJob(number))
		}
	}
	if err != nil || len(jobs) > 0 {
		return err
	}
	if s.CheckLastJob() == nil {
		return s.RefuseFinished()
	}
	submitted, err := s.ReadSubmission()
	if err != nil {
		return err
	}
	r := &submitted.Slurm
	states, _ := fs.Glob(os.DirFS(s.JoinPath(launch.StateFolder)), "*/client-*") // the pattern is valid
	hasFailedAtOnce := len(states) == 0 && slices.Contains(s.readSignals(), failureSignal)
	if len(r.Env) == 0 || hasFailedAtOnce { // the environment may have been the cause
		takeEnvironment(r, s.Environment)
	}
	id, err := s.submitHeldJob(ctx, *r)
	if err != nil {
		return err
	}
	r.ID, r.Cluster, r.IdleJobs, r.Options = "", id.cluster, 0, s.deriveOptions(s.readFieldsAt(ctx, id.cluster, "job", id.number), *r)
	if err := cmp.Or(s.SaveSubmission(submitted), s.ReopenResults(), s.releaseJob(ctx, id)); err != nil {
		return launch.UndoChange(ctx, err, func(ctx context.Context) error { return s.cancelJob(ctx, id) })
	}
	return nil
}

// submitHeldJob submits the job script as the recorded job was submitted, and returns the new job's id.
func (s *backend) submitHeldJob(ctx context.Context, r launch.JobRecord) (id jobID, err error) {
	script, err := filepath.Abs(s.JoinPath(jobFile))
	if _, secretsErr := s.FormatSecrets(); err != nil || secretsErr != nil {
		return id, cmp.Or(err, secretsErr)
	}
	env, missing := buildEnvironment(&r)
	var out bytes.Buffer
	// Slurm would queue for ever a job that exceeds its partition's limits. Only the test refuses it.
	for _, mode := range []string{"--test-only", "--hold"} {
		out.Reset()
		args := addCluster(r.Cluster, slices.Concat(r.Options, []string{"--parsable", mode, script})...)
		if err := s.run(ctx, env, nil, &out, "sbatch", args...); err != nil {
			return id, err
		}
	}
	if len(missing) > 0 {
		fmt.Fprintf(s.term.Err, "weir: warning: this shell lacks variables that the last job had: %s\n", words.ShortList(missing))
	}
	if id = parseJobID(out.String()); id.number == "" {
		return id, fmt.Errorf("sbatch has printed no job id: %s\nif it has queued a job, %s releases that",
			launch.MaskLines(launch.TakeLastLines(out.String())), s.FormatCommand("start"))
	}
	return id, nil
}

// locateJob completes the number of a job that listJobs has returned.
func (s *backend) locateJob(number string) jobID {
	submitted, _ := s.ReadSubmission() // listJobs has read it
	return jobID{number, s.findCluster(submitted.Slurm)}
}

func (s *backend) releaseJob(ctx context.Context, id jobID) error {
	err := s.run(ctx, nil, nil, nil, "scontrol", addCluster(id.cluster, "release", id.number)...)
	if err == nil {
		fmt.Fprintf(s.term.Err, "weir: submitted job %s\n", id.number)
	}
	return err
}

func (s *backend) cancelJob(ctx context.Context, id jobID) error {
	return s.run(ctx, nil, nil, nil, "scancel", addCluster(id.cluster, "--quiet", id.number)...)
}

// endJobs halts the jobs with these ids, and returns when they have left the queue.
func (s *backend) endJobs(ctx context.Context, ids []string) error {
	began := time.Now()
	return launch.PollUntil(ctx, func() (isDone bool, err error) {
		if time.Since(began) > launch.ChangeTimeout {
			return false, fmt.Errorf("job %s has not ended in %v: cancel it with scancel", words.ShortList(ids), launch.ChangeTimeout)
		}
		jobs, err := s.listJobs(ctx)
		isDone = true
		for _, id := range ids {
			state, isQueued := jobs[id]
			if isDone = isDone && !isQueued; strings.HasPrefix(state, "RUNNING") {
				err = errors.Join(err, s.sendSignal(haltSignal, ""))
			} else if isQueued && !strings.HasPrefix(state, "COMPLETING") {
				err = errors.Join(err, s.cancelJob(ctx, s.locateJob(id)))
			}
		}
		return isDone && !errors.As(err, new(launch.UnreachableError)), err
	})
}

// Pause implements launch.Backend.
func (s *backend) Pause(ctx context.Context) error {
	jobs, err := s.listJobs(ctx)
	if err != nil {
		return err
	}
	return s.endJobs(ctx, launch.ListSortedKeys(jobs))
}

// Scale implements launch.Backend. A job cannot grow, so a new one continues the run. It is submitted first,
// and held, so that Slurm's refusal costs nothing.
func (s *backend) Scale(ctx context.Context, r launch.Resize) error {
	resized, moves, err := s.PlanResize(s.Plan.ListWorkerNames(r.Workers))
	if err != nil {
		return err
	}
	old, err := s.listJobs(ctx)
	if err != nil {
		return err
	}
	if s.CheckLastJob() == nil {
		return s.RefuseFinished()
	}
	script, err := os.ReadFile(s.JoinPath(jobFile))
	if err != nil {
		return err
	}
	restoreScript := func() error { return os.WriteFile(s.JoinPath(jobFile), script, 0o777) }
	ids, next := launch.ListSortedKeys(old), jobID{}
	if err = (Job{resized, s.run}).resizeJobScript(script); err == nil && len(ids) > 0 {
		next, err = s.submitSuccessor(ctx, ids[0])
	}
	if err != nil {
		return errors.Join(err, restoreScript())
	}
	err = s.endJobs(ctx, ids)
	for _, m := range moves {
		if err == nil {
			err = launch.FetchArchive(func(w io.Writer) error {
				return launch.HandOverClients(w, s.JoinPath(launch.StateFolder, m.From), m.Clients)
			},
				s.JoinPath(launch.StateFolder, m.To))
		}
	}
	if err == nil {
		err = cmp.Or(s.linkThisBuild(ctx), resized.Save())
	}
	if err == nil && next.number != "" {
		err = s.releaseJob(ctx, next)
	}
	if err == nil {
		return nil
	}
	return launch.UndoChange(ctx, err, func(ctx context.Context) error {
		if err := errors.Join(restoreScript(), s.Save()); err != nil || next.number == "" {
			return err
		}
		return cmp.Or(s.Pause(ctx), s.Start(ctx))
	})
}

// submitSuccessor submits a held job with the present options of another, which may not have started yet.
func (s *backend) submitSuccessor(ctx context.Context, number string) (jobID, error) {
	submitted, err := s.ReadSubmission()
	if err != nil {
		return jobID{}, err
	}
	fields := s.readFieldsAt(ctx, s.findCluster(submitted.Slurm), "job", number)
	if options := s.deriveOptions(fields, submitted.Slurm); options != nil {
		submitted.Slurm.Options = options
	}
	return s.submitHeldJob(ctx, submitted.Slurm)
}

// HasState implements launch.Backend.
func (s *backend) HasState(context.Context) (bool, error) { return s.hasState(), nil }

// Delete implements launch.Backend. The state goes with the launch's folder.
func (s *backend) Delete(ctx context.Context, isForced bool) error {
	err := s.Pause(ctx)
	if isForced && errors.As(err, new(launch.UnreachableError)) && !s.hasState() && ctx.Err() == nil {
		fmt.Fprintf(s.term.Err, "weir: warning: if a job of %s is queued, cancel it: %v\n", s.Name, err)
		return nil
	}
	return err
}

// Update implements launch.Backend.
func (s *backend) Update(ctx context.Context, p launch.Project) error {
	if _, err := s.FormatSecrets(); err != nil {
		return err
	}
	if err := s.InstallInFolder(p); err != nil {
		return err
	}
	err := launch.RecordUpdate(s.Launch, p)
	for _, w := range s.Plan.Workers {
		err = cmp.Or(err, os.RemoveAll(s.JoinPath(signalsFolder, w.ID+doneSuffix)))
	}
	return err
}
