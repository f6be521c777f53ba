package coordinator

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"weir/config"
	"weir/internal/suite/cells"
)

// swarmPlan is one config with one schedule of faults.
type swarmPlan struct {
	Sets  []string
	Nodes int

	Lossy, Spills, Snapshots, Drains, Records bool `json:",omitempty"`

	Exits       bool   `json:",omitempty"` // the nodes exit after the run
	Extends     bool   `json:",omitempty"` // the finished run is resumed with more versions
	IsPlanned   bool   `json:",omitempty"` // all faults are planned stops
	WrongGroups bool   `json:",omitempty"` // the sites' groups are not those of the config
	FirstStart  string `json:",omitempty"` // "nodes first", "interrupted", or "wrong config"
	StartGapMs  int    `json:",omitempty"` // between the starts of two workers
	DiskMs      int    `json:",omitempty"` // the time of a write to a node's log
	Typo        string `json:",omitempty"` // the function that fails from TypoVersion on, until the run is resumed
	TypoVersion uint64 `json:",omitempty"`
	Hang        string `json:",omitempty"` // the program that hangs before the faults; see hangingPrograms
	HangsAtOnce bool   `json:",omitempty"` // in its first call
	EvalMs      int    `json:",omitempty"` // the duration of an evaluation
	Remedy      int    `json:",omitempty"` // chooses among the ways out of a wait

	Faults []swarmFault `json:",omitempty"`
}

type swarmFault struct {
	Kind           string
	Event          string `json:",omitempty"` // a node's log message, for which the fault waits
	AfterMs, ForMs int
	Target         int
}

var swarmBase = []string{"problem={kind: wards}", "clients.count=6", "stop.versions=20", "evaluate.every=7"}

const (
	logisticProblem = "problem={model: {kind: logistic}}"
	fixedDurations  = "clients.durations=[0.3, 0.5, 0.7, 1, 1.3, 2.9]"
)

// runOptions are the settings that package cells does not vary, or that often meet a fault.
var runOptions = []string{
	"evaluate.by=node", "evaluate.by=clients", "evaluate.by=clients", "evaluate.every=1", "evaluate.every=2s", "clients.minimum=2",
	fixedDurations, "clients.link={up: 2Mbit, down: 2Mbit, latency: 20ms}",
	"stop={versions: 0, time: 25s}", "stop={versions: 0, rounds: 8}", "stop.patience=3", "checkpoint.every=5",
	"privacy={kind: client, clip: 0.1}", "clients.concurrency=3",
	"aggregate.kind=fedavg", "aggregate.kind=fedfix", "aggregate.kind=co2", "aggregate.kind=fedbuff", "aggregate.kind=fedasync",
	"aggregate={kind: fedavg, wait_for_all: true}", "aggregate={kind: fedbuff, size: 5}", "aggregate.size=6",
	"local.pipeline=1", "staleness.cutoff=2", "staleness.max=1", "aggregate.separation=2", "aggregate.quorum=0.5", "aggregate.deadline=1s",
	"selection.kind=logged", aggregationProgram, "clients={count: 4, arrivals: [3, 6]}", "clients={count: 4, maximum: 6}",
	"compress.kind=topk", "compress.down.kind=topk", "compress.down.format=int8", "problem.diverged=true", "problem.broken=2",
	"stop={versions: 0, steps: 150}", "local={steps: 3, shorten_slow_rounds: true}",
	"outer.kind=pooled", "local={steps_by_speed: 4}",
}

const aggregationProgram = "aggregate={combine: program, command: [mean]}"

// fiveMethods are the settings of configs/thin-links.yaml.
var fiveMethods = []string{
	"selection.kind=heteroselect", "clients.concurrency=4", "aggregate={kind: fedfix, window: auto, memory: mean}", "staleness.kind=gap",
	"compress={kind: topk, density: 0.15, values: int4, feedback: econtrol, down: {kind: topk, density: 0.1, values: int4, format: int8}}",
}

// plannedOptions leave the result of a synchronous run independent of the order of arrivals.
var plannedOptions = []string{
	"outer.kind=nesterov", "evaluate={by: clients, every: 1}", "aggregate.wait_for_all=true", "checkpoint.every=5",
}

