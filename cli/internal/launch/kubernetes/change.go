package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"weir/cli/console"
	"weir/cli/internal/launch"
)

// Start implements launch.Backend.
func (k *backend) Start(ctx context.Context) error {
	hadState, err := k.HasState(ctx)
	if err != nil {
		return err
	}
	o, err := k.observeLaunch(ctx)
	isNew := errors.Is(err, errNotApplied) && !hadState
	if err != nil && !errors.Is(err, errNotApplied) {
		return err
	}
	if o.isComplete(max(len(k.Plan.Workers), 1)) {
		return k.RefuseFinished()
	}
	apply := []string{"apply", "--filename=" + k.JoinPath(manifestsFile)}
	if err := cmp.Or(k.checkReferences(ctx), k.runKubectl(ctx, nil, nil, append(apply, "--dry-run=server")...)); err != nil {
		return err
	}
	k.warnWithoutExec(ctx)
	err = k.ReopenResults()
	for _, job := range o.selectItems("Job") {
		if err == nil && (job.findJobFailure() != nil || findStuckPod(o.selectPodsOf(job.Metadata.Name)) != "") {
			err = k.runKubectl(ctx, nil, nil, "delete", "job", job.Metadata.Name, "--cascade=foreground", podEndTimeoutFlag)
		}
	}
	if err == nil {
		err = k.runKubectl(ctx, nil, nil, apply...)
	}
	if err == nil {
		err = k.awaitPods(ctx)
	}
	if err == nil || !isNew || errors.As(err, new(launch.UnreachableError)) || ctx.Err() != nil {
		return err
	}
	if state, _ := k.Observe(ctx); state.Status != nil && state.Status.Version > 0 { // without an answer, no run has begun
		return err
	}
	return launch.UndoChange(ctx, err, func(ctx context.Context) error {
		if err := k.Delete(ctx, false); err != nil {
			return err
		}
		return os.RemoveAll(k.JoinPath(launch.SubmissionFile))
	})
}

// warnWithoutExec warns if the user may start a run, but not fetch it.
func (k *backend) warnWithoutExec(ctx context.Context) {
	var answer strings.Builder
	_ = k.runKubectl(ctx, nil, &answer, "auth", "can-i", "create", "pods", "--subresource=exec", requestTimeoutFlag) // it fails for no
	if strings.HasPrefix(answer.String(), "no") {
		fmt.Fprintf(k.term.Err, "weir: warning: you may not create pods/exec in %v, which status, wait and scale need: ask for that right\n",
			k.readPlace(ctx))
	}
}

// checkReferences looks for the objects that the flags name. Pods would wait for them for ever.
func (k *backend) checkReferences(ctx context.Context) error {
	names := []string{"storageclass/" + k.StorageClass, "persistentvolumeclaim/" + k.DataClaim}
	for _, secret := range k.Secrets {
		names = append(names, "secret/"+secret)
	}
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, "/") }) {
		var out strings.Builder
		err := k.runKubectl(ctx, nil, &out, "get", name, "--ignore-not-found", "--output=name")
		if err == nil && out.Len() == 0 { // a user may lack the right to look
			return console.Usagef("%v has no %s: create it, and repeat the command", k.readPlace(ctx), name)
		}
	}
	return nil
}

// awaitPods returns when all pods have started, or only wait for a machine. It fails if one is refused.
func (k *backend) awaitPods(ctx context.Context) error {
	notes, began := launch.NotePrinter{Out: k.term.Err}, time.Now()
	return launch.PollUntil(ctx, func() (bool, error) {
		o, err := k.observeLaunch(ctx)
		if err != nil {
			return false, err
		}
		if why := cmp.Or(o.findFailure(k.Nodes, time.Now()), k.explainRefusal(ctx, o)); why != "" {
			return true, errors.New(why)
		}
		notes.PrintNew(append(k.uploadProject(ctx, o), o.explainDelays(time.Now())...)...)
		isStarting := slices.ContainsFunc(o.selectItems("Pod"), func(p item) bool {
			return p.Status.Phase == "Pending" && !p.isUnschedulable(time.Now())
		})
		return !isStarting && len(o.selectOwnersWithoutPods()) == 0 || time.Since(began) > launch.ChangeTimeout, nil
	})
}

