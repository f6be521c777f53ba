package slurm

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/cli/internal/launch"
	"weir/config"
)

func TestJobsAndNodesGetPortsOfTheirOwn(t *testing.T) {
	taken := map[int]bool{}
	for job := 1000; job < 1003; job++ {
		for node := range 3 {
			port, err := findFreePorts(job, node)
			if err != nil || taken[port] {
				t.Fatalf("job %d, node %d: port %d, %v", job, node, port, err)
			}
			taken[port] = true
		}
	}
	first, _ := findFreePorts(1000, 0)
	busy, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", first+portsPerNode-1))
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	if port, err := findFreePorts(1000, 0); err != nil || taken[port] {
		t.Errorf("beside a busy port: %d, %v", port, err)
	}
}

func TestOnlyTimeLimitsWithoutProgressCount(t *testing.T) {
	var r launch.JobRecord
	for i, c := range []struct {
		id        string
		progress  uint64
		wasHalted bool
		want      int
	}{
		{"7", 0, false, 0},
		{"7", 0, true, 1},
		{"7", 0, false, 1},
		{"7", 5, true, 0},
		{"7", 0, true, 1},
		{"7", 5, true, 2},
		{"8", 5, true, 0},
	} {
		if countRestart(&r, c.id, c.progress, c.wasHalted); r.IdleJobs != c.want {
			t.Errorf("start %d: %d idle jobs, want %d", i, r.IdleJobs, c.want)
		}
	}
}

func TestTheNextJobHasTheRecordedSettingsAndNoStoredSecret(t *testing.T) {
	r := launch.JobRecord{Options: listJobOptions(parseFields("JobId=7 JobName=my run\n Account=(null) Nice=0\n TresPerNode=gres:gpu:2\n"), nil)}
	if want := []string{"--job-name=my run", "--gres=gpu:2"}; !slices.Equal(r.Options, want) {
		t.Errorf("options %q, want %q", r.Options, want)
	}
	t.Setenv("PYTHONPATH", "first")
	t.Setenv("HUB_TOKEN", "hunter2")
	takeEnvironment(&r, launch.Environment{})
	t.Setenv("PYTHONPATH", "second")
	if err := os.Unsetenv("HUB_TOKEN"); err != nil {
		t.Fatal(err)
	}
	env, missing := buildEnvironment(&r)
	if !slices.Contains(env, "PYTHONPATH=first") || slices.Contains(env, "PYTHONPATH=second") {
		t.Error("the next job has this shell's PYTHONPATH")
	}
	if strings.Contains(fmt.Sprint(r), "hunter2") || !slices.Equal(missing, []string{"HUB_TOKEN"}) {
		t.Errorf("the token is stored, or is not among the missing variables %q", missing)
	}
}

func TestAnHourOfWaitingAsksSlurmAboutOnceAMinute(t *testing.T) {
	began, queries := time.Now(), 0
	q := queueCache{jobs: map[string]string{"7": "RUNNING"}, changedAt: began, askedAt: began}
	for now := began; now.Sub(began) < time.Hour; now = now.Add(time.Second) {
		if !q.isFresh("", now) {
			q.askedAt, queries = now, queries+1
		}
	}
	if queries < 60 || queries > 70 || q.isFresh("a worker has ended", q.askedAt) {
		t.Errorf("%d queries, or none after a change", queries)
	}
}

func TestOptionsAreNotReplayedAsSlurmHasChangedThem(t *testing.T) {
	for _, c := range []struct{ fields, given, want string }{
		{"Partition=a TresPerNode=gres:gpu:1,gres:gpu:1", "", "--partition=a --gres=gpu:1"},
		{"Partition=b TresPerNode=gres/gpu:1", "--partition=a,b --gpus-per-node=1", "--partition=a,b"},
		{"Partition=b TresPerNode=gres/tmp:9,gres/gpu:1", "-p a,b --gpus-per-node 1", "--partition=a,b --gres=tmp:9"},
		{"Partition=c", "--partition=a,b", "--partition=c"},
	} {
		if got := strings.Join(listJobOptions(parseFields(c.fields), []string{c.given}), " "); got != c.want {
			t.Errorf("%s after %q: got %q, want %q", c.fields, c.given, got, c.want)
		}
	}
}

func TestAJobInheritsNothingOfASurroundingJobOrOfSetup(t *testing.T) {
	for _, name := range []string{"SLURM_JOB_ID", "SLURM_MEM_PER_NODE", "SLURM_CONF", "READY", "TOKEN"} {
		t.Setenv(name, "1")
	}
	t.Setenv(inheritedNamesVariable, "TOKEN\nPATH")
	var r launch.JobRecord
	takeEnvironment(&r, launch.Environment{})
	env, _ := buildEnvironment(&r)
	if slices.Contains(env, "SLURM_MEM_PER_NODE=1") || !slices.Contains(env, "SLURM_CONF=1") || fmt.Sprint(r.OtherVariables) != "[TOKEN]" {
		t.Errorf("the job needs %q, and gets %q", r.OtherVariables,
			slices.DeleteFunc(env, func(v string) bool { return !strings.HasPrefix(v, "SLURM") }))
	}
}

func TestOnlyAPreemptedJobIsRequeuedAfterItsWorkersHaveStopped(t *testing.T) {
	t.Setenv("SLURM_JOB_ID", "7")
	for fields, want := range map[string]bool{
		"JobState=RUNNING Requeue=1 PreemptTime=2027-01-01T00:00:00":    true,
		"JobState=RUNNING Requeue=1 PreemptTime=None":                   false,
		"JobState=RUNNING Requeue=0 PreemptTime=2027-01-01T00:00:00":    false,
		"JobState=COMPLETING Requeue=1 PreemptTime=2027-01-01T00:00:00": false,
	} {
		l := &launch.Launch{Dir: t.TempDir(), Plan: launch.Plan{Workers: []config.Worker{{ID: "w"}}}}
		j := Job{l, func(_ context.Context, _ []string, _ io.Reader, out io.Writer, _ string, args ...string) error {
			if args[0] == "show" {
				fmt.Fprint(out, fields)
			}
			return nil
		}}
		if err := j.sendSignal("w"+stoppedSuffix, ""); err != nil || j.RequeueBrokenJob(t.Context()) != want || j.readSignals().isHalted() {
			t.Errorf("%s: want a requeue: %v; %v", fields, want, err)
		}
	}
}

func FuzzAnswers(f *testing.F) {
	f.Add("JobName=a b Nice= A=")
	f.Add("Welcome to cluster 3\n7;gpu\n")
	f.Fuzz(func(t *testing.T, text string) {
		listJobOptions(parseFields(text), []string{text})
		if id := parseJobID(text); strings.Trim(id.number, "0123456789") != "" || strings.ContainsAny(id.cluster, " \n") {
			t.Errorf("the id is %q", id)
		}
	})
}
