package report

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"weir/internal/ending"
	"weir/internal/finding"
	"weir/internal/hostnames"
	"weir/internal/phase"
	"weir/problem"
	"weir/record"
)

// prepareRun returns a run of twelve versions, one a second, with ten steps each and epochs of forty.
func prepareRun(t *testing.T) *record.Loaded {
	l := simulateBriefly(t, "clients={count: 2, concurrency: 2}", "aggregate={kind: fedavg}")
	setting := l.Settings[0]
	setting.Key, setting.Value = "problem.prepared", "true"
	l.Settings, l.Summary.EpochSteps, l.Summary.Steps = append(l.Settings, setting), 40, 120
	for i, u := range l.Updates {
		l.Updates[i].Reported = &problem.Metrics{{Name: problem.EndMetric, Value: float64(10 * u.Version)}}
	}
	for i, v := range l.Versions {
		l.Versions[i].Time = float64(v.Version)
	}
	return l
}

func TestAScriptsVersionsAreNamedByEpochOrStep(t *testing.T) {
	l := prepareRun(t)
	if got := NameVersion(l, 8) + ", " + NameVersion(l, 9) + ", " + NameVersion(l, 99); got != "epoch 2, step 90, version 99" {
		t.Error(got)
	}
	if l.Settings = nil; NameVersion(l, 8) != "version 8" {
		t.Error("another run has other words")
	}
}

func TestAPauseIsNoLossOfMachines(t *testing.T) {
	l := prepareRun(t)
	add := func(time float64, kind string, machines ...string) {
		for _, machine := range machines {
			l.Summary.Events = append(l.Summary.Events, record.Event{Time: time, Kind: kind, Machine: machine})
		}
	}
	add(0, record.LeaderElected, "n")
	add(9.5, record.WorkerLeft, "a", "b") // the clock has run on
	add(2.5, record.LeaderElected, "n")
	add(2.6, record.WorkerJoined, "a", "b")
	add(5.5, record.WorkerLeft, "b")
	add(9.5, record.LeaderElected, "m")
	add(10.5, record.WorkerJoined, "b")
	add(11.5, record.WorkerLost, "a")
	add(12.5, record.WorkerLeft, "b")
	l.Summary.StoppedBy = ending.Interrupt
	want := "[{2 paused } {2 resumed } {5 machine stopped b} {9 leader elected m} {10 machine joined b} {11 machine lost a} {12 paused }]"
	if got := fmt.Sprint(listScriptEvents(l)); got != want {
		t.Errorf("got %s", got)
	}
}

func TestAScriptsPageHasAllMachinesAndOnlyItsSections(t *testing.T) {
	l := prepareRun(t)
	history := phase.History{To: 9, Seconds: map[phase.Name]float64{phase.Training: 9}}
	names := hostnames.Names{Clients: []string{"gpu1", "gpu2"}}
	must(t, record.Hosts{Names: names, Seconds: 10, Scripts: []phase.History{history}}.Write(l.Dir))
	l.Summary.AddFindings(finding.NewNote("one"), finding.NewNote("two"))
	c, err := Compare([]*record.Loaded{l}, nil)
	must(t, err)
	p, sections := singleRunPage(loadedRun{l}, c), map[string]section{}
	for _, s := range p.Sections {
		sections[s.ID] = s
	}
	if rows := sections["phases"].Panels[1].Grid.Rows; len(rows) != 2 || rows[1][0].Text != "gpu2" || len(rows[1]) != len(rows[0]) {
		t.Errorf("the table of times is %v", rows)
	}
	for _, id := range []string{"selection", "timeline", "asynchrony", "fairness"} {
		isLinked := slices.ContainsFunc(sections["methods"].Panels[0].Items, func(item listItem) bool { return item.Link == id })
		if _, isShown := sections[id]; isShown || isLinked {
			t.Errorf("the page has the section %s, or a link to it", id)
		}
	}
	if items := sections["warnings"].Panels[0].Items; len(items) < 2 || strings.Contains(p.Alert.Text, "two") {
		t.Errorf("the banner is %v, and the warnings are %v", p.Alert, items)
	}
	if l.Summary.StoppedBy = ending.Interrupt; !strings.Contains(singleRunPage(loadedRun{l}, c).Alert.Text, "weir launch start") {
		t.Error("the page of a paused run does not say how to resume it")
	}
}

func TestAScriptsPageHasItsCommandAndTheVerdictOfItsComparison(t *testing.T) {
	l := prepareRun(t)
	l.Summary.Gain = &record.GainEstimate{SpeedUp: 1.8, DoubledSpeedUp: 2}
	const command, verdict = "weir run --hosts a,b --compare -- python train.py", "The machines did not pay."
	must(t, record.Invocation{Command: command, Comparison: []string{"", "a table", verdict}, Verdict: verdict}.Write(l.Dir))
	c, err := Compare([]*record.Loaded{l}, nil)
	must(t, err)
	p, code := singleRunPage(loadedRun{l}, c), map[string]string{}
	for _, s := range p.Sections {
		code[s.ID] = s.Panels[0].Code
	}
	if code["reproduce"] != command || code["comparison"] != "a table\n"+verdict {
		t.Errorf("the page has %q", code)
	}
	if lede := strings.Join(p.Lede, " "); !strings.Contains(lede, verdict) || strings.Contains(lede, "estimated") {
		t.Errorf("the page begins with %q", lede)
	}
}

func TestALostMachineIsAwayUntilTheEnd(t *testing.T) {
	s := phasesSection(record.Hosts{Seconds: 50, Scripts: []phase.History{
		{Client: 0, To: 10, Seconds: map[phase.Name]float64{phase.Training: 10}},
		{Client: 1, To: 45, Seconds: map[phase.Name]float64{phase.Training: 40, phase.Saving: 5}},
	}})
	var lost []string
	for _, cell := range s.Panels[1].Grid.Rows[0][2:] {
		lost = append(lost, strings.Join(strings.Fields(cell.Text), " "))
	}
	if got := strings.Join(lost, ", "); got != "10 s, 35 s, 0 s, 5 s, 50 s" {
		t.Errorf("training, away, after the loop, end and fetch, total: %s", got)
	}
	if legend := fmt.Sprint(s.Panels[0].Legend); !strings.Contains(legend, "a lost machine") {
		t.Error(legend)
	}
}
