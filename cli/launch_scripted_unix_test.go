//go:build unix

package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"go.yaml.in/yaml/v4"

	"weir/cli/internal/launch"
	"weir/config"
	"weir/internal/build"
	"weir/internal/json"
	"weir/internal/words"
)

// scriptedSSH runs commands in a folder for each machine, after a greeting. Its nodes and workers only sleep.
type scriptedSSH struct {
	root, launchDir string
	lostMachine     string
}

const sleepingWeir = `#!/bin/sh
case "$1 $3" in
"launch build") echo %s ;;
"launch reach") ;;
launch*) exec %s "$@" ;;
status*) echo '{"workers": [{"id": "worker-0"}, {"id": "worker-1"}, {"id": "worker-2"}]}' ;;
*) trap 'kill $!; exit 0' TERM; sleep 600 & wait ;;
esac
`

func newScriptedSSH(t *testing.T, l *launch.Launch) scriptedCluster {
	weir, err := exec.LookPath("weir")
	if _, psErr := exec.LookPath("ps"); err != nil || psErr != nil {
		t.Skip(err, psErr)
	}
	c := &scriptedSSH{root: t.TempDir(), launchDir: "weir-launches/" + l.Name + "-" + l.ID}
	text := fmt.Sprintf(sleepingWeir, words.ShellQuote(build.Version()), words.ShellQuote(weir))
	// A file that this process writes could still be open in a child when it is executed.
	err = launch.RunProgram(t.Context(), nil, strings.NewReader(text), nil, "sh", "-c", `cat >"$0"; chmod +x "$0"`, c.root+"/weir")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.endRun)
	return c
}

func (c *scriptedSSH) run(ctx context.Context, _ []string, in io.Reader, out io.Writer, _ string, args ...string) error {
	machine, line := args[len(args)-2], args[len(args)-1]
	if machine == c.lostMachine {
		return errors.New("ssh: no route to host")
	}
	env := append(os.Environ(), "PATH="+c.root+":"+os.Getenv("PATH"))
	return launch.RunProgram(ctx, env, in, out, "sh", "-c", `mkdir -p "$0" && cd "$0" && echo Welcome; `+line,
		filepath.Join(c.root, machine))
}

// listRunning returns the processes that have no exit status, by their numbers.
func (c *scriptedSSH) listRunning(pattern string) (pids []int) {
	for _, name := range globFiles(c.root, "*/"+c.launchDir+"/"+pattern+".pid") {
		dir, id := filepath.Split(filepath.Join(c.root, strings.TrimSuffix(name, ".pid")))
		text, _ := os.ReadFile(dir + id + ".pid")
		if pid, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil && len(globFiles(dir, "state/"+id+".exit")) == 0 {
			pids = append(pids, pid)
		}
	}
	return pids
}

func (c *scriptedSSH) countWorkers() int { return len(c.listRunning("worker-*")) }
func (c *scriptedSSH) isEmpty() bool     { return len(globFiles(c.root, "*/"+c.launchDir)) == 0 }
func (c *scriptedSSH) loseMachine()      { c.lostMachine = "b" }

func (c *scriptedSSH) locateState(id string) string {
	return filepath.Join(c.root, string('a'+id[len(id)-1]-'0'), c.launchDir, "state", id)
}

func (c *scriptedSSH) endRun() {
	for _, pid := range c.listRunning("*") {
		syscall.Kill(pid, syscall.SIGTERM) //nolint:errcheck // it may just have exited
	}
	for range 500 { // in real time, also for a test in virtual time
		if len(c.listRunning("*")) == 0 || exec.Command("sleep", ".02").Run() != nil {
			return
		}
	}
}

// scriptedSlurm is the second cluster of its site, and greets. Its jobs never leave the queue by themselves.
type scriptedSlurm struct {
	*launch.Launch
	t      *testing.T
	jobs   map[string]scriptedJob
	lastID int
}

type scriptedJob struct {
	tasks  int
	isHeld bool
}

