package coordinator

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"weir/aggregate"
	"weir/coordinator/replay"
	"weir/ledger"
	"weir/protocol"
	"weir/record"
	"weir/replica"
	"weir/simulate"
)

const (
	stallTimeout  = 2 * time.Minute                // a run without faults must make a version or state a wait within this time
	operatorDelay = protocol.Lease + 5*time.Second // a wait that lasts this long gets its remedy
	maxRemedies   = 6
)

// awaitEnd checks liveness: the nodes finish the run, and the workers exit.
func (s *swarmLab) awaitEnd() error {
	var version, refused uint64
	var wait *replica.Wait
	began, progressed, waitingSince, remedies := time.Now(), time.Now(), time.Now(), 0
	for ; ; sleepMs(250) {
		running, err := s.listUnfinished()
		if err != nil || len(running) == 0 {
			return err
		}
		if err := s.checkExclusion(); err != nil {
			return err
		}
		status := s.readStatus()
		if status.Version > version {
			version, progressed, waitingSince = status.Version, time.Now(), time.Now()
		}
		if status.Updates.Refused > refused { // refusals lead to an exclusion
			refused, progressed = status.Updates.Refused, time.Now()
		}
		if status.Wait != wait {
			wait, waitingSince = status.Wait, time.Now()
		}
		switch {
		case wait != nil && time.Since(waitingSince) > operatorDelay && remedies < maxRemedies && s.chooseRemedy(wait) != "wait":
			if err := s.applyRemedy(wait); err != nil {
				return err
			}
			remedies, progressed, waitingSince = remedies+1, time.Now(), time.Now()
		case time.Since(progressed) > stallTimeout || time.Since(began) > 3*time.Hour:
			return fmt.Errorf("hang: %v at version %d, stopped by %q, after %d remedies; wait: %v", running, version, status.Stopped, remedies, wait)
		}
	}
}

// checkExclusion checks once that the exclusion of client 1, whose updates a plan may spoil, outlasts its leader.
func (s *swarmLab) checkExclusion() error {
	readStanding := func() replica.Standing {
		if n := s.findStatus(s.findLeader()); n != nil && n.findSessions() != nil && n.runStatus().Stopped == "" {
			if clients := n.clientStatuses(); len(clients) > 1 {
				return clients[1].Standing
			}
		}
		return ""
	}
	if s.hasSeenExclusion || s.resumes.Load() || s.plan.Exits || s.plan.harmsWorkers() || readStanding() != replica.Excluded {
		return nil
	}
	leader := s.findLeader()
	s.hasSeenExclusion = true
	s.kill(leader)
	s.startProcesses(leader)
	if pollUntil(protocol.Lease, func() bool { return readStanding() == replica.Present }) {
		return errors.New("failover: a new leader has readmitted client 1")
	}
	return nil
}

// listUnfinished returns the processes that have yet to finish the run.
func (s *swarmLab) listUnfinished() (names []string, err error) {
	exited := 0
	for _, name := range slices.Concat(sorted(s.nodes), sorted(s.workers)) {
		hasExited, err := cmp.Or(s.nodes[name], s.workers[name]).checkExit()
		if err != nil {
			return nil, fmt.Errorf("exit: %s: %w", name, err)
		}
		if hasExited && s.nodes[name] != nil {
			exited++
		}
		if n := s.findStatus(name); !hasExited && (n == nil || s.plan.Exits || !n.nodeStatus().Finished) {
			names = append(names, name)
		}
	}
	if exited > 0 && (len(s.plan.Faults) > 0 || s.plan.StartGapMs > 0) { // a process that was away at the end finds nobody
		sleepMs(3000)
		return nil, nil
	}
	return names, nil
}

// chooseRemedy picks one of the ways out that a wait names.
func (s *swarmLab) chooseRemedy(w *replica.Wait) string {
	var remedies []string
	for _, remedy := range []string{"start site", "weir nodes retire", "weir nodes stop"} {
		if strings.Contains(w.Remedy, remedy) {
			remedies = append(remedies, remedy)
		}
	}
	if len(remedies) == 0 || strings.Contains(w.Reason, "pauses until") && s.plan.Remedy%2 == 0 {
		return "wait"
	}
	return remedies[s.plan.Remedy%len(remedies)]
}

