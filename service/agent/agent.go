// Package agent runs at a site of a service. It connects outward to the servers, answers the runs
// that invite the site, and supervises a worker for each run that the site takes part in.
//
// The agent does not trust the servers with its machine. Before it unpacks a bundle, it verifies
// the submitter's signature and the bundle's digest. Command and config come from the bundle; the
// site's own site.yaml decides whether they run, in which sandbox, and what data may leave.
package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"weir/config"
	"weir/internal/json"
	"weir/internal/supervise"
	"weir/keys"
	"weir/record"
	"weir/service"
	"weir/service/keeper"
	"weir/service/member"
	"weir/worker"
)

// Config has the inputs of an agent.
type Config struct {
	Dir  string // the site's folder, which the caller has locked
	Link *member.Link
	Log  *zap.Logger
	// Ready is called once, when the service first responds.
	Ready func()
}

// agent is the state of a running agent. Only the reconcile goroutine uses it.
type agent struct {
	Config
	siteName          string
	site              SiteConfig
	siteYAML          []byte // content of site.yaml when it was last read
	siteConfigInvalid bool   // siteYAML is invalid; site keeps the last valid settings
	supervisor        *keeper.Keeper
	runStates         map[uint64]*siteRunState
	logUploader       *logUploader
	wake              chan struct{}
	downloadResults   chan downloadResult // receives the result of the single download in progress
	downloadingRun    uint64              // run whose bundle is being downloaded, or 0
	tasks             sync.WaitGroup
	readyOnce         sync.Once
}

const (
	workerPolicyFile    = "rules.json"            // the site's settings for a run's worker
	keyPropagationDelay = 1300 * time.Millisecond // running nodes accept a new worker key within a second
)

// Run runs the site's reconcile loop until ctx is done, and then leaves the workers running. It
// terminates the workers only if the site is revoked.
func Run(ctx context.Context, c Config) (err error) {
	a := &agent{
		Config: c, siteName: c.Link.Membership().Me.Name, runStates: map[uint64]*siteRunState{}, wake: make(chan struct{}, 1),
		downloadResults: make(chan downloadResult, 1),
	}
	if err := a.reloadSiteConfig(); err != nil {
		return err
	}
	if a.supervisor, err = keeper.Open(c.Dir, a.siteName, a.wake); err != nil {
		return err
	}
	for _, run := range keeper.RunsWithFile(c.Dir, member.BundleFolder) {
		a.runStates[run] = new(siteRunState)
		a.runStates[run].Review, _ = readReview(c.Dir, run) //nolint:errcheck // on error the bundle is downloaded again
	}
	defer a.tasks.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	a.logUploader = &logUploader{link: c.Link, dir: c.Dir, isActiveByRun: map[uint64]bool{}, isPrivateByRun: map[uint64]bool{}}
	a.tasks.Go(func() { a.logUploader.uploadLoop(ctx) })
	err = c.Link.RunReconcileLoop(ctx, c.Log, a.wake, func(v *service.View) service.Report { return a.reconcile(ctx, v) })
	if errors.Is(err, member.ErrRevoked) {
		a.supervisor.StopAll()
	}
	return err
}

// reloadSiteConfig reloads site.yaml if it has changed. If the file is invalid, the last valid
// settings stay in effect for the runs that the site already takes part in.
func (a *agent) reloadSiteConfig() error {
	text, err := config.ReadFile(filepath.Join(a.Dir, SiteFile))
	if a.siteYAML != nil && bytes.Equal(text, a.siteYAML) {
		return nil
	}
	a.siteYAML, a.siteConfigInvalid = append([]byte{}, text...), true
	if err != nil {
		return err
	}
	if len(bytes.TrimSpace(text)) == 0 { // an editor may truncate the file briefly while saving it
		return fmt.Errorf("%s is empty; remove it so that weir join writes a new one", filepath.Join(a.Dir, SiteFile))
	}
	site, err := parseSiteConfig(a.Dir, text)
	if err == nil {
		err = a.auditGroupChange(&site)
	}
	if err != nil {
		return err
	}
	a.site, a.siteConfigInvalid = site, false
	for _, o := range a.runStates {
		o.configChecked, o.workerErr = false, nil
	}
	return nil
}

