package kubernetes

import "slices"

// A classic sidecar is an ordinary container that never exits. Its pod stays Running after weir has ended, so
// the Job neither completes nor replaces the pod. Only the state of weir's container tells what has happened.

// indexLabel numbers the pods of an indexed Job.
const indexLabel = "batch.kubernetes.io/job-completion-index"

// findExitBesideSidecar returns how weir has ended in a pod that a classic sidecar keeps running, or nil.
func (i *item) findExitBesideSidecar() *stateReason {
	isRunning := func(c containerStatus) bool { return c.State.Running != nil }
	if i.Status.Phase != "Running" || !i.Metadata.Deadline.IsZero() || !slices.ContainsFunc(i.Status.Containers, isRunning) {
		return nil
	}
	return i.findState(mainContainer).Terminated
}

// isJobComplete reports whether all processes of a Job have succeeded.
func isJobComplete(job item, o observation) bool {
	succeeded := map[string]bool{}
	for _, p := range o.selectPodsOf(job.Metadata.Name) {
		if exit := p.findExitBesideSidecar(); exit != nil && exit.ExitCode == 0 {
			succeeded[p.Metadata.Labels[indexLabel]] = true
		}
	}
	return job.findCondition("Complete", "True") != nil || len(succeeded) >= max(1, job.Spec.Completions)
}

// findStuckPod describes the first of a Job's pods that has failed and will not be replaced, or returns "".
func findStuckPod(pods observation) string {
	for _, p := range pods {
		if exit := p.findExitBesideSidecar(); exit != nil && exit.ExitCode != 0 {
			return describeExit(p.Metadata.Name, exit) + "\na sidecar keeps Kubernetes from replacing the pod: weir launch start does"
		}
	}
	return ""
}