// applyRemedy checks that a wait is true, and that a new leader states it too. It then does what the wait advises.
func (s *swarmLab) applyRemedy(w *replica.Wait) error {
	s.outcomes = append(s.outcomes, "wait for "+string(w.Code))
	running, _ := s.listUnfinished()
	for _, site := range w.Sites {
		if slices.Contains(running, site) && !strings.Contains(w.Remedy, "restart ") {
			return fmt.Errorf("false wait: %s runs, but the run is %v", site, w)
		}
	}
	for _, shown := range s.findStatus(s.findLeader()).workerStatuses() {
		if shown.Gone && slices.Contains(running, shown.ID) {
			return fmt.Errorf("status: %s runs, but is shown as gone", shown.ID)
		}
	}
	if leader := s.findLeader(); len(s.workers) > 0 && w.Code != replica.WaitForRestart {
		s.kill(leader)
		s.startProcesses(leader)
		if !pollUntil(stallTimeout, func() bool {
			now := s.readStatus()
			return now.Stopped == "time" || now.Wait != nil && now.Wait.Code == w.Code && slices.Equal(now.Wait.Clients, w.Clients)
		}) {
			return fmt.Errorf("failover: the run was %v; now it has stopped by %q, or is %v", w, s.readStatus().Stopped, s.readStatus().Wait)
		}
	}
	remedy := s.chooseRemedy(w)
	s.log.Info("remedy: "+remedy, zap.Stringer("wait", w))
	var err error
	switch remedy {
	case "start site":
		for _, site := range w.Sites {
			if s.workers[site] != nil {
				s.stop(site)
			}
			s.startProcesses(site)
		}
	case "weir nodes retire":
		err = s.retire(w.Clients)
	default:
		err = s.order(protocol.Control{Stop: "operator"})
	}
	if err != nil && s.readStatus().Stopped == "" {
		return fmt.Errorf("remedy: %s: %w", remedy, err)
	}
	return nil
}

// checkRecordIsFinal restarts the leader of some finished runs. Their records must stay as they are.
func (s *swarmLab) checkRecordIsFinal() error {
	if s.plan.Exits || len(s.nodes) < 3 || s.plan.Remedy > 1 {
		return nil
	}
	sleepMs(3000) // for copies of saved models
	first := s.findLeader()
	readSummary := func() string { // the node writes it again after its next snapshot
		n := s.findStatus(first)
		if n == nil {
			return "the node does not run"
		}
		return string(protocol.Encode(n.readSummary()))
	}
	before, summary := s.readFolder(first), readSummary()
	s.kill(first)
	sleepMs(3000)
	s.startProcesses(first)
	if sleepMs(15000); !maps.Equal(before, s.readFolder(first)) || summary != readSummary() {
		return fmt.Errorf("final: a restart has changed a finished record from\n%s\nto\n%s", summary, readSummary())
	}
	return nil
}

// readFolder returns the content of every file of a node's record.
func (l *lab) readFolder(id string) map[string]string {
	files := map[string]string{}
	err := fs.WalkDir(os.DirFS(filepath.Join(l.dir, id, "run")), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			files[name] = l.file(id, name)
		}
		return err
	})
	if err != nil {
		l.t.Fatal(err)
	}
	return files
}

// compareFolders returns an error unless the records of the nodes are equal in every file.
func (l *lab) compareFolders(ids []string) error {
	first := l.readFolder(ids[0])
	for _, id := range ids[1:] {
		other := l.readFolder(id)
		for _, name := range slices.Concat(sorted(first), slices.Collect(maps.Keys(other))) {
			// The report names its folder.
			if a, b := first[name], other[name]; a != b && strings.ReplaceAll(a, ids[0], id) != strings.ReplaceAll(b, ids[0], id) {
				at := 0
				for at < min(len(a), len(b)) && a[at] == b[at] {
					at++
				}
				return fmt.Errorf("folders: %s: %s has %.150q, and %s has %.150q", name, ids[0], a[max(0, at-40):], id, b[max(0, at-40):])
			}
		}
	}
	return nil
}

// checkRecords checks safety.
func (s *swarmLab) checkRecords() error {
	ids := slices.DeleteFunc(sorted(s.nodes), func(id string) bool {
		return s.plan.Exits && (s.findStatus(id) == nil || !s.findStatus(id).statusView.Load().node.Finished)
	})
	dir := filepath.Join(s.dir, ids[0], "run")
	r, err := record.Open(dir)
	if err != nil {
		return fmt.Errorf("record: %w", err)
	}
	s.outcomes = append(s.outcomes, "stopped by "+r.Summary.StoppedBy)
	if n := s.findStatus(ids[0]); n != nil {
		logged := n.readSummary().Clocks
		if !slices.Equal(logged, r.Summary.Clocks) {
			return fmt.Errorf("final: the record has the clocks %v, and the log has gone on to %v", r.Summary.Clocks, logged)
		}
	}
	if s.plan.Records && !s.hasWiped && r.Summary.Versions > 0 {
		if replayed, err := replay.Run(s.t.Context(), s.cfg, s.logs(), nil); err != nil || replayed.Digest != r.Summary.ModelDigest {
			return fmt.Errorf("replay: %+v, %w", replayed, err)
		}
	}
	files := s.readFolder(ids[0])
	return cmp.Or(s.compareFolders(ids), s.checkResults(r, files), s.checkEnding(&r.Summary), s.checkAccounts(r), s.checkValues(r),
		s.checkBestIsComplete(&r.Summary, files), s.checkConservation(r), s.checkMetrics(r, files), s.checkWeights(r), s.checkPowers(r),
		s.checkStatements(r), s.checkLinks(r), s.checkRounds(r, dir), s.checkTimeline(r))
}