func newScriptedSlurm(t *testing.T, l *launch.Launch) scriptedCluster {
	return &scriptedSlurm{Launch: l, t: t, jobs: map[string]scriptedJob{}}
}

func (c *scriptedSlurm) run(_ context.Context, _ []string, _ io.Reader, out io.Writer, name string, args ...string) error {
	last := args[len(args)-1]
	switch job, isKnown := c.jobs[last]; {
	case name == "sbatch" && slices.Contains(args, "--test-only"):
	case name == "sbatch":
		script, err := os.ReadFile(last)
		job.tasks, _ = strconv.Atoi(string(regexp.MustCompile(`--ntasks=(\d+)`).FindSubmatch(script)[1]))
		c.lastID, job.isHeld = c.lastID+1, slices.Contains(args, "--hold")
		c.jobs[fmt.Sprint(c.lastID)] = job
		fmt.Fprintf(out, "\nWelcome to cluster 2\n%d;second\n", c.lastID)
		return err
	case name == "squeue":
		for id, job := range c.jobs {
			if args[0] == "--clusters=second" {
				reason := map[bool]string{true: "JobHeldUser", false: "Priority"}[job.isHeld]
				fmt.Fprintf(out, "%s PENDING %s\tjob\t%s\n", id, reason, c.JoinPath("job.sbatch"))
			}
		}
	case !isKnown || args[0] != "--clusters=second":
		return errors.New("invalid job id")
	case name == "scancel":
		delete(c.jobs, last)
	case slices.Contains(args, "release"):
		c.jobs[last] = scriptedJob{tasks: job.tasks}
	}
	return nil
}

func (c *scriptedSlurm) countWorkers() (count int) {
	for _, job := range c.jobs {
		if !job.isHeld {
			count += job.tasks
		}
	}
	return count
}

func (c *scriptedSlurm) isEmpty() bool                { return len(c.jobs)+len(globFiles(c.Dir, "state")) == 0 }
func (c *scriptedSlurm) locateState(id string) string { return c.JoinPath("state", id) }
func (c *scriptedSlurm) loseMachine()                 { c.t.Fatal("its machines have no files of their own") }