// checkChangeable refuses to stop workers if the run has finished, or if a pod would never end.
func (k *backend) checkChangeable(ctx context.Context, command string) (observation, error) {
	if err := k.requireKind(command, launch.KubernetesRun); err != nil {
		return nil, err
	}
	o, err := k.observeLaunch(ctx)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(o.selectItems("Job"), func(j item) bool { return isJobComplete(j, o) }) {
		return nil, k.RefuseFinished()
	}
	answers := map[string]bool{}
	for _, p := range o.selectItems("Pod", "node", "worker") {
		if p.isLost(time.Now()) {
			return nil, errors.New(p.describeLoss())
		}
		if machine := p.Spec.Machine; p.isRunning() && !answers[machine] { // Kubernetes needs a minute to notice a loss
			if err := k.runKubectl(ctx, nil, nil, "logs", p.Metadata.Name, "--container="+mainContainer, "--tail=1",
				requestTimeoutFlag); err != nil {
				return nil, fmt.Errorf("the machine %s of %s does not answer, so nothing is changed: %w", machine, p.Metadata.Name, err)
			}
			answers[machine] = true
		}
	}
	return o, nil
}

func (k *backend) stopWorkers(ctx context.Context) error {
	return k.runKubectl(ctx, nil, nil, "delete", "jobs", k.buildSelector("worker"), "--cascade=foreground", podEndTimeoutFlag)
}

// Pause implements launch.Backend. The nodes keep running, so that the record can be fetched.
func (k *backend) Pause(ctx context.Context) error {
	if _, err := k.checkChangeable(ctx, "pause"); err != nil {
		return err
	}
	return k.stopWorkers(ctx)
}

// Scale implements launch.Backend. All workers stop, because nearly all gain or lose clients.
func (k *backend) Scale(ctx context.Context, r launch.Resize) error {
	if err := k.requireKind("scale", launch.KubernetesRun); err != nil {
		return err
	}
	resized, moves, err := k.PlanResize(k.Plan.ListWorkerNames(r.Workers))
	if err != nil {
		return err
	}
	if _, err := k.checkChangeable(ctx, "scale"); err != nil {
		return err
	}
	if err := cmp.Or(k.checkReferences(ctx), k.ReopenResults()); err != nil {
		return err
	}
	fmt.Fprintln(k.term.Err, "weir: the workers finish their rounds, and start again; if this is interrupted, repeat the command")
	old := *k.Launch
	var movesBack []launch.Move
	if err = k.moveClients(ctx, moves); err == nil {
		movesBack, old.MaxWorkers = launch.ReverseMoves(moves), resized.MaxWorkers
		err = k.applyPlan(ctx, resized)
	}
	if err == nil {
		return nil
	}
	return launch.UndoChange(ctx, err, func(ctx context.Context) error {
		if err := k.moveClients(ctx, movesBack); err != nil {
			return err
		}
		err := k.applyPlan(ctx, &old)
		for _, id := range k.Plan.ListWorkerNames(resized.MaxWorkers)[old.MaxWorkers:] { // these workers have never run
			err = errors.Join(err, k.runKubectl(ctx, nil, nil, "delete", "pvc", k.nameClaim(id), "--ignore-not-found", podEndTimeoutFlag))
		}
		return err
	})
}

// applyPlan starts the workers of l. The nodes first restart one by one: a worker that came before its
// key would be refused for good.
func (k *backend) applyPlan(ctx context.Context, l *launch.Launch) error {
	if err := l.Save(); err != nil {
		return err
	}
	m, err := deployment{l}.writeManifests()
	if err != nil {
		return err
	}
	withoutJobs := slices.DeleteFunc(slices.Clone(m.objects), func(o object) bool { return o["kind"] == "Job" })
	if err := k.applyObjects(ctx, withoutJobs); err != nil {
		return err
	}
	if err := k.runKubectl(ctx, nil, nil, "rollout", "status", "statefulset/"+k.nameNodeSet(),
		"--timeout="+launch.ChangeTimeout.String()); err != nil {
		return err
	}
	if err := k.applyObjects(ctx, m.objects); err != nil {
		return err
	}
	return k.awaitPods(ctx)
}

