package server

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"weir/config"
	"weir/internal/supervise"
	"weir/internal/words"
	"weir/keys"
	"weir/protocol"
	"weir/record"
	"weir/service"
	"weir/service/bundle"
	"weir/service/keeper"
	"weir/service/member"
	"weir/transport"
)

const (
	recordFolder   = member.StateFolder + "/run" // relative to a run's folder
	operatorFolder = "operator"

	finishGracePeriod   = 10 * time.Second // how long the other nodes get to finish after this one has
	stopRequestTimeout  = 10 * time.Second // nodes that do not accept a stop request in this time are terminated by a signal
	gracefulStopTimeout = time.Minute      // the same for nodes that have accepted the request
	userStopReason      = "weir stop"
)

// runHost supervises this server's processes of runs. Only the reconcile goroutine uses it.
type runHost struct {
	*server
	supervisor             *keeper.Keeper
	runs                   map[uint64]*hostedRun
	readyOnce              sync.Once
	secretsRemovedRevision uint64 // revision of the last view that removeSecrets processed
}

// hostedRun is a runHost's in-memory state for one run. It need not survive a restart.
type hostedRun struct {
	job                     keeper.Job
	jobViewRevision         uint64 // revision of the view that job was built for
	finalRunStatus          service.Answer
	finishedAt              time.Time
	stopRequestedAt         time.Time
	nextModelSaveUnixMillis atomic.Int64 // Unix time at which the node next saves its model
	stopInFlight            atomic.Bool  // a stop request is in flight
	stopAccepted            atomic.Bool  // the nodes have accepted the stop request
	retirements             retirements
}

// hostRuns runs the server's reconcile loop until ctx is done.
func (s *server) hostRuns(ctx context.Context) (err error) {
	wake := make(chan struct{}, 1)
	h := &runHost{server: s, runs: map[uint64]*hostedRun{}}
	name := s.self.Name
	if s.isLocal {
		name = "weir"
	}
	if h.supervisor, err = keeper.Open(s.Dir, name, wake); err != nil {
		return err
	}
	err = s.Link.RunReconcileLoop(ctx, s.Log, wake, func(v *service.View) service.Report { return h.reconcile(ctx, v) })
	if errors.Is(err, member.ErrRevoked) {
		h.supervisor.StopAll()
	}
	return err
}

// reconcile starts and stops processes to match the view, and returns the server's report.
func (h *runHost) reconcile(ctx context.Context, v *service.View) service.Report {
	report := service.Report{
		Runs: h.Runs, Learns: !h.quorum.Status().Votes, Builds: h.supervisor.Builds, Answers: map[uint64]service.Answer{},
	}
	// After a lost folder, a report of the previous process may have marked this server as active before it votes.
	if me, _ := v.Server(h.self.Name); me.Works && !report.Learns {
		h.readyOnce.Do(h.Ready)
	}
	wanted := map[uint64]bool{}
	for _, r := range v.Runs {
		if !r.State.IsActive() || !slices.Contains(r.Servers, h.self.Name) {
			continue
		}
		if wanted[r.Number] = true; h.runs[r.Number] == nil {
			h.runs[r.Number] = new(hostedRun)
		}
		var a service.Answer
		var err error
		p := h.supervisor.Process(r.Number)
		if p.Alive && r.State == service.Running {
			h.saveModelIfDue(ctx, &r)
			h.retireRemovedSites(ctx, &r, p)
		}
		if h.isLocal {
			a = h.reconcileLocalRun(&r, p)
		} else {
			a, err = h.reconcileNode(ctx, v, &r, p)
		}
		switch {
		case supervise.IsDiskFull(err) || a.Say == "" && err == nil && p.CheckDiskFull():
			a = service.Answer{Say: service.StatusPaused, Why: service.DiskFullReason}
		case err != nil:
			a = service.Answer{Say: service.StatusRefused, Why: err.Error()}
		}
		if a.Say != "" {
			report.Answers[r.Number] = a
		}
	}
	maps.DeleteFunc(h.runs, func(number uint64, _ *hostedRun) bool { return !wanted[number] })
	for _, number := range h.supervisor.StopOthers(wanted) {
		h.cleanUpRun(number)
	}
	if h.isLocal {
		h.removeSecrets(v)
	}
	return report
}

