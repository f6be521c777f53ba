package cli

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"weir/config"
	"weir/config/advice"
	"weir/internal/suite"
	"weir/record"
)

// everyday is the run that the cases of advice change.
const everyday = `
problem: {kind: learn, dataset: synthetic, model: {kind: logistic}, partition: {kind: iid}}
clients: {count: 8, concurrency: 8, speed: {kind: fixed, median: 1s}}
local: {lr: 0.1, batch: 16, steps: 4}
stop: {versions: 40}
evaluate: {every: 10}
`

// told is a simulated run, with all that the command printed.
type told struct {
	record.Summary
	text string
}

func tell(t *testing.T, file string, sets []string) told {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "run")
	args := []string{"sim", file, "--out", dir}
	for _, set := range sets {
		args = append(args, "--set", set)
	}
	text, _ := exec.CommandContext(t.Context(), "weir", args...).CombinedOutput() // a run that diverges fails
	s, _, err := record.ReadSummary(dir)
	if err != nil || s.Kind == "" {
		t.Fatalf("%q: %v\n%s", sets, err, text)
	}
	return told{s, string(text)}
}

// What advice promises to make smaller.
var (
	timeAVersion  = func(r told) float64 { return r.VirtualSeconds / float64(r.Versions) }
	transfers     = func(r told) float64 { return float64(r.Updates.Sent) / float64(r.Samples) }
	lateUpdates   = func(r told) float64 { return float64(r.Updates.Late + r.Updates.Cancelled) }
	staleVersions = func(r told) float64 { return r.Staleness.Mean }
	warnings      = func(r told) float64 { return float64(strings.Count(r.text, "warning:")) }
	unequalTurns  = func(r told) float64 { return r.Bias.Gini }
	residual      = func(r told) float64 { return r.Metrics["residual"].Final }
	finalLoss     = func(r told) float64 {
		if r.StoppedBy == "diverged" {
			return math.Inf(1)
		}
		return r.Metrics["loss"].Final
	}
)

// Settings that several cases have.
const (
	straggler = "clients.speed={kind: two-class, slow: 0.125, factor: 8}"
	inRounds  = "aggregate.kind=fedavg"
	slowUp    = "clients.link.up=20kbit"
	slowerUp  = "clients.link.up=2kbit"
	slowDown  = "clients.link.down=20kbit"

	distantDown = "clients.link={down: 20kbit, latency: 5s}"
)

// hint is a run that gets advice.
type hint struct {
	file   string   // everyday, if it is empty
	more   string   // lines for everyday
	sets   []string // that cause the trouble
	says   string   // its settings are followed
	alarm  func(config.Config) string
	follow []string // for a text without values
	less   func(told) float64
}

