package kubernetes

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"weir/cli/console"
	"weir/cli/internal/launch"
	"weir/config"
	"weir/coordinator/web"
	"weir/internal/json"
)

// Launcher launches on Kubernetes.
var Launcher = launch.Launcher{
	WriteFiles: func(l *launch.Launch, p launch.Project) error { return deployment{l}.writeFiles(p) },
	FormatSubmit: func(l *launch.Launch) string {
		if l.IsUploaded {
			return l.FormatCommand("start")
		}
		return "kubectl apply -f " + l.QuotePath(manifestsFile)
	},
	NewBackend: func(l *launch.Launch, term console.Terminal, run launch.Runner) launch.Backend {
		return &backend{deployment: deployment{l}, run: run, term: term, copiedLogBytes: map[string]int{}, reachByPod: map[string]string{}}
	},
}

// backend is the Backend that calls kubectl.
type backend struct {
	deployment
	run            launch.Runner
	term           console.Terminal
	copiedLogBytes map[string]int    // by the pod's UID
	reachByPod     map[string]string // why a worker reaches no node; empty once it has reached one
}

const (
	requestTimeoutFlag = "--request-timeout=30s"
	podEndTimeoutFlag  = "--timeout=3m" // three times a pod's grace period
)

// runInPod runs weir in a pod.
func (k *backend) runInPod(ctx context.Context, pod string, in io.Reader, out io.Writer, args ...string) error {
	command := []string{"exec", pod, "--container=" + mainContainer, fmt.Sprintf("--stdin=%t", in != nil), "--", podBinary}
	return k.runKubectl(ctx, in, out, append(command, args...)...)
}

func (k *backend) applyObjects(ctx context.Context, objects []object) error {
	text, err := encodeObjects(objects)
	if err != nil {
		return err
	}
	return k.runKubectl(ctx, bytes.NewReader(text), nil, "apply", "--filename=-")
}

// buildSelector selects the launch's objects, or those of one role.
func (k *backend) buildSelector(role string) string {
	selector := fmt.Sprintf("--selector=%s=%s,%s=%s", runLabel, k.Name, idLabel, k.ID)
	if role != "" {
		selector += "," + roleLabel + "=" + role
	}
	return selector
}

func (k *backend) listItems(ctx context.Context, kinds string, filters ...string) (observation, error) {
	var out bytes.Buffer
	if err := k.runKubectl(ctx, nil, &out, append([]string{"get", kinds, "--output=json", requestTimeoutFlag}, filters...)...); err != nil {
		return nil, launch.UnreachableError{Cause: err}
	}
	var list struct {
		Items observation `json:"items"`
	}
	err := json.Unmarshal(out.Bytes(), &list)
	slices.SortStableFunc(list.Items, func(a, b item) int { return a.Metadata.Created.Compare(b.Metadata.Created) })
	return list.Items, err
}

// observeLaunch returns the launch's objects, or an error if the cluster does not run it.
func (k *backend) observeLaunch(ctx context.Context) (observation, error) {
	if err := k.locateLaunch(ctx); err != nil {
		return nil, err
	}
	all, err := k.listItems(ctx, "statefulsets,jobs,pods", "--selector="+runLabel+"="+k.Name)
	if err != nil {
		return nil, err
	}
	own, err := all.selectOwn(k.Launch)
	if errors.Is(err, errNotApplied) {
		err = fmt.Errorf("%w %w", err, console.Usagef("%s in %v: start it with %s", k.Name, k.readPlace(ctx), k.FormatCommand("start")))
	}
	return own, err
}

// requireKind refuses a command that only other kinds of launches have.
func (k *backend) requireKind(command string, kinds ...launch.Kind) error {
	if !slices.Contains(kinds, k.Kind) {
		return console.Usagef("%s is a %s, for which there is no weir launch %s",
			k.Name, strings.TrimPrefix(string(k.Kind), "kubernetes "), command)
	}
	return nil
}