var (
	passingFaults = []string{
		"kill leader", "stop leader", "kill node", "kill all nodes", "stop everything", "kill everything", "cut leader", "wipe node",
		"wipe nodes in turn", "fill node", "kill worker", "stop worker", "cut worker", "wipe worker", "kill all workers",
	}
	lastingFaults = []string{
		"lose worker", "lose worker", "retire worker", "lose leader", "lose worker in a restart", "lose all workers", "operator stop",
	}
	faultEvents = []string{"became leader", "received the problem description", "starting", "committed", "stopped", "run finished"}
)

var listAlgorithmLevels = sync.OnceValue(func() []cells.Cell {
	g, _ := cells.NewGenerator(append([]string{logisticProblem}, swarmBase[1:]...)...)
	return g.Levels("")
})

func pick[V any](r *rand.Rand, from ...V) V { return from[r.IntN(len(from))] }

func drawPlan(seed uint64) swarmPlan {
	r := rand.New(rand.NewPCG(seed, 77))
	oneIn := func(n int) bool { return r.IntN(n) == 0 }
	p := swarmPlan{
		Sets: append(slices.Clone(swarmBase), fmt.Sprint("seed=", seed)), Nodes: pick(r, 1, 1, 3), Spills: oneIn(4), Snapshots: oneIn(2),
		Drains: oneIn(2), Records: oneIn(2), IsPlanned: oneIn(8), StartGapMs: pick(r, 0, 0, 0, r.IntN(8), r.IntN(8000)), Remedy: r.IntN(6),
		FirstStart: pick(r, "interrupted", "wrong config", "", "", "", "", "", "", "", "", "", ""), DiskMs: pick(r, 0, r.IntN(40)),
	}
	if oneIn(5) {
		p.Sets[0] = logisticProblem
	}
	if p.IsPlanned {
		p.addIfValid("aggregate.kind=" + pick(r, "fedavg", "fedavg", "fedbuff", "fedfix"))
		p.addIfValid(pick(r, plannedOptions...))
		for range 1 + r.IntN(3) {
			p.drawFault(r, "stop everything", "stop everything", "stop all workers")
		}
		return p
	}
	p.drawConfig(r)
	p.drawOracleConfig(seed)
	p.drawCrowd(seed)
	p.drawScript(seed)
	p.Lossy, p.Extends = oneIn(3), oneIn(5) && !strings.Contains(p.Sets[0], "is_script")
	p.Exits = oneIn(6) && !p.Extends && p.Typo == ""
	for range r.IntN(4) {
		p.drawFault(r, passingFaults...)
	}
	if oneIn(2) {
		p.drawFault(r, lastingFaults...)
	}
	p.drawTrainerFaults(seed)
	p.drawHang(seed)
	p.drawSlowness(seed)
	p.EvalMs = pick(r, 0, 0, 30, 700)
	return p
}

func (p *swarmPlan) drawConfig(r *rand.Rand) {
	switch kind := r.IntN(8); {
	case kind == 0:
		p.addIfValid(fiveMethods...)
	case p.Sets[0] == logisticProblem:
		if kind > 4 {
			p.addIfValid("privacy={kind: client, clip: 0.1}")
		}
	case kind < 3:
		p.Sets[0] = "problem={kind: wards, script_rounds: 4, more_rounds: 2}"
		p.addIfValid(pick(r, nil, []string{"evaluate.by=clients", "stop.versions=100"})...)
	case kind == 3:
		p.Sets[0] = fmt.Sprintf("problem={kind: wards, script_rounds: %d}", pick(r, 0, 12))
		p.addIfValid(fmt.Sprintf("aggregate={secure: true, groups: %d}", pick(r, 1, 2)))
		if p.WrongGroups = r.IntN(3) == 0; p.WrongGroups { // so that the stop may fall into the opening
			p.StartGapMs, p.DiskMs, p.FirstStart = r.IntN(12), 1+r.IntN(10), "nodes first"
		}
	case kind == 5:
		p.addIfValid("aggregate={kind: fedavg, wait_for_all: true}")
	case kind == 4:
		p.addIfValid(pick(r, "problem.broken=2", "problem.diverged=true"), "stop.versions=40")
		p.addIfValid(pick(r, "aggregate.kind=fedavg", "aggregate.kind=co2", "aggregate={kind: fedbuff, size: 6}"))
		p.addIfValid(pick(r, nil, nil, []string{fixedDurations})...)
	}
	if r.IntN(2) == 0 {
		p.addIfValid("checkpoint.every=2")
		p.addIfValid("checkpoint.best=variance")
		p.addIfValid("checkpoint.best=test_accuracy")
	}
	for range r.IntN(8) {
		p.addIfValid(pick(r, runOptions...))
	}
	for range r.IntN(4) {
		p.addIfValid(pick(r, listAlgorithmLevels()...).Sets()...)
	}
	if r.IntN(5) == 0 {
		p.Typo, p.TypoVersion = pick(r, "train", "evaluate", "select", "combine"), pick[uint64](r, 1, 3, 8, 18)
		p.addIfValid(map[string][]string{
			"select": {"selection.kind=logged"}, "combine": {aggregationProgram}, "evaluate": pick(r, nil, []string{"evaluate.by=node"}),
		}[p.Typo]...)
	}
}