var hints = []hint{
	{sets: []string{slowUp}, says: "compress.kind=topk sends less", less: timeAVersion},
	{sets: []string{slowerUp, "compress={kind: topk, density: 0.4}"}, says: "compress.density=0.1 sends less", less: timeAVersion},
	{sets: []string{slowerUp, "compress={kind: topk, k: 400}"}, says: "compress.k=100 sends less", less: timeAVersion},
	{sets: []string{slowerUp, "compress.kind=quant"}, says: "compress.kind=topk sends less", less: timeAVersion},
	{sets: []string{"clients.link={latency: 5s, up: 1Mbit}"}, says: "local.steps=8 does more work", less: transfers},
	{sets: []string{distantDown, "local.epochs=2"}, says: "local.epochs=4 does more work", less: transfers},
	{sets: []string{distantDown, "local.budget=1s"}, says: "local.budget=2s does more work", less: transfers},
	{sets: []string{slowDown}, says: "compress.down.format=int8 sends a whole model", less: timeAVersion},
	{
		sets: []string{"clients.link.down=2kbit", "compress.down.format=int8"},
		says: "compress.down.kind=topk compress.down.density=0.1 compress.down.values=int4 shortens", less: timeAVersion,
	},
	{
		sets: []string{"clients.link.down=2kbit", "aggregate={kind: fedavg, memory: none}", "compress={kind: topk, values: int2}"},
		says: "compress.down.format=packed sends the same", less: timeAVersion,
	},
	{
		sets: []string{"clients.concurrency=2", "compress.down.kind=quant"},
		says: "get the whole model; compress.down.format=int8 sends", less: warnings,
	},
	{
		sets: []string{"compress.kind=topk", "local.lr=30"}, alarm: func(c config.Config) string { return advice.FixStep(c, 0.25) },
		says: "aggregate.step=0.25 keeps", less: finalLoss,
	},
	{
		sets: []string{"clients.link.down=2kbit", "compress.down={kind: topk, density: 0.2}"}, alarm: advice.DownloadLess,
		says: "compress.down.density=0.05 shortens", less: timeAVersion,
	},
	{
		sets:  []string{"clients.count=4", "clients.concurrency=4", "clients.durations=[1, 1, 9, 9]", inRounds},
		alarm: func(c config.Config) string { return advice.SpareWorker(c, 2, 0, 0) },
		says:  "aggregate.quorum=0.5 closes rounds without its",
		less:  timeAVersion,
	},
	{sets: []string{"aggregate={kind: fedfix, window: 1ms}"}, says: "aggregate.window=auto follows", less: finalLoss},
	{
		sets: []string{inRounds, "compress.down={kind: topk, density: 0.005}"},
		says: "compress.down.density=1 publishes", less: finalLoss,
	},
	{
		sets: []string{inRounds}, more: "compress: {down: {kind: topk, density: 0.005}}",
		says: "compress.down.kind=identity compress.down.format=int8 publishes", less: finalLoss,
	},
	{sets: []string{straggler, inRounds}, says: "aggregate.quorum=0.8 closes rounds", less: timeAVersion},
	{
		sets: []string{"clients.count=4", "clients.concurrency=4", "clients.durations=[1, 1, 9, 9]", inRounds, "aggregate.quorum=0.75"},
		says: "aggregate.quorum=0.5 closes rounds", less: timeAVersion,
	},
	{sets: []string{straggler, "aggregate.size=8"}, says: "local.steps_by_speed=4 gives slow clients", less: timeAVersion},
	{sets: []string{straggler, inRounds, "aggregate.quorum=0.8"}, says: "aggregate.quorum=1 waits for them", less: lateUpdates},
	{sets: []string{straggler, inRounds, "aggregate.quorum=0.8"}, says: "aggregate.memory=mean remembers", less: warnings},
	{
		sets: []string{straggler, inRounds, "aggregate.deadline=2s"}, says: "a larger aggregate.deadline",
		follow: []string{"aggregate.deadline=20s"}, less: lateUpdates,
	},
	{
		sets: []string{straggler, "aggregate.kind=fedasync", "staleness.max=20", "stop.versions=300"}, says: "a larger staleness.max",
		follow: []string{"staleness.max=200"}, less: lateUpdates,
	},
	{
		sets: []string{straggler, "staleness.cutoff=4"}, alarm: advice.HearLate, says: "a larger staleness.cutoff",
		follow: []string{"staleness.cutoff=80"}, less: lateUpdates,
	},
	{
		sets:  []string{straggler, "aggregate.kind=fedasync", "staleness.max=20", "stop.versions=300"},
		alarm: func(c config.Config) string { return advice.SpareSlow(c, 0, 0) }, says: "local.steps_by_speed=4", less: lateUpdates,
	},
	{
		sets: []string{"aggregate.kind=fedasync"}, alarm: advice.Fresher, says: "clients.concurrency=4 reduces staleness",
		less: staleVersions,
	},
	{
		sets:  []string{"clients.concurrency=2", "problem.partition={kind: dirichlet, alpha: 0.1}", "stop.versions=400"},
		more:  "selection: {kind: powerofchoice, candidates: 8}",
		alarm: advice.SelectAll, says: "selection.kind=random selects", less: unequalTurns,
	},
	{
		sets: []string{"problem.model={kind: mlp, hidden: [16, 16]}", "local={lr: 5, steps: 20}"},
		says: "lower learning rate: local.lr=0.5",
		less: finalLoss,
	},
	{
		sets: []string{"problem.model={kind: mlp, hidden: [16, 16]}", inRounds, "outer.lr=50"},
		says: "lower learning rate: local.lr=0.01 outer.lr=5", less: finalLoss,
	},
	{
		sets: []string{"local={lr: 8, weight_decay: 1, steps: 60}"}, says: "not a number; try a lower learning rate: local.lr=0.8",
		less: finalLoss,
	},
	{sets: []string{"local.lr=30"}, alarm: advice.Steady, says: "lower learning rate: local.lr=3", less: finalLoss},
	{
		sets: []string{inRounds, "local.lr=0.001", "outer={kind: nesterov, lr: 1}", "stop.versions=60"}, says: "a smaller outer.lr",
		follow: []string{"outer.lr=0.1"}, less: warnings,
	},
	{
		sets: []string{"aggregate.max_norm=0.001", "stop={versions: 0, time: 10s}"}, says: "raise aggregate.max_norm",
		follow: []string{"aggregate.max_norm=0"}, less: warnings,
	},
	{sets: []string{"aggregate={kind: fedfix, window: 10ms}"}, says: "aggregate.weights=share they always", less: warnings},
	{sets: []string{inRounds, "local.pipeline=1", "outer={kind: nesterov, momentum: 0.9}"}, says: "try outer.momentum=0.2", less: warnings},
	{sets: []string{"aggregate.combine=clip", "staleness.kind=polynomial"}, says: "try staleness.kind=constant", less: warnings},
	{
		sets: []string{"aggregate.combine=clip", "clients.concurrency=4", "selection.kind=size"},
		says: "try selection.kind=random", less: warnings,
	},
	{sets: []string{inRounds, "aggregate.grace=1s"}, says: "try aggregate.quorum=0.8", less: warnings},
	{
		sets: []string{"aggregate.kind=co2", "local.start=newest", "outer={kind: co2, lr: 1, momentum: 0.5}"},
		says: "try outer.lr=0.7 outer.momentum=0.2", less: warnings,
	},
	{
		sets: []string{"aggregate.kind=co2", "local.start=newest", "outer={kind: co2, lr: 1, momentum: 0.5}"},
		says: "or local.start=predicted", less: warnings,
	},
	{sets: []string{inRounds, "outer={kind: co2, lr: 0.1, momentum: 0.2}"}, says: "outer.lr=0.8 matches plain averaging", less: finalLoss},
	{
		sets: []string{"aggregate.kind=co2", "outer={kind: co2, lr: 0.1, momentum: 0}"},
		says: "outer.lr=0.7 outer.momentum=0.2", less: warnings,
	},
	{
		file: "../configs/waterfill.yaml", sets: []string{"stop.versions=5"}, says: "raise stop.versions",
		follow: []string{"stop.versions=50"}, less: residual,
	},
	{
		sets: []string{
			"aggregate={kind: fedfix, window: 1s}", "clients={count: 3, concurrency: 3, speed: {kind: two-class, slow: 0.3, factor: 10}}",
			"problem.model={kind: mlp, hidden: [8]}", "local={lr: 0.5, steps: 50}", "stop.versions=100",
		},
		says: "aggregate.memory=mean avoids its large weight", less: finalLoss,
	},
	{sets: []string{"local.pipeline=1", "selection.kind=heteroselect"}, says: "try selection.weights.diversity=0", less: warnings},
	{
		sets: []string{"problem.dataset=csv:testdata/rare-class.csv"}, says: "problem.class_weights=balanced gives a rare class",
		less: func(r told) float64 { return 1 - r.Metrics["train_recall"].Final },
	},
}

