package cells

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"weir/config"
	"weir/internal/suite"
	"weir/kind"
	"weir/problem"
	"weir/simulate"
)

// fleet has unequal speeds and latency. Every way to train adds unequal sizes.
var fleet = []string{
	"clients={count: 4, concurrency: 4, speed: {kind: lognormal, median: 500ms, sigma: 1}, link: {latency: 5ms}}",
	"stop.versions=16", "evaluate.every=100",
}

const builtIn = "problem={model: {kind: logistic}, partition: {kind: dirichlet, alpha: 0.5}}"

// contexts are the settings in which a key may show its effect.
var contexts = slices.Concat([]Cell{
	{},
	{"aggregate.kind": "fedavg", "clients.concurrency": "2"},
	{"aggregate.kind": "fedavg", "clients.concurrency": "2", "selection.kind": "heteroselect"},
	{ // only the value decides
		"aggregate.kind": "fedavg", "clients.concurrency": "2", "selection.kind": "heteroselect", "selection.temperature": "0.01",
		"selection.weights.diversity": "0", "selection.weights.fairness": "0", "selection.weights.staleness": "0",
	},
	{"aggregate.kind": "fedavg", "clients.concurrency": "2", "selection.kind": "heteroselect", "compress.kind": "topk"},
	{"aggregate.kind": "fedavg", "clients.concurrency": "2", "compress.kind": "topk", "selection.adapt_density": "true"},
	{"aggregate.kind": "fedbuff", "aggregate.size": "2"},
	{"aggregate.kind": "fedbuff", "aggregate.size": "2", "staleness.factors": "[1, 0.5]"}, // a Flower app's own policy is synchronous
	{"aggregate.kind": "fedavg", "aggregate.quorum": "0.5"},
	{"aggregate.kind": "fedavg", "compress.kind": "topk"},
	{"aggregate.kind": "co2", "outer.phi": "0.001"},
	{"compress.down.kind": "topk", "compress.down.density": "0.25"},
	{"staleness.kind": "hinge", "staleness.b": "0"},
	{"local.steps": "4", "clients.durations": "[1, 1, 1, 9]"},
}, prerequisites[1:])

// withoutEffect has the keys and choices for which no context here changes the model, with the reason.
var withoutEffect = map[string]string{
	"local.optimizer=sgd":         "it is the only choice",
	"compress.budget(ef21)":       "it limits memory, and must change no result",
	"compress.down.format=packed": "it is lossless, and changes only the bytes",
	"aggregate.wait_for_all=true": "it matters only when a client is absent or fails",
	"selection.kind=all":          "it needs every client to train, and then no kind has a choice to make",
}

// levelsOfPrograms need a program. python/tests/test_gain.py has the effects of those of a prepared script.
var levelsOfPrograms = []string{
	"local.overlap", "compress.min_parameters", "aggregate.weights=block", "outer.kind=gain", "outer.raise_rate=true",
}

// outcome is what a user sees of a run.
type outcome struct {
	digest  string // empty if the run was refused
	printed string // warnings and errors
	dir     string
}

// way is a way to train.
type way struct {
	name     string
	simulate func(sets []string) outcome
	outcomes sync.Map // by the cell's settings: func() outcome
}

func (w *way) run(c Cell) outcome {
	run, _ := w.outcomes.LoadOrStore(strings.Join(c.Sets(), "\n"), sync.OnceValue(func() outcome { return w.simulate(c.Sets()) }))
	return run.(func() outcome)()
}

// change is two configs that differ in one key.
type change struct{ from, to Cell }

// effectCell is a key, or one choice of a key, with the changes that may show its effect.
type effectCell struct {
	name, key string
	changes   func(yield func(change) bool)
}

func resolve(c Cell, problemSet string) []byte {
	cfg, err := config.New(slices.Concat(fleet, []string{problemSet}, c.Sets())...)
	if err != nil {
		return nil
	}
	return cfg.Shared()
}