// reconcile starts and stops workers to match the view, and returns the site's report.
func (a *agent) reconcile(ctx context.Context, v *service.View) service.Report {
	a.readyOnce.Do(a.Ready)
	if err := a.reloadSiteConfig(); err != nil {
		a.Log.Error("invalid site.yaml; keeping the previous settings for running runs, and starting no new run", zap.Error(err))
	}
	a.applyDownloadResult()
	report := service.Report{
		Runs: a.site.Runs, Share: a.site.capacityWeight(), Own: a.site.Data == "own", Builds: a.supervisor.Builds,
		Answers: map[uint64]service.Answer{},
	}
	wanted, invited, private := map[uint64]bool{}, map[uint64]bool{}, map[uint64]bool{}
	for _, r := range v.Runs {
		if invited[r.Number] = true; a.runStates[r.Number] == nil {
			a.runStates[r.Number] = new(siteRunState)
		}
		o := a.runStates[r.Number]
		answer := a.decideRunStatus(ctx, v, &r, o)
		if assignment, _ := r.AssignmentOf(a.siteName); answer.Say == service.StatusReady && r.State.IsActive() &&
			assignment.Key == answer.Key {
			if time.Now().After(o.restartAt) {
				a.recordWorkerResult(r.Number, o, a.ensureWorker(v, &r, o))
				wanted[r.Number] = o.workerErr == nil && o.restartAt.IsZero()
				private[r.Number] = o.cfg.Privacy.Enabled()
			}
		} else if r.State.IsActive() {
			o.lastExcludedAt = time.Now()
		}
		a.logRunStatusChange(&r, o, answer)
		if answer.Say != "" {
			answer.Spent = answer.Say == service.StatusReady && a.hasSpentRunBudget(ctx, &r, o)
			report.Answers[r.Number] = answer
		}
	}
	kept := maps.Clone(wanted)
	for run := range a.runStates { // a worker outlives its run while its scripts save their results
		dir := filepath.Join(keeper.RunFolder(a.Dir, run), member.StateFolder)
		kept[run] = kept[run] || a.supervisor.HasProcess(run) && worker.IsEnding(dir) && a.supervisor.Process(run).Alive
	}
	a.supervisor.StopOthers(kept)
	a.logUploader.setRuns(wanted, private, a.site.Logs)
	for run, o := range a.runStates {
		if !wanted[run] && !a.supervisor.HasProcess(run) {
			o.Place = 0
			if !invited[run] && run != a.downloadingRun {
				a.cleanUpRun(run)
			}
		}
	}
	return report
}

// Exponential backoff for restarting a worker that has trained and then failed.
const (
	minRestartDelay = 2 * time.Second
	maxRestartDelay = time.Minute
)

// recordWorkerResult records the result of ensureWorker. If the worker has already trained in this
// run, a failure may be transient, as when data are mounted late after a reboot: the site counts as
// offline, and the worker is restarted. Any other failure is final until site.yaml changes.
func (a *agent) recordWorkerResult(run uint64, o *siteRunState, err error) {
	o.restartAt = time.Time{}
	switch {
	case err == nil:
		if time.Since(o.restartedAt) > maxRestartDelay {
			o.restartCause, o.restartDelay = nil, 0
		} else if a.hasTrainedSince(run, o.restartedAt) {
			o.restartCause = nil
		}
	case errors.Is(err, errInvalidClientAssignment) || !supervise.IsDiskFull(err) && !a.hasTrainedSince(run, time.Time{}):
		o.workerErr = err
	default:
		o.restartDelay = min(max(minRestartDelay, 2*o.restartDelay), maxRestartDelay)
		o.restartCause, o.restartAt = err, time.Now().Add(o.restartDelay)
		o.restartedAt = o.restartAt
	}
}

// hasTrainedSince reports whether a run's worker has saved a client's round after the given time.
func (a *agent) hasTrainedSince(run uint64, since time.Time) bool {
	dir := filepath.Join(keeper.RunFolder(a.Dir, run), member.StateFolder)
	files, _ := fs.Glob(os.DirFS(dir), "client-*.state") //nolint:errcheck // the pattern is valid
	return slices.ContainsFunc(files, func(name string) bool {
		info, err := os.Stat(filepath.Join(dir, name))
		return err == nil && info.ModTime().After(since)
	})
}

// logRunStatusChange logs the site's answer to a run if it differs from the one logged last.
func (a *agent) logRunStatusChange(r *service.Run, o *siteRunState, answer service.Answer) {
	if answer == o.lastLoggedStatus {
		return
	}
	o.lastLoggedStatus = answer
	log := a.Log.With(zap.Uint64("run", r.Number), zap.String("name", r.Name), zap.String("by", r.By))
	if answer.Why == service.DiskFullReason {
		log.Error("the disk is full; the run continues here when there is room", zap.String("folder", a.Dir))
		return
	}
	switch answer.Say {
	case service.StatusReviewing:
		log.Warn("a run is waiting for your review; run weir allow to see it")
	case service.StatusRefused:
		log.Warn("this site refused a run", zap.String("why", answer.Why), zap.NamedError("worker", o.workerErr))
	case service.StatusReady:
		if o.restartCause != nil {
			log.Warn("a run's worker failed; restarting it", zap.Error(o.restartCause))
		} else {
			log.Info("this site is ready for a run")
		}
	}
}