// provoke returns the text that has the advice: the output of the run, or the alarm of a cluster.
func (h hint) provoke(t *testing.T, file string, run told) string {
	t.Helper()
	said := run.text
	if h.alarm != nil {
		cfg, err := config.Load(file, h.sets)
		if err != nil {
			t.Fatal(err)
		}
		said = h.alarm(cfg)
	}
	if !strings.Contains(said, h.says) {
		t.Fatalf("%q: no such advice in\n%s", h.sets, said)
	}
	return said
}

var advisedSet = regexp.MustCompile(`\b[a-z]+(?:\.[a-z_]+)+=[\w.]+`)

// Whoever follows advice gets a run with a tenth less of the trouble, at least. Alarms of a cluster
// are followed in the simulator.
func TestAdviceHelps(t *testing.T) {
	t.Parallel()
	for i, h := range hints {
		if !suite.ShouldRun(t, i == 0) {
			continue
		}
		t.Run(h.says, func(t *testing.T) {
			t.Parallel()
			if h.file == "" {
				h.file = filepath.Join(t.TempDir(), "everyday.yaml")
				if err := os.WriteFile(h.file, []byte(everyday+h.more), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			before := tell(t, h.file, h.sets)
			h.provoke(t, h.file, before)
			followNext(t, before.text)
			after := tell(t, h.file, slices.Concat(h.sets, h.follow, advisedSet.FindAllString(h.says, -1)))
			was, is := h.less(before), h.less(after)
			if t.Logf("%.3g -> %.3g", was, is); !(is < 0.9*was) {
				t.Errorf("%q: it does not help:\n%s%s", h.sets, before.text, after.text)
			}
		})
	}
}

func TestAdviceHelps_Long(t *testing.T) {
	suite.Long(t)
	TestAdviceHelps(t)
}

// followNext runs the command that a run has named as the next one.
func followNext(t *testing.T, printed string) {
	t.Helper()
	if _, next, found := strings.Cut(printed, "\nnext: weir "); found {
		text, err := exec.CommandContext(t.Context(), "sh", "-c", "weir "+strings.TrimSpace(next)+" --out "+t.TempDir()).CombinedOutput()
		if err != nil && !bytes.Contains(text, []byte("diverged")) {
			t.Errorf("weir %s%s", next, text)
		}
	}
}

// With a quorum of 0.8 this game takes 3.0 s in place of 2.0 s.
func TestNoQuorumIsAdvisedForOwnedBlocks(t *testing.T) {
	c, err := config.Load("../configs/waterfill.yaml", []string{inRounds})
	if err != nil {
		t.Fatal(err)
	}
	if text := advice.WaitLess(c, 0, 0) + advice.SpareWorker(c, 2, 0, 0); strings.Contains(text, "quorum") {
		t.Error(text)
	}
}

// The advice for any config is a setting that it takes, and does not have.
func TestAdviceIsAccepted_Long(t *testing.T) {
	suite.Long(t)
	choices := [][]string{
		{"problem.kind=learn", "problem={kind: none, dim: 100}", "problem={kind: waterfill, file: ../configs/waterfill-game.json}"},
		{
			"", inRounds, "aggregate={kind: fedavg, quorum: 0.1}", "aggregate.kind=co2", "aggregate.kind=fedasync",
			"aggregate.weights=identical",
		},
		{"", "compress.kind=topk", "compress={kind: topk, k: 2}", "compress.kind=sign", "compress.feedback=none"},
		{"", "local.steps=1", "local.budget=1s", "local.steps_by_speed=9", "local.pipeline=1"},
		{"", "selection.kind=all", "selection.kind=heteroselect"},
		{"", "outer.kind=adam", "outer.kind=halpern", "staleness.kind=polynomial"},
		{"clients.count=1", "clients.count=2", "clients={count: 12, concurrency: 0}", "clients.count=100"},
	}
	r, followed := rand.New(rand.NewPCG(1, 2)), 0
	for range 150 {
		var sets []string
		for _, of := range choices {
			sets = append(sets, of[r.IntN(len(of))])
		}
		sets = slices.DeleteFunc(sets, func(set string) bool { return set == "" })
		c, err := config.New(sets...)
		if err != nil {
			continue
		}
		for _, text := range []string{
			advice.SendLess(c), advice.WorkMore(c), advice.WaitLess(c, 8, 0), advice.HearLate(c), advice.Remember(c),
			advice.Fresher(c), advice.SelectAll(c), advice.Steady(c), advice.DownloadLess(c),
		} {
			if next := advisedSet.FindAllString(text, -1); next != nil {
				followed++
				if other, err := config.New(append(slices.Clone(sets), next...)...); err != nil || bytes.Equal(other.YAML(), c.YAML()) {
					t.Errorf("%q: %s: %v", sets, text, err)
				}
			}
		}
	}
	if followed < 200 {
		t.Errorf("only %d settings were advised", followed)
	}
}

// A key that a run's messages advise has a case in hints.
func TestAllAdviceIsTested(t *testing.T) {
	tested := fmt.Sprint(hints) + " checkpoint.best evaluate.every stop.target" // these change what is kept or measured
	advised := regexp.MustCompile(`(?m)^[^/]*?"[^"]*?(?:(?:raise|lower|smaller|larger|longer|try|set) ([a-z]+\.[a-z_]+)|\b([a-z]+\.[a-z_]+)=)`)
	for pattern := range strings.FieldsSeq("config/advice/* config/warnings replica/* report/* simulate/* worker/* coordinator/alarms/*") {
		files, err := filepath.Glob("../" + pattern + ".go")
		if err != nil || files == nil {
			t.Fatal(pattern, err)
		}
		for _, file := range slices.DeleteFunc(files, func(f string) bool { return strings.HasSuffix(f, "_test.go") }) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range advised.FindAllStringSubmatch(string(text), -1) {
				if key := m[1] + m[2]; !strings.Contains(tested, key) {
					t.Errorf("%s advises %s, and no test follows that", file, key)
				}
			}
		}
	}
}
