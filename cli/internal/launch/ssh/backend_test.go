package ssh

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"weir/cli/internal/launch"
)

func TestALaptopWithoutItsNetworkKeepsTrying(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answering := ""
		b, _ := newAnsweredBackend(t, 0, func(machine, _ string, _ io.Reader, _ io.Writer) error {
			if machine != answering {
				return errors.New("ssh: network is unreachable")
			}
			return nil
		})
		if err := b.SaveSubmission(launch.Submission{}); err != nil {
			t.Fatal(err)
		}
		expect := func(after time.Duration, stage launch.Stage, text string) {
			t.Helper()
			time.Sleep(after)
			s, err := b.Observe(t.Context())
			if said := s.Why + strings.Join(s.Notes, "\n"); err != nil || s.Stage != stage || !strings.Contains(said, text) {
				t.Fatalf("stage %d, %v: %s", s.Stage, err, said)
			}
		}
		expect(0, launch.Running, "no machine answers over ssh, so this one may be offline")
		expect(200*time.Second, launch.Running, "keeps trying")
		answering = "gpu4"
		expect(time.Second, launch.Running, "gpu1 does not answer")
		answering = ""
		expect(0, launch.Running, "offline")
		expect(maxOfflineTime+time.Second, launch.Failed, "the run may continue on them: "+b.FormatCommand("wait"))

		b.IsFromRun = false // a job script may rely on the end of its wait
		expect(0, launch.Running, "")
		expect(launch.MaxSilence+time.Second, launch.Failed, "the run lacks a worker")
	})
}

func TestAddingAMachineStartsNoScriptThatHasJustEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var started []string
		b, _ := newAnsweredBackend(t, 0, func(machine, command string, _ io.Reader, _ io.Writer) error {
			mu.Lock()
			defer mu.Unlock()
			if strings.Contains(command, "./weir worker") {
				started = append(started, machine)
			}
			return nil
		})
		h := b.newHosts(b.layout)
		next := h.Processes
		h.Processes = next[:len(next)-1]
		var in inspection
		for _, p := range h.Processes {
			in = append(in, processState{Process: p, pid: map[bool]string{true: "7"}[p.ID != "worker-1"]})
		}
		err := h.changeWorkers(t.Context(), in, workerChange{
			next: next, keepsOthers: true, install: func(context.Context, string) error { return nil }, save: func() error { return nil },
		})
		if slices.Sort(started); err != nil || !slices.Equal(started, []string{"gpu2", "gpu4"}) {
			t.Error(started, err)
		}
	})
}

func TestAFetchDoesNotWaitAgainForALostMachine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := newAnsweredBackend(t, 0, func(machine, _ string, _ io.Reader, _ io.Writer) error {
			if machine != "gpu1" {
				return nil
			}
			time.Sleep(10 * time.Second)
			return errors.New("ssh: timed out")
		})
		if err := b.SaveSubmission(launch.Submission{}); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		_, err := b.Observe(t.Context())
		if err == nil {
			err = b.Fetch(t.Context(), t.TempDir(), launch.Finished)
		}
		isMissing := errors.As(err, new(*launch.MissingResults))
		if time.Since(began) != 10*time.Second || !isMissing || !strings.Contains(err.Error(), "worker-0: gpu1: ssh: timed out") {
			t.Error(time.Since(began), err)
		}
	})
}

func TestAMissingPackageOfWeirIsNotInstalled(t *testing.T) {
	if advice := adviseOnMissingModule("ModuleNotFoundError: No module named 'weir'", "gpu1"); !strings.Contains(advice, "PYTHONPATH") {
		t.Error(advice)
	}
}