// Observe implements launch.Backend.
func (k *backend) Observe(ctx context.Context) (s launch.State, err error) {
	if err := k.requireKind("wait, fetch or status", launch.KubernetesRun, launch.KubernetesSweep); err != nil {
		return s, err
	}
	o, err := k.observeLaunch(ctx)
	if err != nil {
		return s, err
	}
	s.Status = k.readStatus(ctx, o)
	s.Notes = slices.Concat(o.explainDelays(time.Now()), k.uploadProject(ctx, o), k.checkReach(ctx, o, s.Status))
	refusal := k.explainRefusal(ctx, o)
	if refusal != "" {
		s.Notes = append(s.Notes, refusal)
	}
	hasEnded := s.Status != nil && s.Status.Stopped != "" && !o.hasActiveWorker(time.Now(), refusal != "")
	switch s.Why = o.findFailure(k.Nodes, time.Now()); {
	case s.Why != "":
		s.Stage = launch.Failed
	case hasEnded || o.isComplete(max(len(k.Plan.Workers), 1)):
		s.Stage = launch.Finished
	case len(o.selectItems("Job")) == 0 && s.Status != nil:
		s.Stage, s.Why = launch.Failed, k.Name+" is paused: continue with "+k.FormatCommand("start")
	}
	return s, nil
}

// readStatus asks from a node's pod, since the nodes' names resolve only inside the cluster.
func (k *backend) readStatus(ctx context.Context, o observation) *web.Status {
	nodes := k.listNodePods()
	for i := range nodes {
		nodes[i].HTTP = config.DefaultHTTPPort
	}
	for _, p := range o.selectItems("Pod", "node").selectReachable() {
		status := launch.QueryStatus(ctx, nodes, podOperatorKeys, func(ctx context.Context, out io.Writer, args ...string) error {
			return k.runInPod(ctx, p.Metadata.Name, nil, out, args...)
		})
		if status != nil {
			return status
		}
	}
	return nil
}

// checkReach says which workers have not joined because they cannot connect to a node.
func (k *backend) checkReach(ctx context.Context, o observation, status *web.Status) (notes []string) {
	ctx, cancel := context.WithTimeout(ctx, launch.StatusTimeout)
	defer cancel()
	for _, p := range o.selectItems("Pod", "worker").selectReachable() {
		name := p.Metadata.Name
		if why, isKnown := k.reachByPod[name]; isKnown && why == "" || launch.HasJoined(status, p.Metadata.Labels["job-name"]) ||
			time.Since(p.Metadata.Created) < 2*launch.SchedulingTimeout { // a new name takes up to 30 s to resolve
			continue
		}
		if err := k.runInPod(ctx, name, nil, nil, "launch", "step", "reach", podCluster); ctx.Err() == nil {
			k.reachByPod[name] = launch.FindUnreachable(err)
		}
		if why := k.reachByPod[name]; why != "" {
			notes = append(notes, name+" "+why+": check the nodes' pods, and the namespace's network policies")
		}
	}
	return notes
}

// explainRefusal returns why Kubernetes does not create a pod, as for a quota, or "".
func (k *backend) explainRefusal(ctx context.Context, o observation) string {
	for _, owner := range o.selectOwnersWithoutPods() {
		if time.Since(owner.Metadata.Created) < launch.SchedulingTimeout { // a quota counts ended pods for a moment
			continue
		}
		events, _ := k.listItems(ctx, "events", "--field-selector=reason=FailedCreate,involvedObject.uid="+owner.Metadata.UID)
		if len(events) > 0 {
			return fmt.Sprintf("%s gets no pod: %s; --pod-patch sets limits and other fields", owner.Metadata.Name, events[0].Message)
		}
	}
	return ""
}

// ControlRun implements launch.Backend.
func (k *backend) ControlRun(ctx context.Context, command ...string) error {
	if err := k.requireKind(command[0], launch.KubernetesRun); err != nil {
		return err
	}
	o, err := k.observeLaunch(ctx)
	if err != nil {
		return err
	}
	err = errors.New(cmp.Or(o.findFailure(k.Nodes, time.Now()), strings.Join(o.explainDelays(time.Now()), "\n"), "no node runs yet"))
	args := launch.BuildControlArgs(podConfig, podCluster, podOperatorKeys, command...)
	for _, p := range o.selectItems("Pod", "node").selectReachable() {
		if err = k.runInPod(ctx, p.Metadata.Name, nil, k.term.Out, args...); err == nil {
			break
		}
	}
	return err
}
