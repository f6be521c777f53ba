package launch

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
	"weir/config"
	"weir/internal/json"
)

// kubernetes is the Backend that calls kubectl.
type kubernetes struct {
	*Launch
	term console.Terminal
}

// podStartTimeoutFlag bounds the wait for a pod, which may have to pull a large image.
const podStartTimeoutFlag = "--timeout=15m"

func (k *kubernetes) runKubectl(ctx context.Context, in io.Reader, out io.Writer, args ...string) error {
	if k.Namespace != "" {
		args = append([]string{"--namespace=" + k.Namespace}, args...)
	}
	return runProgram(ctx, in, out, "kubectl", args...)
}

// runInPod runs weir in a pod.
func (k *kubernetes) runInPod(ctx context.Context, pod string, in io.Reader, out io.Writer, args ...string) error {
	command := []string{"exec", pod, "--container=" + mainContainer, fmt.Sprintf("--stdin=%t", in != nil), "--", podBinary}
	return k.runKubectl(ctx, in, out, append(command, args...)...)
}

func (k *kubernetes) applyObjects(ctx context.Context, objects []object) error {
	text, err := encodeObjects(objects)
	if err != nil {
		return err
	}
	return k.runKubectl(ctx, bytes.NewReader(text), nil, "apply", "--filename=-")
}

// buildSelector selects the launch's objects, or those of one role.
func (k *kubernetes) buildSelector(role string) string {
	selector := fmt.Sprintf("--selector=%s=%s,%s=%s", runLabel, k.Name, idLabel, k.ID)
	if role != "" {
		selector += "," + roleLabel + "=" + role
	}
	return selector
}

func (k *kubernetes) listItems(ctx context.Context, kinds, selector string) (observation, error) {
	var out bytes.Buffer
	if err := k.runKubectl(ctx, nil, &out, "get", kinds, selector, "--output=json", "--request-timeout=30s"); err != nil {
		return nil, unreachableError{err}
	}
	var list struct {
		Items observation `json:"items"`
	}
	err := json.Unmarshal(out.Bytes(), &list)
	slices.SortStableFunc(list.Items, func(a, b item) int { return a.Metadata.Created.Compare(b.Metadata.Created) })
	return list.Items, err
}

// observeLaunch returns the launch's objects, or an error if the cluster does not run it.
func (k *kubernetes) observeLaunch(ctx context.Context) (observation, error) {
	all, err := k.listItems(ctx, "statefulsets,jobs,pods", "--selector="+runLabel+"="+k.Name)
	if err != nil {
		return nil, err
	}
	return all.selectOwn(k.Launch)
}

// requireKind refuses a command that only other kinds of launches have.
func (k *kubernetes) requireKind(command string, kinds ...Kind) error {
	if !slices.Contains(kinds, k.Kind) {
		return console.Usagef("%s is a %s, for which there is no weir launch %s",
			k.Name, strings.TrimPrefix(string(k.Kind), "kubernetes "), command)
	}
	return nil
}

// Wait implements Backend.
func (k *kubernetes) Wait(ctx context.Context) error {
	if err := k.requireKind("wait", KubernetesRun, KubernetesSweep); err != nil {
		return err
	}
	said := ""
	return pollUntil(ctx, func() (bool, error) {
		o, err := k.observeLaunch(ctx)
		if err != nil {
			return false, err
		}
		if why := o.findFailure(k.Nodes, time.Now()); why != "" {
			return true, &Failure{why}
		}
		if why := o.explainDelay(time.Now()); why != said && why != "" {
			said = why
			fmt.Fprintf(k.term.Err, "weir: %s\n", why)
		}
		current, err := Open(k.Dir) // weir launch scale may have changed it
		if err != nil {
			return false, err
		}
		*k.Launch = *current
		return o.isComplete(max(len(k.Plan.Workers), 1)), nil
	})
}

