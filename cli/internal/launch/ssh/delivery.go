package ssh

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"weir/cli/internal/delivery"
	"weir/cli/internal/launch"
	"weir/cli/local"
	"weir/internal/ending"
	"weir/internal/finding"
	"weir/internal/json"
	"weir/record"
)

// scriptFetch is one fetch of a prepared script's launch. It brings the records and logs of all machines, the models of one
// node, and the files of one script. After any doubt it brings the files of all scripts.
type scriptFetch struct {
	*backend
	hosts *Hosts
	dir   string
}

func (f scriptFetch) fetchAll(ctx context.Context, stage launch.Stage) error {
	scripts, missing := f.readScripts(ctx)
	missing = cmp.Or(f.fetchProcesses(ctx, f.dir, f.chooseResultFlags), missing)
	summaries, hasResult := f.readSummaries(), stage == launch.Finished
	for _, s := range summaries { // the scripts of a failed run have had no final model, and weir launch update continues them
		hasResult = hasResult && !ending.Reason(s.StoppedBy).HasFailed()
	}
	if f.RecordsExits {
		missing = errors.Join(missing, f.fetchModels(ctx, summaries))
	}
	arrived, filesErr := f.fetchFiles(ctx, scripts)
	if missing = errors.Join(missing, filesErr); errors.Is(missing, launch.ErrNotStored) { // no other script may take the best one's place
		return missing
	}
	err := errors.Join(launch.MakeLinks(f.dir), f.fetchPhases(ctx))
	if f.IsDDP {
		if err == nil && hasResult {
			err = launch.GatherJobOutput(f.dir, arrived, len(f.listWorkers()))
		}
	} else if best := delivery.Choose(arrived); err == nil && (hasResult || best.IsWhole()) {
		if err = os.MkdirAll(f.dir, 0o777); err == nil {
			err = launch.GatherOutput(f.dir, best)
		}
	}
	return cmp.Or(err, launch.WrapMissing(missing))
}

func (f scriptFetch) chooseResultFlags(p Process) string {
	switch {
	case p.Role == nodeRole && f.RecordsExits:
		return "--private --without-models"
	case p.Role == workerRole && !f.IsPrivate:
		return "--without-files"
	}
	return f.chooseAllResults(p)
}

func (f scriptFetch) listWorkers() []Process { return selectRole(f.listHostProcesses(), workerRole) }

// excuseLoss drops the error of a machine that was given up.
func (f scriptFetch) excuseLoss(machine string, err error) error {
	if slices.Contains(f.LostMachines, machine) && !errors.Is(err, launch.ErrNotStored) {
		return nil
	}
	return err
}

// readScripts returns the scripts of the machines that answer, the best first.
func (f scriptFetch) readScripts(ctx context.Context) (scripts []delivery.Script, err error) {
	var mu sync.Mutex
	err = f.hosts.visitMachines(f.listWorkers(), io.Discard, func(machine string, own []Process, _ io.Writer) error {
		found, err := f.askForScripts(ctx, own)
		mu.Lock()
		defer mu.Unlock()
		for _, s := range found {
			if s.Machine = machine; slices.Contains(listIDs(own), s.Worker) {
				scripts = append(scripts, s)
			}
		}
		return f.excuseLoss(machine, err)
	})
	delivery.Sort(scripts)
	return scripts, err
}

// fetchPhases leaves the scripts' histories in the fetched folder, with Unix times of this machine. A machine that does not
// answer has none, and neither has one with release 0.8.0.
func (f scriptFetch) fetchPhases(ctx context.Context) error {
	var mu sync.Mutex
	var fetched record.Hosts
	_ = f.hosts.visitMachines(f.listWorkers(), io.Discard, func(machine string, own []Process, _ io.Writer) error {
		var out bytes.Buffer
		var found record.Hosts
		command := fmt.Sprintf("./weir launch step phases %s --private=%t | head -c 16000000", own[0].ID, f.IsPrivate)
		if err := f.hosts.runRemotely(ctx, machine, nil, &out, f.hosts.inDir(command)); err != nil {
			return err
		}
		if err := json.Unmarshal(out.Bytes(), &found.Scripts); err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		for _, h := range found.Scripts {
			h.Shift(float64(time.Now().UnixMilli()) / 1e3)
			fetched.Scripts = append(fetched.Scripts, h)
		}
		return nil
	})
	if _, missing := os.Stat(f.dir); missing != nil { // nothing else has arrived either
		return nil
	}
	return fetched.Write(f.dir)
}