// moveClients stops the workers, and copies the files of clients between their claims.
func (k *backend) moveClients(ctx context.Context, moves []launch.Move) error {
	if err := k.stopWorkers(ctx); err != nil {
		return err
	}
	var workers []string
	for _, m := range moves {
		workers = append(workers, m.From, m.To)
	}
	return k.withWorkerClaims(ctx, slices.Compact(slices.Sorted(slices.Values(workers))), k.Needs.GPUs > 0, func() error {
		for _, m := range moves {
			err := launch.PipeData(launch.VerifyInTransit(func(w io.Writer) error {
				return k.runInPod(ctx, nameReader(m.From), nil, w, "launch", "step", "hand-over", podState, m.Clients.String())
			}), func(r io.Reader) error {
				return k.runInPod(ctx, nameReader(m.To), r, nil, "launch", "step", "receive", podState)
			})
			if err != nil {
				return fmt.Errorf("moving clients from %s to %s: %w", m.From, m.To, err)
			}
		}
		return nil
	})
}

// HasState implements launch.Backend.
func (k *backend) HasState(ctx context.Context) (bool, error) {
	if err := k.locateLaunch(ctx); err != nil {
		return false, err
	}
	claims, err := k.listItems(ctx, "persistentvolumeclaims", k.buildSelector(""))
	return len(claims) > 0, err
}

// Delete implements launch.Backend.
func (k *backend) Delete(ctx context.Context, isForced bool) error {
	// If the cluster has no other launch of this name, the remains of refused ones go too.
	selector := "--selector=" + runLabel + "=" + k.Name
	var all observation
	err := k.locateLaunch(ctx)
	if err == nil {
		all, err = k.listItems(ctx, "statefulsets,jobs,pods", selector)
	}
	remedy := "kubectl delete all,pvc,pdb,configmaps,secrets " + k.buildSelector("")
	switch {
	case err != nil && isForced && ctx.Err() == nil:
		fmt.Fprintf(k.term.Err, "weir: warning: %v\nif %s was applied, remove it with %s\n", err, k.Name, remedy)
		return nil
	case err != nil:
		return err
	case !k.HasSubmission():
		fmt.Fprintf(k.term.Err, "weir: %v has nothing of %s; if it was applied elsewhere, remove it there with %s\n",
			k.readPlace(ctx), k.Name, remedy)
	}
	kinds := "configmaps,secrets"
	own, err := all.selectOwn(k.Launch)
	if err == nil || len(all) == len(all.selectItems("Pod")) {
		kinds += ",services,poddisruptionbudgets"
	} else {
		selector = k.buildSelector("")
	}
	steps := [][]string{{"jobs,statefulsets," + kinds, selector}}
	for _, p := range own.selectItems("Pod") {
		if p.isLost(time.Now()) { // its machine would never confirm the end
			steps = append(steps, []string{"pod", p.Metadata.Name, "--force", "--ignore-not-found"})
		}
	}
	// Another launch's claims may hold a model that nobody has fetched.
	for _, step := range append(steps, []string{"pods", selector}, []string{"persistentvolumeclaims", k.buildSelector("")}) {
		if err := k.runKubectl(ctx, nil, nil, append([]string{"delete", podEndTimeoutFlag}, step...)...); err != nil {
			return err
		}
	}
	return nil
}

// Update implements launch.Backend. The claims outlast the pods.
func (k *backend) Update(ctx context.Context, p launch.Project) error {
	size, err := k.SaveProject(p)
	if err != nil {
		return err
	}
	k.IsUploaded = size > launch.MaxProjectBytes
	if err := launch.RecordUpdate(k.Launch, p); err != nil {
		return err
	}
	if _, err := k.writeManifests(); err != nil {
		return err
	}
	return k.runKubectl(ctx, nil, nil, "delete", "jobs,statefulsets", k.buildSelector(""), "--cascade=foreground", podEndTimeoutFlag)
}