// ensureBundleUnpacked unpacks a run's bundle if necessary, and reports whether the files are
// available.
func (h *runHost) ensureBundleUnpacked(r *service.Run, dir string) (bool, error) {
	to := filepath.Join(dir, member.BundleFolder)
	if _, err := os.Stat(to); err == nil {
		return true, nil
	}
	if _, err := os.Stat(h.bundlePath(r.Bundle)); err != nil {
		return false, nil // the bundle is still being downloaded
	}
	err := bundle.UnpackFile(h.bundlePath(r.Bundle), to, h.unpackMode())
	return err == nil, err
}

// reconcileNode keeps this server's node of a run running. The node stays until the service state
// marks the run as finished, so that nodes and workers that were offline learn of the end.
func (h *runHost) reconcileNode(ctx context.Context, v *service.View, r *service.Run, p *keeper.Process) (a service.Answer, err error) {
	hosted := h.runs[r.Number]
	if hosted.finishedAt.IsZero() {
		if s, ended, _ := record.ReadSummary(filepath.Join(p.Dir, recordFolder)); ended {
			hosted.finalRunStatus, hosted.finishedAt = runStatusFromSummary(&s), time.Now()
			if hosted.finalRunStatus.State != service.Failed && s.Versions > 0 {
				hosted.finalRunStatus.Why += describeAbsentSites(r, &s)
			}
		} else if r.State == service.Stopping {
			if p.CheckDiskFull() { // the newest model cannot be saved yet, so the timeout starts when there is room
				hosted.stopRequestedAt = time.Time{}
			}
			h.requestStop(ctx, r, p)
			if h.hasStopTimedOut(r) {
				if p.Stop() {
					return h.describeForcedStop(r.Number), nil
				}
				return a, nil
			}
		}
	}
	if !hosted.finishedAt.IsZero() && len(r.Servers) == 1 { // a restart would rewrite the only copy of the result
		return hosted.finalRunStatus, nil
	}
	if hosted.jobViewRevision != v.Revision {
		if unpacked, err := h.ensureBundleUnpacked(r, p.Dir); !unpacked {
			return a, err
		}
		if hosted.job, err = h.buildNodeJob(v, r, p.Dir); err != nil {
			return a, err
		}
		hosted.jobViewRevision = v.Revision
	}
	if err = p.EnsureRunning(hosted.job); hosted.finishedAt.IsZero() {
		return a, err
	}
	hosted.finalRunStatus.Long = time.Since(hosted.finishedAt) > finishGracePeriod
	return hosted.finalRunStatus, nil
}

// runStatusFromSummary returns the final status of a run that has written its summary.
func runStatusFromSummary(s *record.Summary) service.Answer {
	a := service.Answer{Say: service.StatusFinished, Metric: primaryMetric(s)}
	switch {
	case s.Error != "":
		a.State, a.Why = service.Failed, s.Error
	case s.StoppedBy == userStopReason:
		a.State, a.Why = service.Stopped, fmt.Sprint("after version ", s.Versions)
	default:
		a.State, a.Why = service.Done, fmt.Sprintf("%d versions, stopped by %s", s.Versions, s.StoppedBy)
	}
	return a
}

// describeForcedStop returns the final status of a run whose node was terminated by a signal, and
// has saved an interim result instead of a final one.
func (h *runHost) describeForcedStop(run uint64) service.Answer {
	a := service.Answer{Say: service.StatusFinished, State: service.Stopped, Long: true}
	if dir, s := h.findNewestSavedModel(run); dir != "" {
		a.Why, a.Metric = fmt.Sprintf("after version %d, without a final evaluation", s.Versions), primaryMetric(&s)
	}
	return a
}

// describeAbsentSites names the sites that had clients in a run but contributed nothing to its
// model. It returns an empty string if there are none.
func describeAbsentSites(r *service.Run, s *record.Summary) string {
	shares := s.Bias.Share
	if len(shares) == 0 { // a summary omits the shares if there are very many clients
		return ""
	}
	var absent []string
	for _, assignment := range r.Seats {
		ids := assignment.ClientIDs()
		if len(ids) > 0 && !slices.ContainsFunc(ids, func(id uint32) bool { return int(id) < len(shares) && shares[id] > 0 }) {
			absent = append(absent, assignment.Site)
		}
	}
	if absent == nil {
		return ""
	}
	return fmt.Sprintf("; %d of %s, without %s", len(r.Seats)-len(absent), words.Count(len(r.Seats), "site"), words.ShortList(absent))
}

