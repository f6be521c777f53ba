package display

import (
	"math"
	"strings"
	"testing"
	"time"

	"weir/coordinator/web"
	"weir/internal/hostnames"
	"weir/internal/phase"
	"weir/replica"
)

func newScriptProgress() *ScriptProgress {
	names := hostnames.Names{Clients: []string{"gpu1", "gpu2"}, Processes: map[string]string{"node-0": "gpu1", "node-1": "gpu2"}}
	return &ScriptProgress{Names: names, Workers: map[uint32]string{0: "worker-0", 1: "worker-1"}}
}

func TestProgressOfAScript(t *testing.T) {
	running := func(steps uint64, outlook replica.Outlook, scripts ...phase.Status) web.Status {
		outlook.EpochSteps, outlook.StepSeconds, scripts[len(scripts)-1].Client = 100, 2, uint32(len(scripts)-1)
		return web.Status{
			Leader: "node-0", Version: 9, Steps: steps, StepBudget: 400, Outlook: &outlook, Scripts: scripts, TrainLoss: 0.7,
			Workers: []web.WorkerStatus{{ID: "worker-0"}, {ID: "worker-1", Gone: len(scripts) == 1}},
		}
	}
	validating := running(200, replica.Outlook{Validations: 2, IsAtBoundary: true},
		phase.Status{Name: phase.Validating, Seconds: 30, ValidationSeconds: 90},
		phase.Status{Name: phase.Validating, Seconds: 30, ValidationSeconds: 120})
	validating.Metrics, validating.MainMetrics = map[string]float64{"val_loss": 0.5}, []string{"val_loss"}
	for want, s := range map[string]web.Status{
		"[------------] 0% | loading: gpu1, gpu2 (40s)": {Leader: "node-0", Waiting: 2, Stall: "start worker-0", TrainLoss: math.NaN()},
		"[#-----------] 12%  epoch 1/4  step 50/400  training loss 0.7  11m40s and 4 validations left | training: gpu1, gpu2": running(
			40, replica.Outlook{RoundEnd: 61, Validations: 4},
			phase.Status{Name: phase.Training, Done: 4, Planned: 10}, phase.Status{Name: phase.Waiting, Done: 6, Planned: 10}),
		"[######------] 50%  epoch 2/4  step 200/400  training loss 0.7  val_loss 0.5  11m10s left | validating: gpu1, gpu2 (30s)": validating,
		"[######------] 50%  epoch 3/4  step 200/400  training loss 0.7  6m42s left | stalled: gpu1 (45s)  absent: gpu2 (40s)": running(
			200, replica.Outlook{Validations: 2}, phase.Status{Name: phase.Stalled, Seconds: 45, ValidationSeconds: 1}),
		"[############] 100%  epoch 4/4  step 400/400  training loss 0.7  1m30s left | validating: gpu1, gpu2 (30s)": running(
			400, replica.Outlook{IsAtBoundary: true}, validating.Scripts...),
		"[------------] 0% | electing a leader, which needs one more of gpu2  ": {
			Nodes: []web.NodeStatus{{ID: "node-0"}, {ID: "node-1", Role: web.RoleGone}}, TrainLoss: math.NaN(),
		},
	} {
		p, now := newScriptProgress(), time.Now()
		p.Format(&s, now)
		if position, machines := p.Format(&s, now.Add(40*time.Second)); position+" | "+machines != want {
			t.Errorf("got  %s | %s\nwant %s", position, machines, want)
		}
	}
}

func TestALateReportDoesNotMoveAValidationIntoTheNextEpoch(t *testing.T) {
	p, now := newScriptProgress(), time.Now()
	s := web.Status{
		Leader: "node-0", Version: 9, Steps: 100, StepBudget: 400, TrainLoss: math.NaN(),
		Outlook: &replica.Outlook{EpochSteps: 100, RoundEnd: 120, IsAtBoundary: true},
		Scripts: []phase.Status{{Name: phase.Training, Done: 9, Planned: 10}, {Client: 1, Name: phase.Waiting}},
	}
	p.Format(&s, now)
	s.Scripts[1].Name = phase.Validating
	if position, _ := p.Format(&s, now); !strings.HasSuffix(position, "epoch 1/4  step 100/400") {
		t.Errorf("got %s", position)
	}
}

func TestReportsOfTheLastRoundDoNotCountForTheNext(t *testing.T) {
	p, now := newScriptProgress(), time.Now()
	s := web.Status{
		Leader: "node-0", Version: 8, Steps: 80, StepBudget: 400, TrainLoss: math.NaN(),
		Outlook: &replica.Outlook{EpochSteps: 100, RoundEnd: 100},
		Scripts: []phase.Status{{Name: phase.Training, Done: 9, Planned: 10}},
	}
	p.Format(&s, now)
	s.Version, s.Steps, s.Outlook = 9, 100, &replica.Outlook{EpochSteps: 100, RoundEnd: 121, IsAtBoundary: true}
	if position, _ := p.Format(&s, now.Add(time.Second)); !strings.HasSuffix(position, "epoch 1/4  step 100/400") {
		t.Errorf("with the old report: got %s", position)
	}
	s.Scripts[0].Done = 1
	if position, _ := p.Format(&s, now.Add(time.Minute)); !strings.HasSuffix(position, "epoch 2/4  step 102/400") {
		t.Errorf("with a new report: got %s", position)
	}
}

func TestEachCrashIsSaidOnce(t *testing.T) {
	p := newScriptProgress()
	var said []string
	for _, crashes := range []int{0, 1, 1, 2} {
		said = append(said, p.TakeNotices(&web.Status{Scripts: []phase.Status{{Client: 1, Crashes: crashes, Reason: "was killed\x1b"}}})...)
	}
	const want = "restart 2 of the script on gpu2, which was killed"
	if len(said) != 2 || !strings.HasPrefix(said[1], want) || strings.Contains(said[1], "\x1b") {
		t.Errorf("got %q", said)
	}
}

func TestEqualCrashesShareALineAndOldOnesHaveNone(t *testing.T) {
	p := newScriptProgress()
	said := p.TakeNotices(&web.Status{Scripts: []phase.Status{{Crashes: 1}, {Client: 1, Crashes: 1}}})
	said = append(said, p.TakeNotices(&web.Status{Scripts: []phase.Status{{Crashes: 2}, {Client: 1, Crashes: 2}}})...)
	if len(said) != 1 || said[0] != "restart 2 of the script on gpu1, gpu2, which has crashed" {
		t.Errorf("got %q", said)
	}
}

func TestAScriptThatPausesIsNotLoading(t *testing.T) {
	p := newScriptProgress()
	p.TakeNotices(&web.Status{Scripts: []phase.Status{{Name: phase.Training}}})
	pausing := web.Status{
		Leader: "node-0", Version: 9, Wait: &replica.Wait{Code: replica.WaitForRestart},
		Workers: []web.WorkerStatus{{ID: "worker-0", Gone: true}},
	}
	if _, machines := p.Format(&pausing, time.Now()); machines != "absent: gpu1  loading: gpu2" {
		t.Error(machines)
	}
}

func TestOutputAppearsAboveTheFooter(t *testing.T) {
	var screen strings.Builder
	f := &Footer{screen: &screen}
	f.Show("a", "b")
	for _, text := range []string{"half", " a line\n"} {
		if _, err := (footerWriter{f, &screen}).Write([]byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	f.Show()
	const erase = "\r\x1b[2A\x1b[J"
	if want := "a\nb\n" + erase + "half a line\na\nb\n" + erase; screen.String() != want {
		t.Errorf("got %q", screen.String())
	}
}
