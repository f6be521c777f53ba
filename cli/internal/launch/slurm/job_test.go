package slurm

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/cli/internal/launch"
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
	r := launch.JobRecord{Options: listJobOptions(parseFields("JobId=7 JobName=my run\n Account=(null) Nice=0\n TresPerNode=gres:gpu:2\n"))}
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

func FuzzFields(f *testing.F) {
	f.Add("JobName=a b Nice= A=")
	f.Fuzz(func(_ *testing.T, text string) { listJobOptions(parseFields(text)) })
}