// generateEffectCells returns a cell for every choice of every algorithm key, and for every other such key.
func generateEffectCells(problemSet string) (all []effectCell) {
	for _, d := range describeAlgorithmKeys() {
		choices := listChoices(&d)
		for _, choice := range choices {
			all = append(all, effectCell{d.Name + "=" + choice, d.Name, listChanges(&d, problemSet, []string{choice}, choices)})
		}
		if len(choices) == 0 && !d.IsSection() {
			values := []string{"2", "0.5", "1s", "0.01", "1", "3", "100"}
			if d.Default.CanFloat() && !d.Default.IsZero() {
				values = slices.Insert(values, 0, fmt.Sprint(d.Default.Float()/2))
			}
			switch d.Name { // the lists
			case "clients.arrivals":
				values = []string{"[3]"}
			case "local.lr_changes":
				values = []string{"0.01 from 1"}
			case "staleness.factors":
				values = []string{d.Example, "[1, 0.5]"}
			}
			name := d.Name
			if d.Chooser != "" && d.Chooser != "problem.kind" {
				name += "(" + d.Kinds[0] + ")"
			}
			all = append(all, effectCell{name, d.Name, listChanges(&d, problemSet, values, values)})
		}
	}
	return all
}

// listChanges compares each value with the default in every context. Where the value is the default,
// or the key has none, it takes the first alternative instead.
func listChanges(d *kind.Described, problemSet string, values, alternatives []string) func(func(change) bool) {
	own := Cell{}
	if d.Chooser != "" && d.Chooser != "problem.kind" {
		own[d.Chooser] = d.Kinds[0]
	}
	return func(yield func(change) bool) {
		for _, value := range values {
			for _, context := range contexts {
				unset := own.with(context)
				if unset == nil {
					continue
				}
				delete(unset, d.Name)
				to := unset.with(Cell{d.Name: value})
				resolved := resolve(to, problemSet)
				for i := -1; resolved != nil && i < len(alternatives); i++ {
					from := maps.Clone(unset)
					delete(from, strings.TrimSuffix(d.Name, "kind")+"versions") // only one kind of schedule has this key
					delete(from, strings.TrimSuffix(d.Name, "kind")+"factors")  // and only one kind of discount
					if i >= 0 {
						from[d.Name] = alternatives[i]
					}
					if other := resolve(from, problemSet); other != nil && !bytes.Equal(other, resolved) {
						if !yield(change{from, to}) {
							return
						}
						break
					}
				}
			}
		}
	}
}

// findEffect returns what shows that a cell's key is not silently ignored, or "" if nothing does.
func (w *way) findEffect(c effectCell) string {
	effect := "refused"
	for change := range c.changes {
		from, to := w.run(change.from), w.run(change.to)
		name := strings.Replace(c.key, "schedule.kind", "schedule", 1)
		_, isToDefault := change.from[c.key] // a default is never named, so the alternative must be
		switch isNamed := strings.Contains(to.printed, name); {
		case from.digest != "" && to.digest != "" && from.digest != to.digest:
			return "changes the model"
		case isNamed && to.digest == "":
			return "refused"
		case isNamed || isToDefault && from.digest != "" && strings.Contains(from.printed, name):
			return "warning"
		}
		effect = ""
	}
	return effect
}

func requireEffects(t *testing.T, w *way, problemSet string, keys *regexp.Regexp) {
	t.Helper()
	var mu sync.Mutex
	counts := map[string]int{}
	t.Cleanup(func() { t.Logf("%s: %v", w.name, counts) })
	for _, c := range generateEffectCells(problemSet) {
		if !keys.MatchString(c.key) {
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			effect := "exception"
			if withoutEffect[c.name] == "" {
				effect = w.findEffect(c)
			}
			if effect == "" {
				t.Errorf("%s changes no model, and weir does not name it", c.name)
			}
			needsProgram := slices.Contains(levelsOfPrograms, c.name)
			if effect == "refused" && problemSet == builtIn && !needsProgram {
				t.Errorf("no valid config has %s: extend contexts", c.name)
			}
			mu.Lock()
			defer mu.Unlock()
			counts[cmp.Or(effect, "failed")]++
		})
	}
}

