package launch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"weir/cli/console"
	"weir/coordinator/web"
	"weir/internal/finding"
)

// answeringBackend has one answer for each worker's folder. A worker without one cannot be reached.
type answeringBackend struct {
	Backend
	answers  map[string]string
	isPaused bool
}

func (b *answeringBackend) RunInWorkerFolder(_ context.Context, worker string, out io.Writer, _ string) error {
	answer, isReached := b.answers[worker]
	if !isReached {
		return errors.New("no route to host")
	}
	_, err := io.WriteString(out, answer)
	return err
}

func (b *answeringBackend) Pause(context.Context) error {
	b.isPaused = true
	return nil
}

// newRunLaunch returns a saved launch of weir run on two machines.
func newRunLaunch(t *testing.T) *Launch {
	l := &Launch{Dir: t.TempDir(), Spec: Spec{MaxClients: 9, IsFromRun: true}}
	l.Machines = []Machine{{Destination: "gpu1"}, {Destination: "gpu2", Slots: 2}}
	l.Plan.Workers = l.Plan.AssignSlots(l.Machines, l.Plan.ListWorkerNames(2))
	if err := l.Save(); err != nil {
		t.Fatal(err)
	}
	return l
}

func TestARunPausesOnlyIfAllScriptsAreStuckAtOneLine(t *testing.T) {
	const here, there = "train.py:33: NameError: name 'x' is not defined\n", "train.py:34: NameError: name 'y' is not defined\n"
	status := &web.Status{Workers: []web.WorkerStatus{{ID: "worker-0"}, {ID: "worker-1"}}}
	if status.Findings = append(status.Findings, finding.New(finding.Retrying, nil)); !hasRetried(status) || hasRetried(&web.Status{}) {
		t.Error("the machines are asked at the wrong time")
	}
	for second, pauses := range map[string]bool{here + here: true, here: false, here + there: false, "": false} {
		l, b := newRunLaunch(t), &answeringBackend{answers: map[string]string{"worker-0": here, "worker-1": second}}
		err := l.pauseIfStuck(t.Context(), console.Terminal{Err: io.Discard}, b, status)
		want := "the script fails on every machine: " + here + "correct it, and continue the run with " + l.FormatCommand("update")
		if b.isPaused != pauses || errors.As(err, new(*Failure)) != pauses || strings.HasPrefix(fmt.Sprint(err), want) != pauses {
			t.Errorf("%q: paused %v, %v", second, b.isPaused, err)
		}
		if l.IsFromRun = false; l.findCommonError(t.Context(), b, status) != "" {
			t.Error("another launch is paused too")
		}
	}
}

func TestOnlyAScriptThatAnswersReplacesTheFollowedOne(t *testing.T) {
	f, err := NewScriptFollower(newRunLaunch(t), 0)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	b := &answeringBackend{}
	for range 3 {
		if err := f.PrintNew(t.Context(), b, &out); err == nil || out.Len() > 0 {
			t.Fatalf("offline: %v, %s", err, &out)
		}
	}
	b.answers = map[string]string{"worker-1": ""}
	for range 3 {
		_ = f.PrintNew(t.Context(), b, &out) // the first machine still fails
	}
	if want := "weir: now showing the script of gpu2, from its start\n"; out.String() != want {
		t.Error(&out)
	}
}