// RunOperatorCommand implements Backend. The nodes' names resolve only inside the cluster.
func (k *kubernetes) RunOperatorCommand(ctx context.Context, command OperatorCommand) error {
	if err := k.requireKind("status or stop", KubernetesRun); err != nil {
		return err
	}
	o, err := k.observeLaunch(ctx)
	if err != nil {
		return err
	}
	var addresses []string
	for _, n := range k.listNodePods() {
		addresses = append(addresses, fmt.Sprintf("%s:%d", n.Host, config.DefaultHTTPPort))
	}
	for _, p := range o.selectItems("Pod", "node") {
		if p.isRunning() {
			args := command.buildArgs(podConfig, podCluster, podOperatorKeys, addresses)
			return k.runInPod(ctx, p.Metadata.Name, nil, k.term.Out, args...)
		}
	}
	return errors.New(cmp.Or(o.findFailure(k.Nodes, time.Now()), o.explainDelay(time.Now()), "no node runs yet"))
}

// Scale implements Backend. All workers stop, because nearly all gain or lose clients. The nodes then
// restart one by one: a worker that came before its key would be refused for good.
func (k *kubernetes) Scale(ctx context.Context, workers int) error {
	if err := k.requireKind("scale", KubernetesRun); err != nil {
		return err
	}
	resized, moves, err := k.planResize(workers)
	if err != nil {
		return err
	}
	o, err := k.observeLaunch(ctx)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(o.selectItems("Job"), func(j item) bool { return j.findCondition("Complete", "True") != nil }) {
		return console.Usagef("%s has finished: fetch it with weir launch wait %s", k.Name, k.Dir)
	}
	fmt.Fprintln(k.term.Err, "weir: the workers finish their rounds, and start again; if this is interrupted, repeat the command")
	if err := k.runKubectl(ctx, nil, nil, "delete", "jobs", k.buildSelector("worker"), "--cascade=foreground"); err != nil {
		return err
	}
	if len(moves) > 0 {
		if err := k.moveClients(ctx, moves); err != nil {
			return err
		}
		if err := resized.saveLaunch(); err != nil {
			return err
		}
	}
	m, err := resized.writeManifests()
	if err != nil {
		return err
	}
	withoutJobs := slices.DeleteFunc(slices.Clone(m.objects), func(o object) bool { return o["kind"] == "Job" })
	if err := k.applyObjects(ctx, withoutJobs); err != nil {
		return err
	}
	if err := k.runKubectl(ctx, nil, nil, "rollout", "status", "statefulset/"+k.nameNodeSet(), podStartTimeoutFlag); err != nil {
		return err
	}
	return k.applyObjects(ctx, m.objects)
}

// moveClients copies the files of clients between the claims of stopped workers.
func (k *kubernetes) moveClients(ctx context.Context, moves []Move) error {
	var workers []string
	for _, m := range moves {
		workers = append(workers, m.From, m.To)
	}
	return k.withWorkerClaims(ctx, slices.Compact(slices.Sorted(slices.Values(workers))), func() error {
		for _, m := range moves {
			err := pipeData(func(w io.Writer) error {
				return k.runInPod(ctx, nameReader(m.From), nil, w, "launch", "step", "hand-over", podState, m.Clients.String())
			}, func(r io.Reader) error {
				return k.runInPod(ctx, nameReader(m.To), r, nil, "launch", "step", "receive", podState)
			})
			if err != nil {
				return fmt.Errorf("moving clients from %s to %s: %w", m.From, m.To, err)
			}
		}
		return nil
	})
}

// HasState implements Backend.
func (k *kubernetes) HasState(ctx context.Context) (bool, error) {
	claims, err := k.listItems(ctx, "persistentvolumeclaims", k.buildSelector(""))
	return len(claims) > 0, err
}

// Delete implements Backend.
func (k *kubernetes) Delete(ctx context.Context) error {
	// If the cluster has no other launch of this name, the remains of refused ones go too.
	selector := "--selector=" + runLabel + "=" + k.Name
	owners, err := k.listItems(ctx, "statefulsets,jobs", selector)
	if err != nil {
		return err
	}
	kinds := "configmaps,secrets"
	if _, err := owners.selectOwn(k.Launch); err == nil || len(owners) == 0 {
		kinds += ",services,poddisruptionbudgets"
	} else {
		selector = k.buildSelector("")
	}
	if err := k.runKubectl(ctx, nil, nil, "delete", "jobs,statefulsets,pods,"+kinds, selector, "--cascade=foreground"); err != nil {
		return err
	}
	// Another launch's claims may hold a model that nobody has fetched.
	return k.runKubectl(ctx, nil, nil, "delete", "persistentvolumeclaims", k.buildSelector(""))
}
