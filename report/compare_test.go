package report

import (
	"bytes"
	"errors"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"weir/config"
	"weir/internal/json"
	"weir/problem"
	"weir/record"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// scripted is a run of one version every cycle seconds and 100 bytes, with the given accuracies. A
// version of accuracy NaN is not evaluated.
func scripted(t *testing.T, name string, cycle float64, accuracies ...float64) *record.Loaded {
	t.Helper()
	r, err := record.Create(filepath.Join(t.TempDir(), name), []byte("name: "+name+"\naggregate: {kind: fedfix}\n"))
	must(t, err)
	accuracy := record.Series{Larger: true}
	for v, a := range accuracies {
		row := record.VersionRow{Version: uint64(v), Time: cycle * float64(v), BytesUp: uint64(100 * v), BytesDown: uint64(10 * v)}
		if !math.IsNaN(a) {
			accuracy.Add(uint64(v), a)
			row.Metrics = problem.Metrics{{Name: "test_accuracy", Value: a}, {Name: "loss", Value: 1 - a}}
		}
		must(t, r.Version(row))
	}
	l, err := Finish(r, record.Summary{
		Name: name, Kind: "sim", Versions: uint64(len(accuracies) - 1), StoppedBy: "versions",
		Metrics: map[string]record.Metric{"test_accuracy": accuracy.Metric()},
	}, record.Model{})
	must(t, err)
	return l
}

func TestCompareTimesRunsByTheMeanOfFive(t *testing.T) {
	runs := []*record.Loaded{
		scripted(t, "slow", 10, 0, .25, .5, .5, .75, .75, .75, .75, .75), // the mean of the last five is .75 at version 8
		scripted(t, "fast", 2, 0, 1, 0, .75, .75, .75, .75, .75, 1),      // at version 7: not at the lucky version 1
		scripted(t, "never", 1, 1, 1, 1, 1),                              // four evaluations are not five
	}
	c, err := Compare(runs, &Target{"test_accuracy", .75})
	must(t, err)
	type timed struct {
		At             *record.TimeToTarget
		Speedup, Saved float64
	}
	var got []timed
	for _, r := range c.Runs {
		row := timed{At: r.TimeToTarget}
		if r.Speedup != nil {
			row.Speedup, row.Saved = *r.Speedup, *r.BytesSaved
		}
		got = append(got, row)
	}
	want := []timed{
		{&record.TimeToTarget{Seconds: 80, Versions: 8, BytesUp: 800, BytesDown: 80}, 1, 1},
		{&record.TimeToTarget{Seconds: 14, Versions: 7, BytesUp: 700, BytesDown: 70}, 80. / 14, 8. / 7},
		{},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	// A loss is to fall.
	c, err = Compare(runs, &Target{"loss", .25})
	if err != nil || c.Runs[1].TimeToTarget == nil || c.Runs[1].TimeToTarget.Versions != 7 {
		t.Errorf("loss: %v, %+v", err, c.Runs[1].TimeToTarget)
	}
	if _, err := Compare(runs, &Target{"accuracy", .75}); err == nil || !strings.Contains(err.Error(), "test_accuracy, loss") {
		t.Errorf("a metric that was never evaluated: %v", err)
	}
}

// An evaluation of every fifth version may show that the target is reached long after it was. The
// times of a pool are shown only if all of its runs have enough evaluations.
func TestCompareDoubtsTimesOfFewEvaluations(t *testing.T) {
	rare := func(seed uint64, accuracies ...float64) *record.Loaded {
		every5 := []float64{0}
		for _, a := range accuracies {
			every5 = append(every5, math.NaN(), math.NaN(), math.NaN(), math.NaN(), a)
		}
		l := scripted(t, "rare", 1, every5...)
		l.Summary.Seed = seed
		return l
	}
	every := scripted(t, "every", 1, 0, .8, .8, .8, .8, .8)
	diverged := rare(1, .1)
	diverged.Summary.Name, diverged.Summary.StoppedBy = "diverged", "diverged"
	runs := []*record.Loaded{every, rare(1, .8, .8, .8, .8, .8), rare(2, .1, .1, .8, .8, .8, .8, .8), diverged}
	c, err := Compare(runs, &Target{"test_accuracy", .75})
	must(t, err)
	if got := c.Pools[1].Figures; got["seconds_to_target"].N > 0 || got["speedup"].N > 0 || got["bytes_to_target"].N > 0 {
		t.Errorf("times of few evaluations: %v", got)
	}
	if got := c.Pools[0].Figures["seconds_to_target"].Mean; got != 5 {
		t.Errorf("a run whose versions are all evaluated takes %v s, want 5", got)
	}
	const want = "Too few evaluations to time rare: set evaluate.every to 1, or to a short time."
	if got := summariseComparison(wrapRuns(runs), c); c.describeRarelyEvaluatedRuns() != want || len(got) != 2 ||
		!strings.HasPrefix(got[0], "No winner: the evaluations of rare do not cover 4 s to 5 s") || got[1] != want {
		t.Errorf("the page says %q", got)
	}
}

func TestCompareTellsRunsApart(t *testing.T) {
	a, b := scripted(t, "a", 1, 0), scripted(t, "b", 1, 0)
	labels := func(runs ...*record.Loaded) []string {
		c, err := Compare(runs, nil)
		must(t, err)
		var l []string
		for _, r := range c.Runs {
			l = append(l, r.Label)
		}
		return l
	}
	if diff := cmp.Diff([]string{"a", "b"}, labels(a, b)); diff != "" {
		t.Error("by name", diff)
	}
	set := func(l *record.Loaded, seed uint64, text string) {
		var err error
		l.Summary.Name, l.Summary.Seed = "a", seed
		l.Settings, err = config.Flatten([]byte("name: a\n" + text))
		must(t, err)
	}
	set(a, 1, "aggregate: {kind: fedavg, size: 3}")
	set(b, 1, "aggregate: {kind: fedbuff, size: 4}")
	if diff := cmp.Diff([]string{"fedavg", "fedbuff"}, labels(a, b)); diff != "" {
		t.Error("by kind", diff)
	}
	set(b, 1, "aggregate: {kind: fedavg}\nlocal: {lr: 0.1}")
	if diff := cmp.Diff([]string{"aggregate.size=3", "no aggregate.size"}, labels(a, b)); diff != "" {
		t.Error("by a setting", diff)
	}
	set(b, 1, "aggregate: {kind: fedavg, size: 3}")
	if diff := cmp.Diff([]string{"a", "b"}, labels(a, b)); diff != "" {
		t.Error("by folder", diff)
	}
	b.Summary.Kind = "cluster"
	if diff := cmp.Diff([]string{"simulated", "cluster"}, labels(a, b)); diff != "" {
		t.Error("by where they ran", diff)
	}
	b.Summary.Kind = "sim"
	set(b, 2, "seed: 2\naggregate: {kind: fedavg, size: 3}")
	if diff := cmp.Diff([]string{"a, seed 1", "a, seed 2"}, labels(a, b)); diff != "" {
		t.Error("by seed", diff)
	}
	if l := labels(a, a); l[0] == l[1] {
		t.Errorf("one folder twice: %q", l)
	}
}

// Runs that differ only in their seeds are one row and one curve, and are compared seed by seed.
func TestComparePoolsSeeds(t *testing.T) {
	seeds := func(name string, cycle float64, accuracies ...float64) (runs []*record.Loaded) {
		for seed, a := range accuracies {
			l := scripted(t, name, cycle*float64(seed+1), 0, a, a, a, a, a)
			l.Summary.Seed = uint64(seed + 1)
			runs = append(runs, l)
		}
		return runs
	}
	runs := append(seeds("slow", 10, .4, .7), seeds("fast", 5, .9, .9, .9)...)
	c, err := Compare(runs, &Target{"test_accuracy", .5})
	must(t, err)
	want := [][]string{
		{
			"run", "best test accuracy", "tail mean", "time to test accuracy 0.5 (s)", "times faster",
			"bytes up and down to test accuracy 0.5 (B)",
		},
		{"slow", "0.55 ± 0.15", "0.55 ± 0.15", "100 (1 of 2)", "1 (1 of 2)", "550 (1 of 2)"},
		{"fast", "0.90", "0.90", "50 ± 14", "2 (1 of 3)", "550"},
	}
	if diff := cmp.Diff(want, c.Table()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if f := c.Pools[1].Figures; f["bytes_to_target"].String() != "500" || f["best_minus_first"].String() != "0.40 ± 0.10" ||
		!slices.Contains(c.resultTable(true).Head, "best minus the first config's") {
		t.Errorf("the full table has %q, of %v", c.resultTable(true).Head, f)
	}
	all := wrapRuns(runs)
	if got := summariseComparison(all, c)[0]; !strings.HasPrefix(got, "fast reached ") || strings.Contains(got, "times faster") {
		t.Errorf("the page says %q, though one run of three shows how much faster it is", got)
	}
	curve := meanCurveOverSeeds(all, c.Pools[0], "test_accuracy", timeAxis("sim"))
	// At 20 s the first run is at version 2, and the second at version 1.
	if diff := cmp.Diff([]float64{0, 10, 20, 30, 40, 50}, curve.X); diff != "" {
		t.Errorf("the curve's times: %s", diff)
	}
	if got, want := curve.Y[2], (.4+.7)/2; math.Abs(got-want) > 1e-9 || !(curve.Low[2] < got && got < curve.High[2]) {
		t.Errorf("%g in [%g, %g], want %g", got, curve.Low[2], curve.High[2], want)
	}
}

// A game that has come to rest stays there: its pool's curve continues to the end of the longest run.
func TestCurvesOfGamesContinueAtRest(t *testing.T) {
	settings, err := config.Flatten([]byte("problem: {kind: waterfill}"))
	must(t, err)
	game := func(stopped string, end float64) loadedRun {
		l := loadedRun{&record.Loaded{Settings: settings}}
		l.Summary.StoppedBy, l.Summary.Metrics = stopped, map[string]record.Metric{"residual": {Final: 1}}
		for v, at := range []float64{0, end} {
			l.Versions = append(l.Versions,
				record.VersionRow{Version: uint64(v), Time: at, Metrics: problem.Metrics{{Name: "residual", Value: float64(4 - 2*v)}}})
		}
		l.Evaluated = l.Versions
		return l
	}
	pool := Pool{Runs: []int{0, 1}}
	curve := meanCurveOverSeeds([]loadedRun{game("target", 2), game("target", 4)}, pool, "residual", timeAxis("sim"))
	if diff := cmp.Diff([][]float64{{0, 2, 4}, {4, 2.5, 2}}, [][]float64{curve.X, curve.Y}); diff != "" {
		t.Error(diff)
	}
	if curve = meanCurveOverSeeds([]loadedRun{game("versions", 2), game("target", 4)},
		pool, "residual", timeAxis("sim")); len(curve.X) != 2 {
		t.Errorf("a run that had not come to rest goes on: %v", curve.X)
	}
}

func TestEstimateAsText(t *testing.T) {
	for want, e := range map[string]Estimate{
		"0.8555 ± 0.0012":    {Mean: .85551, Error: .0012, N: 3, Of: 3},
		"7.45e-15 ± 1.2e-16": {Mean: 7.446e-15, Error: 1.2e-16, N: 3, Of: 3},
		"3e-16 ± 2.1e-15":    {Mean: 3e-16, Error: 2.1e-15, N: 3, Of: 3},
		"7.446e-15":          {Mean: 7.446e-15, N: 3, Of: 3},
		"0.0000 ± 0.0020":    {Mean: 1e-5, Error: .002, N: 2, Of: 2},
	} {
		if got := e.String(); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

func TestComparisonIsJSONWhateverTheRunsDid(t *testing.T) {
	killed := scripted(t, "killed", 1, .5)
	must(t, os.Remove(filepath.Join(killed.Dir, "summary.json")))
	killed, err := record.Open(killed.Dir)
	must(t, err)
	c, err := Compare([]*record.Loaded{killed}, nil)
	must(t, err)
	b, err := json.Marshal(c)
	must(t, err)
	if !bytes.Contains(b, []byte(`"aggregate":"fedfix"`)) || !bytes.Contains(b, []byte(`"bias_total_variation":null`)) {
		t.Errorf("%s", b)
	}
}

func TestParseTarget(t *testing.T) {
	got, err := ParseTarget("test_accuracy=0.75")
	if err != nil || got != (Target{"test_accuracy", .75}) {
		t.Errorf("%v %v", got, err)
	}
	for _, bad := range []string{"", "0.75", "=0.75", "loss=", "loss=x", "loss=NaN", "loss=+Inf"} {
		if _, err := ParseTarget(bad); err == nil || !strings.Contains(err.Error(), "such as test_accuracy=0.75") {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

func TestReportSaysInWordsWhatHappened(t *testing.T) {
	show := func(target *Target, runs ...*record.Loaded) string {
		var page bytes.Buffer
		must(t, Write(&page, runs, target))
		return strings.ReplaceAll(page.String(), "\u00a0", " ")
	}
	a := scripted(t, "a", 60, 0, .25, .5, .5, .75, .75, .75, .75, .9)
	b := scripted(t, "b", 10, 0, .75, .75, .75, .75, .75)
	a.Summary.Data, b.Summary.Data = "t.csv, 6 rows; 2 clients have 1 to 5", "t.csv, 6 rows; 2 clients have 3 to 3"
	target := &Target{"test_accuracy", .75}
	const headline = "Test accuracy reached its best value of 0.9 (version 8), after 480 s of virtual time, with 800 B up and 80 B down"
	for want, page := range map[string]string{
		headline: show(nil, a),
		"The run reached test accuracy 0.75 as the mean of five evaluations after 480 s":   show(target, a),
		"b reached test accuracy 0.75 first, after 50 s of virtual time: 9.6 times faster": show(target, a, b),
		"No winner: b leads a by 0.":                  show(nil, b, a),
		"Data: t.csv, 6 rows.":                        show(nil, b, a),
		"Data: t.csv, 6 rows; 2 clients have 1 to 5.": show(nil, a, a),
		"No config reached test accuracy 0.99":        show(&Target{"test_accuracy", .99}, a, b),
	} {
		if !strings.Contains(page, want) {
			t.Errorf("the page does not say %q", want)
		}
	}
	a.Summary.Warnings = []string{"weights sum to 9"}
	if page := show(nil, a); !strings.Contains(page, "Weights sum to 9.") {
		t.Error("the page does not say what the run warned of")
	}
	a.Summary.StoppedBy, a.Summary.Error = "diverged", "diverged after version 8: client 3 returned <NaN>"
	for _, want := range []string{"Diverged after version 8.", "Client 3 returned &lt;NaN&gt;."} {
		if page := show(nil, a); !strings.Contains(page, want) {
			t.Errorf("the page of a diverged run does not say %q", want)
		}
	}
	if err := Write(&bytes.Buffer{}, nil, nil); !errors.Is(err, ErrNoRuns) {
		t.Errorf("no runs: %v", err)
	}
}

// Names come from configs that others may have written.
func TestReportEscapesNames(t *testing.T) {
	evil := `<script>alert("x")</script>`
	a, b := scripted(t, "a", 1, 0, .5), scripted(t, "b", 1, 0, .5)
	a.Summary.Name, a.Config = evil, []byte("name: "+evil)
	a.Summary.Updates.Committed = 1
	a.Summary.Bias.Classes = []record.Class{{Name: evil, Target: .5, Share: .5}}
	a.Updates = []record.UpdateRow{{Verdict: evil, Arrived: 1}}
	a.Reasons = map[string]int{evil: 1}
	for _, runs := range [][]*record.Loaded{{a}, {a, b}} {
		var page bytes.Buffer
		must(t, Write(&page, runs, nil))
		if bytes.Contains(page.Bytes(), []byte("<script>alert")) || !bytes.Contains(page.Bytes(), []byte("&lt;script&gt;")) {
			t.Error("a name is not escaped")
		}
	}
}

// A table that showed only the uploads would overstate what their compression saves.
func TestTableShowsEqualDownloadsBesideUnequalUploads(t *testing.T) {
	runs := []*record.Loaded{scripted(t, "dense", 1, 0, .5), scripted(t, "sparse", 1, 0, .6)}
	runs[0].Summary.Bytes, runs[1].Summary.Bytes = record.ByteCounts{Up: 900, Down: 900}, record.ByteCounts{Up: 9, Down: 900}
	c, err := Compare(runs, nil)
	must(t, err)
	if head := strings.Join(c.Table()[0], "|"); !strings.Contains(head, "bytes up (B)|bytes down (B)") {
		t.Errorf("the columns are %s", head)
	}
}