func (c *scriptedSlurm) endRun() {
	clear(c.jobs)
	err := os.MkdirAll(c.JoinPath("signals"), 0o700)
	for _, w := range c.Plan.Workers {
		err = errors.Join(err, os.WriteFile(c.JoinPath("signals", w.ID+".done"), nil, 0o600))
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

// scriptedKubernetes stores what is applied. Its pods run at once, after a sidecar, and each claim is a folder.
type scriptedKubernetes struct {
	root             string
	mu               sync.Mutex
	objects          []scriptedObject
	hasEnded, isLost bool
}

type scriptedObject struct {
	Kind     string `json:"kind" yaml:"kind"`
	Metadata struct {
		Name   string            `json:"name" yaml:"name"`
		Labels map[string]string `json:"labels" yaml:"labels"`
	} `json:"metadata" yaml:"metadata"`
	Status map[string]any `json:"status" yaml:"-"`
}

func newScriptedKubernetes(t *testing.T, _ *launch.Launch) scriptedCluster {
	return &scriptedKubernetes{root: t.TempDir()}
}

// isSelected reports whether the arguments of get or delete mean the object.
func (o scriptedObject) isSelected(args []string) bool {
	kind := strings.ToLower(o.Kind)
	isSelected := slices.ContainsFunc(strings.Split(strings.Replace(args[1], "pvc", "persistentvolumeclaim", 1), ","),
		func(asked string) bool { return strings.TrimSuffix(asked, "s") == kind })
	for _, arg := range args[2:] {
		if selector, isSelector := strings.CutPrefix(arg, "--selector="); isSelector {
			for pair := range strings.SplitSeq(selector, ",") {
				label, value, _ := strings.Cut(pair, "=")
				isSelected = isSelected && o.Metadata.Labels[label] == value
			}
		} else if arg[0] != '-' {
			isSelected = isSelected && arg == o.Metadata.Name
		}
	}
	return isSelected
}

// listObjects adds the pods of the StatefulSet and the Jobs.
func (c *scriptedKubernetes) listObjects() (all []scriptedObject) {
	for _, o := range c.objects {
		pod, state := o, map[string]any{"running": struct{}{}}
		pod.Kind, pod.Status = "Pod", map[string]any{"phase": "Running"}
		switch name := o.Metadata.Name; o.Kind {
		case "StatefulSet":
			pod.Metadata.Name += "-0"
			all = append(all, o)
		case "Job":
			pod.Metadata.Labels["job-name"] = name
			if c.isLost && strings.HasSuffix(name, "-1") {
				pod.Status["conditions"] = []map[string]string{
					{"type": "Ready", "status": "False"}, {"type": "ContainersReady", "status": "True"},
				}
			} else if c.hasEnded {
				state = map[string]any{"terminated": struct{}{}}
				o.Status = map[string]any{"conditions": []map[string]string{{"type": "Complete", "status": "True"}}}
			}
			all = append(all, o)
		case "Pod":
		default:
			all = append(all, o)
			continue
		}
		pod.Status["containerStatuses"] = []map[string]any{{"name": "proxy", "state": struct{}{}}, {"name": "weir", "state": state}}
		all = append(all, pod)
	}
	return all
}

func (c *scriptedKubernetes) run(_ context.Context, _ []string, in io.Reader, out io.Writer, _ string, args ...string) error {
	args = slices.DeleteFunc(slices.Clone(args), func(arg string) bool {
		return strings.HasPrefix(arg, "--namespace") || strings.HasPrefix(arg, "--timeout")
	})
	if args[0] == "exec" {
		return c.runStep(strings.TrimSuffix(args[1], "-reader"), in, out, args[slices.Index(args, "--")+2:])
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case args[0] == "apply" && len(args) == 2:
		text, err := os.ReadFile(strings.TrimPrefix(args[1], "--filename="))
		if in != nil {
			text, err = io.ReadAll(in)
		}
		for document := range strings.SplitSeq(string(text), "\n---\n") {
			var o scriptedObject
			err = errors.Join(err, yaml.Unmarshal([]byte(document), &o))
			isReplaced := func(old scriptedObject) bool { return old.Kind == o.Kind && old.Metadata.Name == o.Metadata.Name }
			c.objects = append(slices.DeleteFunc(c.objects, isReplaced), o)
		}
		return err
	case args[0] == "get":
		items := slices.DeleteFunc(c.listObjects(), func(o scriptedObject) bool { return !o.isSelected(args) })
		text, err := json.Marshal(map[string]any{"items": items})
		fmt.Fprintf(out, "%s", text)
		return err
	case args[0] == "delete":
		c.objects = slices.DeleteFunc(c.objects, func(o scriptedObject) bool { return o.isSelected(args) })
	}
	return nil
}

func (c *scriptedKubernetes) runStep(id string, in io.Reader, out io.Writer, args []string) error {
	switch {
	case args[0] == "status":
		return errors.New("no node answers")
	case args[2] == "results":
		return launch.WriteResults(out, id, c.locateState(id), "", slices.Contains(args, "--private"))
	case args[2] == "hand-over":
		var clients config.ClientIDs
		if err := clients.UnmarshalText([]byte(args[4])); err != nil {
			return err
		}
		return launch.HandOverClients(out, c.locateState(id), clients)
	case args[2] == "receive":
		return launch.ExtractArchive(in, c.locateState(id))
	}
	return nil
}

func (c *scriptedKubernetes) countWorkers() int {
	return len(slices.DeleteFunc(slices.Clone(c.objects), func(o scriptedObject) bool { return o.Kind != "Job" }))
}

func (c *scriptedKubernetes) isEmpty() bool                { return len(c.objects) == 0 }
func (c *scriptedKubernetes) locateState(id string) string { return filepath.Join(c.root, id) }
func (c *scriptedKubernetes) endRun()                      { c.hasEnded = true }
func (c *scriptedKubernetes) loseMachine()                 { c.isLost = true }