// drawCrowd gives a few plans 32 workers, whose rounds end together, and whose updates exceed the leader's budget
// for uploads. It has a random stream of its own, so that the other seeds keep their plans.
func (p *swarmPlan) drawCrowd(seed uint64) {
	r := rand.New(rand.NewPCG(seed, 105))
	if r.IntN(100) != 0 {
		return
	}
	p.Sets, p.WrongGroups, p.Typo, p.TypoVersion, p.Records = p.Sets[:len(swarmBase)+1], false, "", 0, false
	p.Sets[0], p.StartGapMs = "problem={kind: none, dim: 140000}", p.StartGapMs/16
	p.Sets = append(p.Sets, "clients={count: 64, concurrency: 64, speed: {kind: fixed, median: 3s}}", "stop.versions=3",
		pick(r, "aggregate.kind=fedavg", "aggregate={kind: fedbuff, size: 48}"))
}

func (p *swarmPlan) drawFault(r *rand.Rand, kinds ...string) {
	f := swarmFault{
		Kind: pick(r, kinds...), AfterMs: r.IntN(pick(r, 500, 4000, 9000)), ForMs: r.IntN(pick(r, 300, 3000, 20000)), Target: r.IntN(6),
	}
	if !p.IsPlanned && r.IntN(4) == 0 {
		f.Event, f.AfterMs = pick(r, faultEvents...), r.IntN(4)
	}
	p.Faults = append(p.Faults, f)
}

func (p *swarmPlan) addIfValid(sets ...string) {
	if more := slices.Concat(p.Sets, sets); isSwarmConfig(more) {
		p.Sets = more
	}
}

func isSwarmConfig(sets []string) bool {
	cfg, err := config.New(sets...)
	_, isWards := cfg.Problem.Config.(wards)
	return err == nil && (!isWards || !cfg.Privacy.Enabled() && cfg.Clients.Capacity() <= 6)
}

func (p *swarmPlan) harmsWorkers() bool {
	return slices.ContainsFunc(p.Faults, func(f swarmFault) bool {
		return strings.Contains(f.Kind, "worker") || strings.Contains(f.Kind, "everything") || f.Kind == "cut leader" && p.Nodes == 1
	})
}

// listSmaller returns the plans that lack one fault, setting or option of p.
func (p *swarmPlan) listSmaller() (all []swarmPlan) {
	add := func(change func(q *swarmPlan)) {
		q := *p
		q.Sets, q.Faults = slices.Clone(p.Sets), slices.Clone(p.Faults)
		if change(&q); isSwarmConfig(q.Sets) && fmt.Sprint(q) != fmt.Sprint(*p) {
			all = append(all, q)
		}
	}
	for i := range p.Faults {
		add(func(q *swarmPlan) { q.Faults = slices.Delete(q.Faults, i, i+1) })
	}
	for i := len(swarmBase) + 1; i < len(p.Sets); i++ {
		add(func(q *swarmPlan) { q.Sets = slices.Delete(q.Sets, i, i+1) })
	}
	add(func(q *swarmPlan) { q.Nodes = 1 })
	add(func(q *swarmPlan) { q.EvalMs = 0 })
	add(func(q *swarmPlan) { q.Hang, q.HangsAtOnce = "", false })
	add(func(q *swarmPlan) { q.Lossy, q.DiskMs = false, 0 })
	add(func(q *swarmPlan) { q.Spills, q.Snapshots = false, false })
	add(func(q *swarmPlan) { q.Exits, q.Extends = false, false })
	add(func(q *swarmPlan) { q.FirstStart, q.StartGapMs = "", 0 })
	add(func(q *swarmPlan) { q.Typo, q.TypoVersion = "", 0 })
	return all
}
