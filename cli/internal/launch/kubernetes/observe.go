package kubernetes

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"weir/cli/console"
	"weir/cli/internal/launch"
	"weir/internal/supervise"
)

// item is what a launch reads of a StatefulSet, a Job, a pod, a claim or an event.
type item struct {
	Kind     string `json:"kind"`
	Metadata struct {
		Name      string            `json:"name"`
		Labels    map[string]string `json:"labels"`
		Created   time.Time         `json:"creationTimestamp"`
		Namespace string            `json:"namespace"`
		UID       string            `json:"uid"`
		Deadline  time.Time         `json:"deletionTimestamp"` // when a deleted pod should have ended
	} `json:"metadata"`
	Message string `json:"message"` // of an event
	Spec    struct {
		Machine     string `json:"nodeName"`
		Replicas    int    `json:"replicas"`
		Completions int    `json:"completions"`
	} `json:"spec"`
	Status struct {
		Phase      string            `json:"phase"`
		Conditions []condition       `json:"conditions"`
		Inits      []containerStatus `json:"initContainerStatuses"`
		Containers []containerStatus `json:"containerStatuses"`
	} `json:"status"`
}

type condition struct {
	Type    string `json:"type"`
	Status  string `json:"status"`
	Message string `json:"message"`
}

type containerStatus struct {
	Name      string         `json:"name"`
	State     containerState `json:"state"`
	LastState containerState `json:"lastState"`
}

type containerState struct {
	Running    *struct{}    `json:"running"`
	Waiting    *stateReason `json:"waiting"`
	Terminated *stateReason `json:"terminated"`
}

type stateReason struct {
	Reason   string `json:"reason"`
	Message  string `json:"message"` // of a terminated container: the end of its log
	ExitCode int    `json:"exitCode"`
}

func (i *item) findCondition(kind, status string) *condition {
	for _, c := range i.Status.Conditions {
		if c.Type == kind && c.Status == status {
			return &c
		}
	}
	return nil
}

// listOwnContainers omits the sidecars that a cluster may inject before and after weir's containers.
func (i *item) listOwnContainers() []containerStatus {
	return slices.DeleteFunc(slices.Concat(i.Status.Inits, i.Status.Containers), func(c containerStatus) bool {
		return !slices.Contains([]string{unpackContainer, downloadContainer, mainContainer}, c.Name)
	})
}

// findState returns the state of one of weir's containers, which is empty before the pod has a machine.
func (i *item) findState(container string) containerState {
	for _, c := range i.listOwnContainers() {
		if c.Name == container {
			return c.State
		}
	}
	return containerState{}
}

func (i *item) isRunning() bool { return i.findState(mainContainer).Running != nil }

func (i *item) findJobFailure() *condition {
	return cmp.Or(i.findCondition("Failed", "True"), i.findCondition("FailureTarget", "True"))
}

// isLost reports whether a pod's machine has stopped reporting. Kubernetes then marks the pod as not
// ready, but leaves the state of its containers, and never completes its deletion.
func (i *item) isLost(now time.Time) bool {
	isOverdue := !i.Metadata.Deadline.IsZero() && now.Sub(i.Metadata.Deadline) > launch.SchedulingTimeout
	return isOverdue || i.isRunning() && i.findCondition("Ready", "False") != nil && i.findCondition("ContainersReady", "True") != nil
}

func (i *item) isReachable() bool { return i.isRunning() && !i.isLost(time.Now()) }

func (i *item) describeLoss() string {
	return fmt.Sprintf("%s is on the machine %s, which does not answer; if that is switched off, this moves its pods: "+
		"kubectl taint node %[2]s node.kubernetes.io/out-of-service=nodeshutdown:NoExecute", i.Metadata.Name, i.Spec.Machine)
}

func (i *item) isUnschedulable(now time.Time) bool {
	return i.findCondition("PodScheduled", "False") != nil && now.Sub(i.Metadata.Created) > launch.SchedulingTimeout
}

// findFailedExit returns how a container of a pod has last failed, or nil.
func (i *item) findFailedExit() *stateReason {
	for _, c := range i.listOwnContainers() {
		if exit := cmp.Or(c.State.Terminated, c.LastState.Terminated); exit != nil && exit.ExitCode != 0 {
			return exit
		}
	}
	return nil
}

// imagePullTimeout is how long a new pod may fail to get its image.
const imagePullTimeout = time.Minute

// findImageFailure returns why a pod will not get its image, or "".
func (i *item) findImageFailure(now time.Time) string {
	for _, c := range slices.Concat(i.Status.Inits, i.Status.Containers) {
		w := c.State.Waiting
		if w != nil && (w.Reason == "InvalidImageName" || w.Reason == "ErrImageNeverPull" ||
			w.Reason == "ImagePullBackOff" && now.Sub(i.Metadata.Created) > imagePullTimeout) {
			return fmt.Sprintf("%s cannot get its image: %s: push the image, and name it with --image", i.Metadata.Name, w.Message)
		}
	}
	return ""
}

// describeExit returns a sentence about a failed container.
func describeExit(name string, exit *stateReason) string {
	switch {
	case exit.Reason == "OOMKilled":
		return name + " has run out of memory: raise --memory"
	case exit.ExitCode == statusNotStarted:
		return fmt.Sprintf("%s cannot start; the image must have %s: %s", name, podBinary, exit.Message)
	}
	return fmt.Sprintf("%s has failed with exit status %d:\n    %s", name, exit.ExitCode, launch.TakeLastLines(exit.Message))
}