// Every key of the algorithm changes the model that a built-in problem trains, or weir names the key.
func TestEveryKeyHasAnEffect_Long(t *testing.T) {
	suite.Long(t)
	datasets := new(sync.Map)
	requireEffects(t, &way{name: "built in", simulate: func(sets []string) outcome {
		cfg, err := config.New(slices.Concat(fleet, []string{builtIn}, sets)...)
		if err != nil {
			return outcome{printed: err.Error()}
		}
		result, err := simulate.Run(t.Context(), cfg, simulate.Options{Machine: problem.Machine{Shared: datasets}})
		if err != nil {
			return outcome{printed: err.Error()}
		}
		return outcome{digest: result.Summary.ModelDigest, printed: fmt.Sprint(cfg.Warnings())}
	}}, builtIn, algorithmKeyPattern)
}

// trainerKeyPattern matches the keys that reach a program, or depend on what it reports. All others
// act on the vectors, whichever program has made them.
var trainerKeyPattern = regexp.MustCompile(
	`^local\.[a-z_]+$|^local\.schedule\.kind|^selection\.(kind|value|weights\.value)|^staleness\.kind|^aggregate\.weights`)

// The same holds for every Python API, and selection and staleness act in their published directions.
func TestEveryKeyHasAnEffectInPython_Full(t *testing.T) {
	suite.Full(t)
	h := newHost(t)
	for _, api := range []string{"trainer", "join", "lightning", "hf", "flower"} {
		t.Run(api, func(t *testing.T) {
			keys := trainerKeyPattern
			if api == "trainer" {
				keys = algorithmKeyPattern
			}
			w := h.newWay(t, api)
			if o := w.run(Cell{}); o.digest == "" || strings.Contains(o.printed, "local.") {
				t.Fatalf("with the defaults: %s", o.printed)
			}
			requireEffects(t, w, "problem={kind: program, command: [python]}", keys)
			requireDirections(t, w)
		})
	}
}

// requireDirections relies on the programs in testdata, whose client 3 has by far the largest loss,
// although it has the least data.
func requireDirections(t *testing.T, w *way) {
	t.Helper()
	for _, selection := range []string{"heteroselect", "powerofchoice", "oort"} {
		rounds := map[float64]int{}
		c := Cell{"aggregate.kind": "fedavg", "clients.concurrency": "1", "selection.kind": selection, "stop.versions": "40"}
		if selection == "powerofchoice" { // it draws its candidates by size, and so would seldom consider client 3
			c["selection.candidates"] = "4"
		}
		o := w.run(c)
		for _, row := range readUpdates(t, o, "client") {
			rounds[row[0]]++
		}
		if rounds[3] <= max(rounds[0], rounds[1], rounds[2]) {
			t.Errorf("%s does not prefer the client with the largest loss: %v", selection, rounds)
		}
	}
	weights := map[float64]float64{}
	o := w.run(Cell{"aggregate": "{kind: fedbuff, size: 1, weights: identical}", "staleness.kind": "polynomial"})
	for _, row := range readUpdates(t, o, "staleness", "weight") {
		weights[row[0]] = row[1]
	}
	stalenesses := slices.Sorted(maps.Keys(weights))
	for i := 1; i < len(stalenesses); i++ {
		if weights[stalenesses[i]] >= weights[stalenesses[i-1]] {
			t.Errorf("a staler update does not count less: %v", weights)
		}
	}
	if len(weights) < 2 {
		t.Errorf("all updates are equally stale: %v", weights)
	}
}