// ensureWorker keeps a run's worker running, once the site has capacity for it. It returns an error
// if the assignment is invalid or the supervisor has given up on the worker.
func (a *agent) ensureWorker(v *service.View, r *service.Run, o *siteRunState) error {
	assignment, _ := r.AssignmentOf(a.siteName)
	if err := validateAssignment(assignment, r, o.cfg.Clients.Count, o.cfg.Clients.Maximum, a.site.Data == "own"); err != nil {
		return err
	}
	p := a.supervisor.Process(r.Number)
	o.isDiskFull = p.CheckDiskFull()
	if !p.Alive && (r.State == service.Stopping || time.Since(o.lastExcludedAt) < keyPropagationDelay ||
		a.supervisor.CountAlive() >= a.site.Runs) {
		return nil
	}
	if o.Place == 0 {
		if o.Started == 0 {
			if err := a.recordRunStartInAuditLog(r, o); err != nil {
				return err
			}
		}
		taken := []int{0}
		for _, other := range a.runStates {
			taken = append(taken, other.Place)
		}
		for slices.Contains(taken, o.Place) {
			o.Place++
		}
		if err := o.write(filepath.Join(p.Dir, reviewJSONFile)); err != nil {
			return err
		}
	}
	if o.jobViewRevision != v.Revision {
		o.workerJob, o.jobViewRevision = a.buildWorkerJob(v, r, o, p.Dir), v.Revision
	}
	return p.EnsureRunning(o.workerJob)
}

// errInvalidClientAssignment marks an assignment of clients that the site must not host.
var errInvalidClientAssignment = errors.New("the service's assignment is invalid")

// validateAssignment checks the client IDs that a server assigned against the signed config.
func validateAssignment(assignment service.SiteAssignment, r *service.Run, clients, maxClients int, hasOwnData bool) error {
	n, limit := 0, max(clients, maxClients)
	for _, span := range assignment.Clients {
		if span.First < 0 || span.Count < 1 || span.First >= limit || span.Count > limit-span.First {
			return fmt.Errorf("%w: it names client IDs that the run does not have", errInvalidClientAssignment)
		}
		n += span.Count
	}
	if r.Clients != clients || n > clients || hasOwnData && n != 1 {
		return fmt.Errorf("%w: its number of clients does not match the run's config or the data setting in site.yaml", errInvalidClientAssignment)
	}
	return nil
}

func (a *agent) buildWorkerJob(v *service.View, r *service.Run, o *siteRunState, dir string) keeper.Job {
	rules := a.site.workerPolicy(o.Place - 1)
	if rules.OmitsText && r.Build != "" && r.Build != a.supervisor.Builds[0] { // an earlier build may know only Silent
		rules.Silent = true
	}
	rules.Budget = a.workerBudget(o)
	rules.Group = a.site.workerGroup(r)
	policy, _ := json.MarshalIndent(rules) //nolint:errcheck // plain values always encode
	env := a.site.environment()
	job := keeper.Job{
		Build: r.Build, Env: append(os.Environ(), env...),
		Files: map[string][]byte{
			member.ClusterFile: member.BuildClusterFile(v, r, true), workerPolicyFile: policy,
			".env": fmt.Appendln(nil, strings.Join(env, "\n"), a.site.Datasets[0]), // so that a change restarts the worker
		},
		Args: []string{
			"worker", "--id", a.siteName, "--config", filepath.Join(dir, member.BundleFolder, record.ConfigFile),
			"--cluster", member.ClusterFile, "--keys", member.KeysFolder, "--dir", filepath.Join(dir, member.StateFolder),
			"--data", a.site.Datasets[0], "--rules", workerPolicyFile, "--drain", "0s", "--json-log",
		},
	}
	assignment, _ := r.AssignmentOf(a.siteName)
	if n := a.site.limitProcesses(&o.cfg, rules.Devices, countClients(assignment)); n > 0 {
		job.Args = append(job.Args, "--processes", strconv.Itoa(n))
		job.Files[".env"] = fmt.Appendln(job.Files[".env"], "processes:", n)
	}
	a.Link.DeriveRunKeys(v, r, keys.Worker, member.KeysFolder, job.Files)
	a.addMaskSigner(rules.Group, job.Files)
	return job
}

// cleanUpRun removes the submitted files and the keys of a finished run. Logs, client states and the
// trainer's own files stay.
func (a *agent) cleanUpRun(run uint64) {
	o := a.runStates[run]
	if o.Started > 0 {
		if err := appendAuditEntry(a.Dir, new(o.newAuditEntry("ended"))); err != nil {
			a.Log.Error("cannot record the end of a run in the audit log", zap.Uint64("run", run), zap.Error(err))
		}
	}
	delete(a.runStates, run)
	dir := keeper.RunFolder(a.Dir, run)
	toRemove := []string{member.KeysFolder, pendingReviewFile, bundleFile, bundleFile + ".part", ".env"}
	if _, err := os.Stat(filepath.Join(dir, keeper.LogsFolder)); err != nil { // the run never had a worker here
		toRemove = []string{"."}
	} else if saved, err := keepSavedFiles(dir, o.Review); err != nil {
		a.Log.Warn("cannot move the files that a trainer has saved; the run's working folder stays",
			zap.String("folder", filepath.Join(dir, member.BundleFolder)), zap.Error(err))
	} else if toRemove = append(toRemove, member.BundleFolder); saved != "" {
		a.Log.Info("the files that a trainer has saved stay at this site", zap.Uint64("run", run), zap.String("folder", saved))
	}
	for _, name := range toRemove {
		if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
			a.Log.Warn("cannot clean up the folder of a finished run", zap.Error(err))
		}
	}
}
