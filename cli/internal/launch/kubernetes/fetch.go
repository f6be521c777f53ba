package kubernetes

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"weir/cli/internal/launch"
	"weir/cli/local"
)

// kubectl cannot reach a pod that has ended, so an idle pod mounts its claim for as long as files are
// copied.
const readerRole = "reader"

// nameReader returns the name of the pod that mounts the claim of a worker or a sweep.
func nameReader(owner string) string { return owner + "-" + readerRole }

var idleArgs = []string{"launch", "step", "idle"}

func (m *manifests) addReader(owner string, p *pod) {
	p.spec["restartPolicy"] = "Never"
	m.objects = append(m.objects, mergeObjects(p.buildTemplate(), m.newObject("v1", "Pod", nameReader(owner), readerRole, nil)))
}

// withReaders calls use while the readers in m run.
func (k *backend) withReaders(ctx context.Context, m *manifests, use func() error) (err error) {
	remove := func(ctx context.Context) error {
		return k.runKubectl(ctx, nil, nil, "delete", "pods", k.buildSelector(readerRole), podEndTimeoutFlag)
	}
	if err := errors.Join(m.err, remove(ctx)); err != nil { // an interrupted command may have left some
		return err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), launch.MaxSilence)
		defer cancel()
		err = errors.Join(err, remove(ctx))
	}()
	if err := k.applyObjects(ctx, m.objects); err != nil {
		return err
	}
	// A reader that gets no machine makes only its own part of use fail.
	notes, began := launch.NotePrinter{Out: k.term.Err}, time.Now()
	err = launch.PollUntil(ctx, func() (bool, error) {
		readers, err := k.listItems(ctx, "pods", k.buildSelector(readerRole))
		notes.PrintNew(readers.explainDelays(time.Now())...)
		isStarting := slices.ContainsFunc(readers, func(p item) bool {
			return p.Status.Phase == "Pending" && p.findImageFailure(time.Now()) == ""
		})
		return err == nil && !isStarting || time.Since(began) > launch.ChangeTimeout, err
	})
	if err != nil {
		return err
	}
	return use()
}

// withWorkerClaims calls use while each of the workers has a claim, and a reader on it. A new claim is bound
// where its reader runs, so with needsGPUs the readers ask for a worker's resources.
func (k *backend) withWorkerClaims(ctx context.Context, workers []string, needsGPUs bool, use func() error) error {
	if len(workers) == 0 {
		return nil
	}
	m := &manifests{deployment: k.deployment}
	for _, id := range workers {
		p := m.newPod(readerRole, idleArgs...)
		p.projectDir = ""
		p.useClaim(k.nameClaim(id))
		if needsGPUs {
			p.requestResources(fmt.Sprint(k.Needs.CPUs), k.Needs.WorkerMemory, k.Needs.GPUs)
		}
		m.addWorkerClaim(id)
		m.addReader(id, p)
	}
	return k.withReaders(ctx, m, use)
}

// copyFromPod extracts into dir the archive that a step writes in a pod.
func (k *backend) copyFromPod(ctx context.Context, pod, dir string, step ...string) error {
	return launch.FetchArchive(func(w io.Writer) error {
		return k.runInPod(ctx, pod, nil, w, append([]string{"launch", "step"}, step...)...)
	}, dir)
}

// Fetch implements launch.Backend.
func (k *backend) Fetch(ctx context.Context, dir string, stage launch.Stage) error {
	if err := k.requireKind("fetch", launch.KubernetesRun, launch.KubernetesSweep); err != nil {
		return err
	}
	o, err := k.observeLaunch(ctx)
	if err != nil {
		return err
	}
	clear(k.copiedLogBytes)
	if k.Kind == launch.KubernetesSweep {
		return k.fetchSweep(ctx, o, dir, stage)
	}
	if err := errors.Join(k.WriteOrigin(dir, "project", podProject),
		k.fetchLogs(ctx, o, filepath.Join(dir, local.FetchedFolder))); err != nil {
		return err
	}
	if err := k.fetchRecords(ctx, o, dir, launch.RecordTimeouts[stage]); err != nil {
		return err
	}
	return launch.WrapMissing(k.fetchWorkers(ctx, o, dir, stage))
}

// fetchWorkers copies the files of each worker from its pod, or from its claim once the run has ended.
func (k *backend) fetchWorkers(ctx context.Context, o observation, dir string, stage launch.Stage) (err error) {
	fetch := func(id, pod string) error {
		if err := k.copyFromPod(ctx, pod, dir, "results", id, podState, "--project="+podProject,
			fmt.Sprint("--private=", k.IsPrivate)); err != nil {
			return fmt.Errorf("%s: %w", id, err)
		}
		return nil
	}
	var ended []string
	for _, id := range k.Plan.ListWorkerNames(k.MaxWorkers) {
		pods := o.selectPodsOf(id)
		running, lost := pods.selectReachable(), slices.IndexFunc(pods, func(p item) bool { return p.isLost(time.Now()) })
		switch {
		case lost >= 0: // the machine still holds the claim
			err = errors.Join(err, errors.New(pods[lost].describeLoss()))
		case stage == launch.Running && len(running) > 0:
			err = errors.Join(err, fetch(id, running[0].Metadata.Name))
		case stage != launch.Running && (len(running) == 0 || fetch(id, running[0].Metadata.Name) != nil): // the pod may just have ended
			ended = append(ended, id)
		}
	}
	return errors.Join(err, k.withWorkerClaims(ctx, ended, false, func() (err error) {
		for _, id := range ended {
			err = errors.Join(err, fetch(id, nameReader(id)))
		}
		return err
	}))
}