// checkResults checks that the record has every evaluation and every saved model.
func (s *swarmLab) checkResults(r *record.Loaded, files map[string]string) error {
	for _, v := range r.Versions {
		if every := uint64(s.cfg.Checkpoint.Every.Versions); every > 0 && v.Version > 0 && v.Version%every == 0 &&
			files[record.SavedModel{Version: v.Version}.Path("")] == "" {
			return fmt.Errorf("results: the model of version %d is lost", v.Version)
		}
		rows := strings.Count(files["clients.csv"], fmt.Sprintf("\n%d,", v.Version))
		if s.cfg.Evaluate.By == "clients" && len(v.Metrics) > 0 && rows == 0 {
			return fmt.Errorf("results: clients.csv lacks version %d", v.Version)
		}
		missing, _ := v.Metrics.Get(record.MissingClients)
		mayBePartial := !s.plan.IsPlanned || !aggregate.Rounds(s.cfg.Aggregate.Policy) || v.Version+2 > r.Summary.Versions
		if rows > 0 && rows < strings.Count(files["clients.csv"], "\n0,") && s.cfg.Clients.Maximum == 0 &&
			!s.cfg.Problem.IsPrepared() && // its scripts all validate on the same data
			(!mayBePartial || missing == 0 && !s.hasRetired) {
			return fmt.Errorf("results: only %d clients have evaluated version %d; warnings: %s", rows, v.Version, r.Summary.Warnings)
		}
	}
	if m, has := r.Summary.Metrics[s.cfg.Checkpoint.Best]; has && !math.IsNaN(m.Best) && // NaN if no evaluation is complete
		(r.Summary.BestModel == nil || r.Summary.BestModel.Version != m.AtBestVersion) {
		return fmt.Errorf("results: the best model is %+v, not that of version %d", r.Summary.BestModel, m.AtBestVersion)
	}
	if !s.plan.harmsWorkers() && strings.Contains(fmt.Sprint(r.Summary.Warnings), "no worker has evaluated") {
		return errors.New("results: the final model was not evaluated")
	}
	return nil
}

// checkEnding checks that the plan explains a run that has ended early.
func (s *swarmLab) checkEnding(summary *record.Summary) error {
	w, _ := s.cfg.Problem.Config.(wards)
	a, isExplained := &s.cfg.Aggregate, true
	needsEveryClient := s.cfg.Privacy.Enabled() || a.Separation > 1
	switch summary.StoppedBy {
	case ledger.StoppedByClients:
		isExplained = s.hasRetired && needsEveryClient
	case "error":
		needsEveryClient = needsEveryClient || a.Secure || aggregate.WaitsForAll(a.Policy) || s.hasRetired
		isExplained = s.plan.WrongGroups || (w.Diverged || w.Broken > 0) && needsEveryClient
	}
	if !isExplained {
		return fmt.Errorf("ending: stopped by %s at version %d: %s", summary.StoppedBy, summary.Versions, summary.Error)
	}
	return nil
}

// checkRounds checks synchronous runs. A version lacks a client only if the record says so, and never after planned
// stops, which also leave the model that of a simulation.
func (s *swarmLab) checkRounds(r *record.Loaded, dir string) error {
	w, _ := s.cfg.Problem.Config.(wards)
	f, isFedAvg := s.cfg.Aggregate.Policy.(aggregate.FedAvg)
	k, u := &s.cfg.Clients, r.Summary.Updates
	if f.WaitForAll && !s.hasRetired && strings.Contains(fmt.Sprint(r.Summary.Warnings), "without some sites") {
		return fmt.Errorf("rounds: despite aggregate.wait_for_all: %s", r.Summary.Warnings)
	}
	if !isFedAvg || f.Deadline > 0 || f.Quorum > 0 || s.cfg.InFlight() < k.Capacity() || k.Minimum+k.Maximum > 0 || w.Rounds > 0 ||
		w.IsScript || s.cfg.Aggregate.Secure || s.cfg.Privacy.Enabled() || u.Refused+u.Late > 0 {
		return nil
	}
	partial := 0
	for _, v := range r.Versions {
		if v.Version > 0 && v.Updates < k.Count {
			partial++
		}
	}
	warnings := strings.Join(r.Summary.Warnings, "\n")
	if isStated := strings.Contains("\n"+warnings, fmt.Sprintf("\n%d of %d versions, from", partial, r.Summary.Versions)); partial > 0 &&
		(!isStated || s.plan.IsPlanned || f.WaitForAll && !s.hasRetired) ||
		partial == 0 && strings.Contains(warnings, "without some sites") {
		return fmt.Errorf("rounds: %d versions lack a client; warnings: %s", partial, warnings)
	}
	if !s.plan.IsPlanned {
		return nil
	}
	want, err := simulate.Run(s.t.Context(), s.cfg, simulate.Options{})
	got, readErr := record.ReadModel(dir)
	if err := errors.Join(err, readErr); err != nil {
		return err
	}
	slices.Sort(want.Model.X32) // the file has its own order of parameters
	slices.Sort(got.X32)
	for i, x := range want.Model.X32 {
		if math.Abs(float64(x-got.X32[i])) > 1e-5 {
			return fmt.Errorf("model: parameter %d is %v, and %v without the stops", i, got.X32[i], x)
		}
	}
	return nil
}