// buildNodeJob returns the command line and files of this server's node of a run.
func (h *runHost) buildNodeJob(v *service.View, r *service.Run, dir string) (keeper.Job, error) {
	job := keeper.Job{
		Build: r.Build, Files: map[string][]byte{}, Live: map[string][]byte{member.ClusterFile: member.BuildClusterFile(v, r, false)},
		Args: []string{
			"coordinator", "--id", h.self.Name, "--config", filepath.Join(dir, member.BundleFolder, record.ConfigFile), "--stay",
			"--cluster", member.ClusterFile, "--keys", member.KeysFolder, "--dir", filepath.Join(dir, member.StateFolder),
		},
	}
	users := []keys.User{
		h.Link.DeriveRunKeys(v, r, keys.Node, member.KeysFolder, job.Files),
		h.Link.DeriveRunKeys(v, r, keys.Operator, operatorFolder, job.Live),
	}
	for _, s := range r.Seats {
		if s.Key != "" && !slices.ContainsFunc(users, func(u keys.User) bool { return u.Key == s.Key }) {
			users = append(users, keys.User{Name: s.Site, Role: keys.Worker, Key: s.Key, Clients: config.NewClientIDs(s.ClientIDs())})
		}
	}
	others := map[string][]byte{}
	for _, m := range v.Servers {
		if m.Name != h.self.Name && slices.Contains(r.Servers, m.Name) {
			others[m.Name] = m.Cert
		}
	}
	name, list, err := keys.EncodeUsersFile(users, others)
	job.Live[member.KeysFolder+"/"+name] = list
	return job, err
}

// requestStop asks the nodes of a run to stop, in the background. Each call retries until the nodes
// have accepted the request.
func (h *runHost) requestStop(ctx context.Context, r *service.Run, p *keeper.Process) {
	hosted := h.runs[r.Number]
	if hosted.stopRequestedAt.IsZero() {
		hosted.stopRequestedAt = time.Now()
	}
	if !hosted.stopAccepted.Load() && hosted.stopInFlight.CompareAndSwap(false, true) {
		node, _ := h.localNode(r) //nolint:errcheck // the run is active on this server
		order, dir := protocol.Control{Name: r.Name, Stop: userStopReason}, filepath.Join(p.Dir, operatorFolder)
		h.tasks.Go(func() {
			defer hosted.stopInFlight.Store(false)
			err := sendControl(ctx, node, dir, order)
			hosted.stopAccepted.Store(err == nil)
			h.Log.Debug("sent a stop request to a run", zap.Error(err))
		})
	}
}

// sendControl sends an order to a run's nodes, with the operator's keys in dir.
func sendControl(ctx context.Context, node config.Node, dir string, order protocol.Control) error {
	ctx, cancel := context.WithTimeout(ctx, stopRequestTimeout/4)
	defer cancel()
	operator, err := keys.Load(dir)
	if err != nil {
		return err
	}
	return transport.SendControl(ctx, config.Cluster{Run: "run", Nodes: []config.Node{node}}, operator, order)
}

// hasStopTimedOut reports whether the nodes of a run have had enough time to stop since the first
// requestStop.
func (h *runHost) hasStopTimedOut(r *service.Run) bool {
	hosted := h.runs[r.Number]
	waited := time.Since(hosted.stopRequestedAt)
	return waited > gracefulStopTimeout || waited > stopRequestTimeout && !hosted.stopAccepted.Load()
}

// cleanUpRun removes the files that only a run's node needed. The record and the logs stay. Without
// a summary the node has not written the final model, so its raft log and snapshots stay too.
func (h *runHost) cleanUpRun(run uint64) {
	if h.isLocal {
		return
	}
	dir := keeper.RunFolder(h.Dir, run)
	unneeded := []string{member.KeysFolder, operatorFolder}
	if _, ended, err := record.ReadSummary(filepath.Join(dir, recordFolder)); ended && err == nil {
		unneeded = append(unneeded, member.StateFolder+"/raft", member.StateFolder+"/snapshots")
	}
	for _, name := range unneeded {
		if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
			h.Log.Warn("cannot clean up the folder of a finished run", zap.Error(err))
		}
	}
}