// fetchRecords copies the record of every node that runs. One is enough.
func (k *backend) fetchRecords(ctx context.Context, o observation, dir string, timeout time.Duration) error {
	err, hasRecord := errors.New("no node runs, so there is no record to fetch"), false
	for _, p := range o.selectItems("Pod", "node") {
		if !p.isReachable() {
			continue
		}
		id := p.Metadata.Name
		if p.findCondition("Ready", "True") == nil && hasRecord { // it may never catch up
			continue
		}
		err = k.copyFromPod(ctx, id, dir, "results", id, podState, "--wait="+timeout.String(), "--private")
		hasRecord, timeout = hasRecord || err == nil, min(timeout, launch.RecordTimeouts[launch.Failed])
	}
	if hasRecord {
		return nil
	}
	return err
}

// CopyLogs implements launch.Backend.
func (k *backend) CopyLogs(ctx context.Context, dir string) error {
	o, err := k.observeLaunch(ctx)
	if err != nil {
		return err
	}
	return k.fetchLogs(ctx, o, dir)
}

// RunInWorkerFolder implements launch.Backend. Only a running pod has the worker's claim.
func (k *backend) RunInWorkerFolder(ctx context.Context, worker string, out io.Writer, script string) error {
	o, err := k.observeLaunch(ctx)
	if err != nil {
		return err
	}
	running := o.selectPodsOf(worker).selectReachable()
	if len(running) == 0 {
		return nil
	}
	return k.runKubectl(ctx, nil, out, "exec", running[0].Metadata.Name, "--container="+mainContainer, "--stdin=false", "--",
		"sh", "-c", "cd "+podState+" || exit; "+script)
}

// fetchLogs extends a log for each node and each Job, from all its pods that have started and still
// exist.
func (k *backend) fetchLogs(ctx context.Context, o observation, dir string) error {
	err := os.MkdirAll(dir, 0o777)
	for _, p := range o.selectItems("Pod", "node", "worker", "shard", "site") {
		name := p.Metadata.Name
		if p.Metadata.Labels[roleLabel] == "worker" {
			name = p.Metadata.Labels["job-name"]
		}
		var out bytes.Buffer
		if p.isLost(time.Now()) || k.runKubectl(ctx, nil, &out, "logs", p.Metadata.Name, "--container="+mainContainer,
			requestTimeoutFlag) != nil {
			continue
		}
		copied := k.copiedLogBytes[p.Metadata.UID]
		k.copiedLogBytes[p.Metadata.UID] = out.Len()
		if copied <= out.Len() { // a shorter log is a new one
			out.Next(copied)
		}
		err = errors.Join(err, launch.AppendLog(dir, name, func(w io.Writer, _ int64) error {
			_, err := out.WriteTo(w)
			return err
		}))
	}
	return err
}

// SweepTableFile is the file of a fetched sweep that has its table.
const SweepTableFile = "table.md"

// fetchSweep copies a sweep's folder. If all shards have finished, it first makes the table there.
func (k *backend) fetchSweep(ctx context.Context, o observation, dir string, stage launch.Stage) error {
	logs := filepath.Join(dir, "logs")
	if err := errors.Join(os.RemoveAll(logs), k.fetchLogs(ctx, o, logs)); err != nil {
		return err
	}
	hasStarted := func(p item) bool {
		exit := p.findState(unpackContainer).Terminated
		return exit != nil && exit.ExitCode == 0
	}
	if stage != launch.Finished && !slices.ContainsFunc(o.selectItems("Pod", "shard"), hasStarted) {
		return nil // nor would a reader start
	}
	m := k.newManifests()
	p := m.newSweepPod(readerRole, idleArgs...)
	p.requestResources("100m", k.Needs.WorkerMemory, 0)
	m.addReader(k.Name, p)
	return k.withReaders(ctx, m, func() error {
		if stage == launch.Finished {
			var table bytes.Buffer
			if err := k.runInPod(ctx, nameReader(k.Name), nil, io.MultiWriter(&table, k.term.Out), k.buildSweepArgs()...); err != nil {
				return err
			}
			if err := os.WriteFile(filepath.Join(dir, SweepTableFile), table.Bytes(), 0o666); err != nil {
				return err
			}
		}
		return k.copyFromPod(ctx, nameReader(k.Name), dir, "folder", podSweep)
	})
}
