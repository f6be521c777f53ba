package kubernetes

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"weir/internal/json"
)

// A wait fails for what cannot heal, and for nothing else.
func TestFindFailure(t *testing.T) {
	pod := func(role, status string) string {
		return fmt.Sprintf(`{"kind": "Pod", "metadata": {"name": "p", "creationTimestamp": "2026-01-01T00:00:00Z",
			"labels": {"weir/role": %q, "job-name": "j"}}, "status": {"containerStatuses":
			[{"name": "proxy", "state": {"running": {}}}, {"name": "weir", %s]}}`, role, status[1:])
	}
	exit := func(state string, status int) string {
		return fmt.Sprintf(`{%q: {"terminated": {"exitCode": %d, "message": "the log"}}}`, state, status)
	}
	failedJob := `{"kind": "Job", "metadata": {"name": "j"}, "status": {"conditions": [{"type": "Failed", "status": "True"}]}}`
	wrongNode, noImage := pod("node", exit("lastState", 2)), pod("worker", `{"state": {"waiting": {"reason": "ImagePullBackOff"}}}`)
	besideSidecar := strings.Replace(pod("worker", exit("state", 2)), `"status": {`, `"status": {"phase": "Running", `, 1)
	for name, c := range map[string]struct {
		items []string
		age   time.Duration
		want  string
	}{
		"failed job":       {[]string{failedJob, pod("worker", exit("state", 2)), pod("worker", exit("state", 143))}, 0, "status 2:"},
		"crashed worker":   {[]string{pod("worker", exit("state", 1))}, 0, ""},
		"beside a sidecar": {[]string{besideSidecar}, 0, "status 2:"},
		"not replaced":     {[]string{strings.Replace(besideSidecar, `"exitCode": 2`, `"exitCode": 1`, 1)}, 0, "launch start"},
		"one wrong node":   {[]string{wrongNode}, 0, ""},
		"two wrong nodes":  {[]string{wrongNode, wrongNode}, 0, "the log"},
		"slow registry":    {[]string{noImage}, time.Second, ""},
		"missing image":    {[]string{noImage}, time.Hour, "--image"},
	} {
		var o observation
		if err := json.Unmarshal([]byte("["+strings.Join(c.items, ",")+"]"), &o); err != nil {
			t.Fatal(err)
		}
		got := o.findFailure(3, time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).Add(c.age))
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: %q", name, got)
		}
	}
}

// A node without a majority is not ready either, but its machine still reports.
func TestOnlyASilentMachineIsLost(t *testing.T) {
	for containersReady, isLost := range map[string]bool{"True": true, "False": false} {
		p := item{Kind: "Pod"}
		p.Spec.Machine, p.Status.Containers = "m", []containerStatus{{Name: mainContainer, State: containerState{Running: &struct{}{}}}}
		p.Status.Conditions = []condition{{Type: "Ready", Status: "False"}, {Type: "ContainersReady", Status: containersReady}}
		if notes := (observation{p}).explainDelays(time.Now()); strings.Contains(fmt.Sprint(notes), "kubectl taint node m ") != isLost {
			t.Errorf("ContainersReady=%s: %q", containersReady, notes)
		}
	}
}

func TestAWorkerThatIsBeingReplacedIsAwaited(t *testing.T) {
	now, job, p := time.Now(), item{Kind: "Job"}, item{Kind: "Pod"}
	p.Metadata.Labels, p.Metadata.Created, p.Status.Phase = map[string]string{roleLabel: "worker"}, now, "Pending"
	if !(observation{job}).hasActiveWorker(now, false) || !(observation{job, p}).hasActiveWorker(now, false) {
		t.Error("the results would be fetched before the new pod has saved its own")
	}
	if (observation{job}).hasActiveWorker(now, true) || (observation{job, p}).hasActiveWorker(now.Add(time.Hour), false) {
		t.Error("a pod that never starts is awaited for ever")
	}
}

func TestASweepEndsAlthoughSidecarsKeepItsPodsRunning(t *testing.T) {
	running, succeeded := containerState{Running: &struct{}{}}, containerState{Terminated: &stateReason{}}
	newShard := func(index string, state containerState) item {
		p := item{Kind: "Pod"}
		p.Metadata.Labels, p.Status.Phase = map[string]string{indexLabel: index}, "Running"
		p.Status.Containers = []containerStatus{{Name: "proxy", State: running}, {Name: mainContainer, State: state}}
		return p
	}
	job := item{Kind: "Job"}
	job.Spec.Completions = 2
	if (observation{job, newShard("0", succeeded), newShard("0", succeeded), newShard("1", running)}).isComplete(1) {
		t.Error("the sweep has ended while a shard runs")
	}
	if !(observation{job, newShard("0", succeeded), newShard("1", succeeded)}).isComplete(1) {
		t.Error("the sweep never ends")
	}
}