// observation has the objects of one launch, oldest first.
type observation []item

func (o observation) selectItems(kind string, roles ...string) (found observation) {
	for _, i := range o {
		if i.Kind == kind && (len(roles) == 0 || slices.Contains(roles, i.Metadata.Labels[roleLabel])) {
			found = append(found, i)
		}
	}
	return found
}

// selectPodsOf returns the pods of a Job.
func (o observation) selectPodsOf(job string) observation {
	return slices.DeleteFunc(o.selectItems("Pod"), func(i item) bool { return i.Metadata.Labels["job-name"] != job })
}

var errNotApplied = errors.New("the cluster has no")

// selectOwn returns the objects of a launch among those with its name, or why the launch is not there.
func (o observation) selectOwn(l *launch.Launch) (observation, error) {
	owners := slices.Concat(o.selectItems("StatefulSet"), o.selectItems("Job", "shard"))
	if len(owners) == 0 {
		return nil, errNotApplied
	}
	if owners[0].Metadata.Labels[idLabel] != l.ID {
		return nil, console.Usagef("the cluster has another launch called %s: give this one its own --name", l.Name)
	}
	return slices.DeleteFunc(slices.Clone(o), func(i item) bool { return i.Metadata.Labels[idLabel] != l.ID }), nil
}

// findFailure returns why the launch cannot finish, or "".
func (o observation) findFailure(nodes int, now time.Time) string {
	for _, job := range o.selectItems("Job") {
		failed := job.findJobFailure()
		if failed == nil {
			continue
		}
		for _, p := range slices.Backward(o.selectPodsOf(job.Metadata.Name)) {
			if exit := p.findFailedExit(); exit != nil && exit.ExitCode != supervise.ExitTerminated {
				return describeExit(job.Metadata.Name, exit)
			}
		}
		return job.Metadata.Name + " has failed: " + failed.Message
	}
	if why := findStuckPod(o.selectItems("Pod", "worker", "shard")); why != "" {
		return why
	}
	broken := 0
	for _, p := range o.selectItems("Pod", "node", "worker", "shard") {
		if why := p.findImageFailure(now); why != "" {
			return why
		}
		exit := p.findFailedExit()
		isPermanent := exit != nil && (exit.ExitCode == supervise.ExitPermanent || exit.ExitCode == statusNotStarted)
		if p.Metadata.Labels[roleLabel] == "node" && isPermanent && p.findCondition("Ready", "True") == nil {
			if broken++; nodes-broken <= nodes/2 {
				return describeExit(p.Metadata.Name, exit)
			}
		}
	}
	return ""
}

// isComplete reports whether there are that many Jobs, and all are complete.
func (o observation) isComplete(jobs int) bool {
	all := o.selectItems("Job")
	return len(all) >= jobs && !slices.ContainsFunc(all, func(j item) bool { return !isJobComplete(j, o) })
}

// explainDelays returns what the pods of a launch are waiting for.
func (o observation) explainDelays(now time.Time) (notes []string) {
	for _, p := range o.selectItems("Pod") {
		switch exit := p.findFailedExit(); {
		case p.isLost(now):
			notes = append(notes, p.describeLoss())
		case p.isUnschedulable(now):
			notes = append(notes, p.Metadata.Name+" waits for a machine: "+p.findCondition("PodScheduled", "False").Message)
		case exit != nil && exit.ExitCode != supervise.ExitTerminated && !p.isRunning():
			notes = append(notes, describeExit(p.Metadata.Name, exit))
		case p.Status.Phase == "Pending" && now.Sub(p.Metadata.Created) > launch.SchedulingTimeout:
			why := "see kubectl describe pod " + p.Metadata.Name
			for _, c := range slices.Concat(p.Status.Inits, p.Status.Containers) {
				if c.State.Waiting != nil {
					why = cmp.Or(c.State.Waiting.Message, why)
				}
			}
			notes = append(notes, p.Metadata.Name+" has not started yet: "+why)
		}
	}
	return notes
}

// selectOwnersWithoutPods returns the Jobs and StatefulSets that lack a pod.
func (o observation) selectOwnersWithoutPods() (owners observation) {
	for _, job := range o.selectItems("Job") {
		hasPod := slices.ContainsFunc(o.selectPodsOf(job.Metadata.Name), func(p item) bool { return p.Status.Phase != "Failed" })
		if !hasPod && len(job.Status.Conditions) == 0 {
			owners = append(owners, job)
		}
	}
	for _, set := range o.selectItems("StatefulSet") {
		if len(o.selectItems("Pod", set.Metadata.Labels[roleLabel])) < set.Spec.Replicas {
			owners = append(owners, set)
		}
	}
	return owners
}

// selectReachable returns the pods in which a command can run.
func (o observation) selectReachable() observation {
	return slices.DeleteFunc(slices.Clone(o), func(p item) bool { return !p.isReachable() })
}

// hasActiveWorker reports whether a worker runs, or is about to. Even after the end of the run, it may
// still save results.
func (o observation) hasActiveWorker(now time.Time, arePodsRefused bool) bool {
	isActive := func(p item) bool {
		isStarting := p.Status.Phase == "Pending" && !p.isUnschedulable(now) && now.Sub(p.Metadata.Created) < launch.ChangeTimeout
		return (p.isRunning() || isStarting) && !p.isLost(now)
	}
	return slices.ContainsFunc(o.selectItems("Pod", "worker"), isActive) ||
		!arePodsRefused && len(o.selectOwnersWithoutPods().selectItems("Job")) > 0
}