func (f scriptFetch) askForScripts(ctx context.Context, workers []Process) (scripts []delivery.Script, err error) {
	if !f.RecordsExits {
		for _, p := range workers {
			own, ownErr := launch.ReadOldScripts(ctx, f.backend, p.ID)
			scripts, err = append(scripts, own...), cmp.Or(err, ownErr)
		}
		return scripts, err
	}
	var out launch.LimitedBuffer
	command := fmt.Sprintf("./weir launch step scripts --private=%t", f.IsPrivate)
	if err := f.hosts.runRemotely(ctx, workers[0].Machine, nil, &out, f.hosts.inDir(command)); err != nil {
		return nil, err
	}
	return scripts, json.Unmarshal(out, &scripts)
}

// fetchFiles returns the scripts whose files have arrived.
func (f scriptFetch) fetchFiles(ctx context.Context, scripts []delivery.Script) (arrived []delivery.Script, err error) {
	if f.IsPrivate { // their files stay on the machines
		return scripts, nil
	}
	var tried []string
	for _, s := range scripts {
		if !s.IsWhole() || slices.Contains(tried, s.Worker) || f.IsDDP { // each rank of a job may have files of its own
			continue
		}
		fetchErr := f.fetchWorkerFiles(ctx, Process{ID: s.Worker, Machine: s.Machine}, fmt.Sprint(" --client=", s.Client))
		if fetchErr == nil {
			return []delivery.Script{s}, nil
		}
		if errors.Is(fetchErr, launch.ErrNotStored) {
			return nil, fetchErr
		}
		tried, err = append(tried, s.Worker), errors.Join(err, fetchErr)
	}
	for _, p := range f.listWorkers() {
		if slices.Contains(tried, p.ID) {
			continue
		}
		fetchErr := f.fetchWorkerFiles(ctx, p, "")
		for _, s := range scripts {
			if s.Worker == p.ID && fetchErr == nil {
				arrived = append(arrived, s)
			}
		}
		err = errors.Join(err, f.excuseLoss(p.Machine, fetchErr))
	}
	return arrived, err
}

func (f scriptFetch) fetchWorkerFiles(ctx context.Context, p Process, flags string) error {
	command := "./weir launch step script-files " + p.ID + flags
	if !f.RecordsExits {
		command = f.hosts.formatResultsCommand(p, "--project="+launch.ProjectFolder)
	}
	return launch.FetchArchive(f.hosts.newRemoteInput(ctx, p.Machine, command), f.dir)
}

// readSummaries returns the fetched summaries of the nodes that have ended the run.
func (f scriptFetch) readSummaries() map[string]record.Summary {
	summaries := map[string]record.Summary{}
	for _, node := range f.Plan.Nodes {
		if s, isFound, _ := record.ReadSummary(filepath.Join(f.dir, local.FetchedFolder, node, "run")); isFound {
			summaries[node] = s
		}
	}
	return summaries
}

// fetchModels asks the nodes in the order in which their records are preferred, until one has all models. Before the
// end of the run it asks all, since any may have the newest.
func (f scriptFetch) fetchModels(ctx context.Context, summaries map[string]record.Summary) (err error) {
	fetched := filepath.Join(f.dir, local.FetchedFolder)
	nodes := selectRole(f.listHostProcesses(), nodeRole)
	for _, needsBest := range []bool{true, false} {
		for _, p := range nodes {
			summary, hasEnded := summaries[p.ID]
			_, noRecord := os.Stat(filepath.Join(fetched, p.ID))
			if noRecord != nil || (summary.BestModel != nil) != needsBest {
				continue
			}
			fetchErr := launch.FetchArchive(f.hosts.newRemoteInput(ctx, p.Machine, f.hosts.formatResultsCommand(p, "--private")), f.dir)
			if fetchErr != nil { // a record without its models must not become the run's
				err = errors.Join(err, fetchErr, os.RemoveAll(filepath.Join(fetched, p.ID)))
			} else if hasEnded && !finding.Set(summary.Findings).Has(finding.MissingModels) {
				return err
			}
		}
	}
	return err
}
