package config

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"weir/aggregate"
	"weir/compress"
	"weir/fleet"
	"weir/fleet/speed"
	"weir/internal/suite"
	"weir/kind"
	"weir/outer"
	"weir/problem/quadratic"
)

// read loads text as if it stood in x.yaml.
func read(t *testing.T, text string, sets ...string) (Config, error) {
	t.Helper()
	return load("x.yaml", []byte(text), sets)
}

func TestFaultsSayWhereAndWhatWouldBeRight(t *testing.T) {
	for _, test := range []struct {
		name, text string
		sets       []string
		want       string
	}{
		{"unknown key", "seeed: 3", nil, `x.yaml:1: seeed: unknown key (did you mean seed?)`},
		{
			"unknown key below", "aggregate:\n  kind: fedfix\n  windwo: 3s", nil,
			`x.yaml:3: aggregate.windwo: unknown key (did you mean window?)`,
		},
		{
			"key of another section", "clients: {window: 3s}", nil,
			`x.yaml:1: clients.window: unknown key here (did you mean aggregate.window?)`,
		},
		{"nothing is near", "evaluate: {banana: 1}", nil, `x.yaml:1: evaluate.banana: unknown key; evaluate has by, every, only, split`},
		{"wrong type", "clients:\n  count: ten", nil, `x.yaml:2: clients.count: "ten": must be a whole number`},
		{"fraction for a count", "clients: {count: 1.5}", nil, `x.yaml:1: clients.count: "1.5": must be a whole number`},
		{"quoted number", "clients: {count: '5'}", nil, `x.yaml:1: clients.count: "5": must be written without quotes`},
		{"a tab", "clients:\n\tcount: 5", nil, `x.yaml:2: is indented with a tab: YAML requires spaces`},
		{"Markdown", "```yaml\nseed: 1\n```", nil, `x.yaml:1: is a Markdown code fence: remove the line`},
		{
			"too large to hold", "clients: {count: 99999999999999999999}", nil,
			`x.yaml:1: clients.count: "99999999999999999999": must be a whole number`,
		},
		{"list for a value", "seed: [1]", nil, `x.yaml:1: seed: must be a single value, not a list or a section`},
		{
			"value for a section", "local: 3", nil,
			`x.yaml:1: local: "3": must be a section with the keys optimizer, lr, momentum, weight_decay, clip, batch, epochs, steps, steps_by_speed, budget, prox, pipeline, start, overlap, schedule, shorten_slow_rounds, lr_changes`,
		},
		{"value for a list", "clients: {durations: 3}", nil, `x.yaml:1: clients.durations: "3": must be a list such as [1, 2]`},
		{"element of a list", "problem: {model: {hidden: [8, x]}}", nil, `x.yaml:1: problem.model.hidden[1]: "x": must be a whole number`},
		{"empty value", "name:\nseed: 1", nil, `x.yaml:1: name: has no value`},
		{"set twice", "seed: 1\nname: a\nseed: 2", nil, `x.yaml:3: seed: is set twice, first on line 1`},
		{"anchor", "seed: &s 1", nil, `x.yaml:1: seed: YAML anchors, aliases and tags are not supported: write the value itself`},
		{"not YAML", "seed: 1\nclients: [", nil, `x.yaml:2: is not YAML: while parsing a flow node: did not find expected node content`},
		{"two documents", "seed: 1\n---\nseed: 2", nil, `x.yaml:3: a config must be a single YAML document: remove the --- separator`},
		{"deep", strings.Repeat("[", 1_000_000), nil, `x.yaml:1: is nested more than 64 deep`},
		{
			"a duration that is no time", "clients: {count: 1, durations: [quick]}", nil,
			`x.yaml:1: clients.durations[0]: "quick": must be a number of seconds`,
		},
		{"not a number", "local: {lr: .nan}", nil, `x.yaml:1: local.lr: ".nan": must be a number`},
		{"NaN", "local: {lr: NaN}", nil, `x.yaml:1: local.lr: "NaN": must be a finite number`},
		{"infinite", "clients: {durations: [1, Inf]}", nil, `x.yaml:1: clients.durations[1]: "Inf": must be a finite number`},
		{"negative", "clients: {away: -1s}", nil, `x.yaml:1: clients.away: "-1s": must not be negative`},
		{
			"duration without a unit", "clients: {away: 10}", nil,
			`x.yaml:1: clients.away: "10": must be a duration such as 500ms, 30s or 2h`,
		},
		{
			"bytes for bits", "clients: {link: {up: 10MB}}", nil,
			`x.yaml:1: clients.link.up: "10MB": must be a bandwidth in bits a second such as 10Mbit or 1Gbit, or 0 for unlimited`,
		},

		{
			"window of nothing", "aggregate:\n  kind: fedfix\n  window: 0s", nil,
			`x.yaml:3: aggregate.window: "0s": must be longer than zero (try 30s, or median)`,
		},
		{
			"unknown kind", "aggregate: {kind: fedfx}", nil,
			`x.yaml:1: aggregate.kind: "fedfx": must be one of fedavg, fedasync, fedbuff, fedfix, co2, program, adaptive (did you mean fedfix?)`,
		},
		{
			"a norm below the median", "aggregate: {max_norm: 0.5x}", nil,
			`x.yaml:1: aggregate.max_norm: "0.5x": must be a norm such as 5, a multiple of the clients' median of at least 1 such as 12x, or 0 for no bound`,
		},
		{
			"no evaluations", "evaluate: {every: 0}", nil,
			`x.yaml:1: evaluate.every: "0": must be a number of versions such as 5, or a time such as 10s`,
		},
		{
			"a negative norm", "aggregate: {max_norm: -3}", nil,
			`x.yaml:1: aggregate.max_norm: "-3": must be a norm such as 5, a multiple of the clients' median of at least 1 such as 12x, or 0 for no bound`,
		},
		{
			"unknown data set", "problem: {dataset: 'arff:x'}", nil,
			`x.yaml:1: problem.dataset: "arff:x": must be csv:PATH, parquet:PATH, jsonl:PATH, xlsx:PATH, leaf:PATH, idx:PATH, libsvm:PATH, npz:PATH or text:PATH`,
		},
		{"dirichlet alpha", "problem: {partition: {alpha: 0}}", nil, `x.yaml:1: problem.partition.alpha: "0": must be above 0`},
		{"fedasync alpha", "aggregate: {kind: fedasync, alpha: 0}", nil, `x.yaml:1: aggregate.alpha: "0": must be above 0 and at most 1`},
		{
			"in flight", "clients: {count: 5, concurrency: 6}", nil,
			`x.yaml:1: clients.concurrency: "6": must be at most clients.count, which is 5`,
		},
		{
			"fedbuff size", "clients: {count: 5}\naggregate: {kind: fedbuff, size: 6}", nil,
			`x.yaml:2: aggregate.size: "6": must be at most clients.count, which is 5`,
		},
		{
			"file of a quadratic", "problem:\n  kind: quadratic", nil,
			`x.yaml:1: problem.file: kind quadratic needs a JSON file with A, c and theta0`,
		},
		{
			"a duration for each", "clients: {count: 3, durations: [1, 2]}", nil,
			`x.yaml:1: clients.durations: has 2 durations for 3 clients: must have one per client`,
		},
		{
			"durations and speed", "clients:\n  durations: [1]\n  speed: {kind: fixed}", nil,
			`x.yaml:3: clients.speed: cannot be set together with clients.durations: keep one of the two`,
		},
		{
			"epochs and steps", "local:\n  epochs: 1\n  steps: 3", nil,
			`x.yaml:3: local.steps: cannot be set together with local.epochs: keep one of the two`,
		},
		{"no work", "local: {steps: 0}", nil, `x.yaml:1: local.steps: "0": must be above 0: a round needs at least one training step`},
		{"who never delivers", "clients: {dropout: 1}", nil, `x.yaml:1: clients.dropout: "1": must be at least 0 and below 1`},
		{
			"a target out of range", "stop: {versions: 0, target: {metric: test_accuracy, value: 1.5}}", nil,
			`x.yaml:1: stop.target.value: "1.5": must be above 0 and at most 1`,
		},
		{"a target below all losses", "stop: {target: {metric: loss, value: 0}}", nil, `x.yaml:1: stop.target.value: "0": must be above 0`},
		{
			"a target that nothing measures", "problem: {kind: none}\nstop: {target: {metric: loss, value: 1}}", nil,
			`x.yaml:2: stop.target.metric: "loss": problem.kind none reports no metrics: remove this key`,
		},
		{
			"a target of another split", "evaluate: {split: validation}\nstop: {target: {metric: test_accuracy, value: 0.5}}", nil,
			`x.yaml:2: stop.target.metric: "test_accuracy": is not measured when evaluate.split is validation`,
		},
		{
			"a target of a convex model", "stop: {target: {metric: grad_norm, value: 0.1}}", nil,
			`x.yaml:1: stop.target.metric: "grad_norm": is only measured for a convex model: problem.model.kind must be logistic`,
		},
		{
			"a target without a metric", "stop: {target: {value: 0.5}}", nil,
			`x.yaml:1: stop.target.value: "0.5": needs stop.target.metric, the metric that must reach this value`,
		},

		{
			"a key that the kind does not use", "aggregate:\n  kind: fedfix\n  deadline: 3s", nil,
			`x.yaml:3: aggregate.deadline: "3s": needs aggregate.kind fedavg, co2 or program, not fedfix`,
		},
		{
			"of a kind that is the default", "compress:\n  density: 0.1", nil,
			`x.yaml:2: compress.density: "0.1": needs compress.kind topk, blocktopk or randk, not identity`,
		},
		{
			"a section that the kind does not use", "problem: {kind: quadratic, file: q.json, model: {hidden: [3]}}", nil,
			`x.yaml:1: problem.model: needs problem.kind learn, not quadratic`,
		},
		{
			"by --set", "aggregate: {kind: fedavg}",
			[]string{"aggregate.size=3"},
			`--set aggregate.size=3: needs aggregate.kind fedbuff or adaptive, not fedavg`,
		},
		{
			"by --set, below a section", "problem: {kind: none}",
			[]string{"problem.model.kind=mlp"},
			`--set problem.model.kind=mlp: needs problem.kind learn, not none`,
		},
		{
			"of neither the file's kind nor the new one", "aggregate: {kind: fedavg, size: 3}",
			[]string{"aggregate.kind=fedfix"},
			`x.yaml:1: aggregate.size: "3": needs aggregate.kind fedbuff or adaptive, not fedfix`,
		},

		{"no end", "stop: {versions: 0}", nil, `x.yaml:1: stop: no stopping condition: set stop.versions, stop.rounds, stop.steps, stop.time or stop.target`},
		{"fault of another package", "outer: {kind: sgd, lr: 0}", nil, `x.yaml:1: outer.lr: "0": must be above 0`},
		{
			"selection", "selection: {kind: hetroselect}", nil,
			`x.yaml:1: selection.kind: "hetroselect": must be one of random, all, size, powerofchoice, oort, heteroselect, program (did you mean heteroselect?)`,
		},
		{
			"a component's weight", "selection: {kind: heteroselect, weights: {value: -1}}", nil,
			`x.yaml:1: selection.weights.value: "-1": must be between 0 and 1000000`,
		},
		{
			"cold", "selection: {kind: heteroselect, temperature: 0}", nil,
			`x.yaml:1: selection.temperature: "0": must be between 0.01 and 1000000`,
		},
		{
			"density of a dense update", "selection: {kind: heteroselect, adapt_density: true}", nil,
			`x.yaml:1: selection.adapt_density: "true": needs compress.kind topk or blocktopk, which can send less than compress.density`,
		},
		{"split", "evaluate: {split: train}", nil, `x.yaml:1: evaluate.split: "train": must be one of test, validation`},
		{
			"the name of the parent folder", "name: ..", nil,
			`x.yaml:1: name: "..": must be a valid folder name: not empty, at most 100 bytes`,
		},

		{
			"who works ahead chooses its base", "local: {pipeline: 1}\nstaleness: {cutoff: 3}", nil,
			`x.yaml:2: staleness.cutoff: "3": must be 0 with local.pipeline 1: pipelined clients choose their own base version`,
		},
		{
			"who works ahead is never free", "clients: {count: 5, concurrency: 3}\nlocal: {pipeline: 1}", nil,
			`x.yaml:1: clients.concurrency: "3": must be 0 (all clients) with local.pipeline 1: pipelined clients train continuously`,
		},
		{
			"co2 works ahead", "aggregate: {kind: co2}\nclients: {dropout: 0.1}", nil,
			`x.yaml:2: clients.dropout: "0.1": must be 0 with aggregate.kind co2, unless local.pipeline is 0: dropouts are not simulated for pipelined clients`,
		},
		{
			"beside an unreadable key", "seed: x\nlocal: {lr: 0}", nil,
			"x.yaml:1: seed: \"x\": must be a whole number that is not negative\nx.yaml:2: local.lr: \"0\": must be above 0",
		},
		{
			"in the section of an unreadable key",
			"selection: {kind: heteroselect, weights: {value: 0, diversity: 0, fairness: 0, staleness: 0, speed: x}}", nil,
			`x.yaml:1: selection.weights.speed: "x": must be a number`,
		},
		{"two rounds ahead", "local: {pipeline: 2}", nil, `x.yaml:1: local.pipeline: "2": must be between 0 and 1`},
		{
			"prediction of nothing", "local: {start: predicted}", nil,
			`x.yaml:1: local.start: "predicted": must be newest unless local.pipeline is 1: no update is in flight to predict from`,
		},
		{
			"prediction of a part", "aggregate: {kind: fedfix}\nlocal: {start: predicted, pipeline: 1}", nil,
			`x.yaml:2: local.start: "predicted": must be newest with aggregate.kind fedfix: clients can predict the next version only in synchronous rounds`,
		},
		{
			"prediction of adam", "aggregate: {kind: co2}\nlocal: {start: predicted}\nouter: {kind: adam}", nil,
			`x.yaml:3: outer.kind: "adam": must be co2 or sgd with local.start predicted: clients must simulate the server optimiser`,
		},
		{"a phi of 0", "outer: {kind: co2, phi: 0}", nil, `x.yaml:1: outer.phi: "0": must be a number above 0, or relative`},
		{
			"an unknown penalty", "outer: {kind: co2, penalty: gap}", nil,
			`x.yaml:1: outer.penalty: "gap": must be one of constant, gap-elementwise, gap-norm`,
		},

		{
			"set", "aggregate: {kind: fedfix}",
			[]string{"aggregate.window=0s"},
			`--set aggregate.window=0s: must be longer than zero (try 30s, or median)`,
		},
		{"set, unknown", "", []string{"aggregate.wndow=1s"}, `--set aggregate.wndow=1s: unknown key (did you mean window?)`},
		{"set, below a value", "", []string{"seed.x=1"}, `--set seed.x=1: unknown key; seed has no keys below it`},
		{
			"set, a section", "",
			[]string{"aggregate={kind: fedfix, window: 0s}"},
			`--set aggregate={kind: fedfix, window: 0s}: aggregate.window: must be longer than zero (try 30s, or median)`,
		},
		{"set, no value", "", []string{"seed="}, `--set seed=: has no value`},
		{"set, no key", "", []string{"seed"}, `--set seed: must be key=value, such as stop.versions=10`},
		{"set, wrong type", "seed: 1", []string{"seed=x"}, `--set seed=x: must be a whole number that is not negative`},
	} {
		t.Run(test.name, func(t *testing.T) {
			_, err := read(t, test.text, test.sets...)
			if err == nil {
				t.Fatalf("no fault found, want %s", test.want)
			}
			if diff := cmp.Diff(test.want, err.Error()); diff != "" {
				t.Errorf("(-want +got)\n%s", diff)
			}
			if _, ok := errors.AsType[*Error](err); !ok {
				t.Errorf("%T is no *Error", err)
			}
		})
	}
}

func TestEveryFaultIsListedByLine(t *testing.T) {
	_, err := read(t, "stop: {versions: 0}\nlocal: {lr: 0}\nclients: {count: 5, concurrency: 6}", "outer.lr=0")
	want := []string{"x.yaml:1: stop:", "x.yaml:2: local.lr:", "x.yaml:3: clients.concurrency:", "--set outer.lr=0:"}
	lines := strings.Split(err.Error(), "\n")
	if len(lines) != len(want) {
		t.Fatalf("got %d faults, want %d:\n%v", len(lines), len(want), err)
	}
	for i, line := range lines {
		if !strings.HasPrefix(line, want[i]) {
			t.Errorf("fault %d is %s, want %s", i, line, want[i])
		}
	}
}

func TestDefaultsFollowFromWhatIsSet(t *testing.T) {
	for _, test := range []struct {
		name, text string
		sets       []string
		check      func(Config) bool
	}{
		{"nothing set", "", nil, func(c Config) bool {
			return c.Name == "x" && c.Clients.Count == 100 && c.Aggregate.Policy == aggregate.FedBuff{Size: 2}
		}},
		{"steps replace epochs", "local: {steps: 5}", nil, func(c Config) bool { return c.Local.Steps == 5 && c.Local.Epochs == 0 }},
		{"a later choice replaces an earlier one", "local: {steps: 5}", []string{"local.budget=2s"}, func(c Config) bool {
			return c.Local.Steps == 0 && c.Local.Epochs == 0 && c.Local.Budget.Seconds() == 2
		}},
		{"durations count the clients", "clients: {durations: [1, 2, 3]}", nil, func(c Config) bool {
			return c.Clients.Count == 3 && c.Clients.Concurrency == 3 && !strings.Contains(string(c.YAML()), "speed")
		}},
		{"speed replaces durations", "clients: {durations: [1, 2], count: 2}", []string{"clients.speed.kind=fixed"}, func(c Config) bool {
			return c.Clients.Durations == nil && c.Clients.Speed == fleet.Speed{Distribution: speed.Fixed{Median: Duration(time.Second)}}
		}},
		{"few clients are all in flight", "clients: {count: 4}", nil, func(c Config) bool { return c.Clients.Concurrency == 4 }},
		{"all selects all", "selection: {kind: all}", nil, func(c Config) bool { return c.Clients.Concurrency == 100 }},
		{"a time bound alone", "stop: {time: 2h}", nil, func(c Config) bool { return c.Stop.Versions == 0 }},
		{
			"nesterov is DiLoCo's", "outer: {kind: nesterov}", nil,
			func(c Config) bool { return c.Outer.Optimiser == outer.Nesterov{LR: 0.7, Momentum: 0.9, Every: 1} },
		},
		{
			"a rate that is set stays", "outer: {kind: nesterov, lr: 0.5}", nil,
			func(c Config) bool { return c.Outer.Optimiser == outer.Nesterov{LR: 0.5, Momentum: 0.9, Every: 1} },
		},
		{"exponents need no dot", "local: {lr: 1e-3}", nil, func(c Config) bool { return c.Local.LR == 1e-3 }},
		{
			"a sparse compressor makes up for what it leaves out", "compress: {kind: topk}\naggregate: {kind: fedfix}", nil,
			func(c Config) bool {
				return c.Compress.Feedback == compress.EC{Beta: 1} &&
					c.Compress.Compressor == compress.TopK{Share: compress.Share{Density: 0.03, Values: compress.Int4}}
			},
		},
		{"in rounds with the server's mean memory", "compress: {kind: topk}\naggregate: {kind: fedavg}", nil, func(c Config) bool {
			return c.selectedKinds()["compress.feedback"] == "econtrol" && c.Compress.Mean()
		}},
		{"but not in DiLoCo", "compress: {kind: quant}\naggregate: {kind: fedavg}\nouter: {kind: nesterov}", nil, func(c Config) bool {
			return c.Compress.Feedback == compress.EC{Beta: 1} && !c.hasUpdateMemory()
		}},
		{"unless it is told otherwise", "compress: {kind: topk, k: 7, feedback: none, values: bf16}", nil, func(c Config) bool {
			return c.Compress.Feedback == compress.None{} &&
				c.Compress.Compressor == compress.TopK{Share: compress.Share{K: 7, Values: compress.BF16}}
		}},
		{"co2 brings its step and the delay", "aggregate: {kind: co2}\nclients: {count: 50}", nil, func(c Config) bool {
			return c.Outer.Optimiser == outer.CO2{LR: 0.7, Momentum: 0.2, Penalty: "gap-norm", Clip: "elementwise"} &&
				c.Local.Pipeline == 1 && c.Clients.Concurrency == 50
		}},
		{"co2 without the delay is SlowMo", "aggregate: {kind: co2}\nlocal: {pipeline: 0}", nil, func(c Config) bool {
			return c.Local.Pipeline == 0 && c.Clients.Concurrency == 10
		}},
		{"policies as they were published", "aggregate: {kind: fedavg}", nil, func(c Config) bool {
			return c.selectedKinds()["aggregate.weights"] == "share" && c.selectedKinds()["staleness.kind"] == "constant"
		}},
		{"equal weights with a discount", "aggregate: {kind: fedbuff}", nil, func(c Config) bool {
			return c.selectedKinds()["aggregate.weights"] == "identical" && c.selectedKinds()["staleness.kind"] == "polynomial"
		}},
		{"chosen weights without one", "aggregate: {kind: fedbuff, weights: unbiased}", nil, func(c Config) bool {
			return c.selectedKinds()["aggregate.weights"] == "unbiased" && c.selectedKinds()["staleness.kind"] == "constant"
		}},
		{"fedfix is unbiased", "aggregate: {kind: fedfix}", nil, func(c Config) bool {
			return c.selectedKinds()["aggregate.weights"] == "unbiased" && c.selectedKinds()["staleness.kind"] == "constant"
		}},
		{"the server remembers updates", "", nil, func(c Config) bool {
			return c.Aggregate.Memory == aggregate.MeanMemory{Fresh: 0.5} &&
				c.selectedKinds()["aggregate.weights"] == "share" && c.Compress.Mean()
		}},
		{"unless a published policy is chosen", "aggregate: {kind: fedbuff}", nil, func(c Config) bool {
			return c.Aggregate.Memory == aggregate.NoMemory{} && c.Compress.Feedback == compress.None{}
		}},
		{"which can remember too", "aggregate: {kind: fedbuff, memory: mean}", nil, func(c Config) bool {
			return c.selectedKinds()["aggregate.weights"] == "share" && c.selectedKinds()["staleness.kind"] == "constant" &&
				c.Compress.Mean()
		}},
		{
			"another kind by --set leaves the old one's keys behind",
			"aggregate: {kind: fedfix, window: 3s}\nouter: {kind: adam, beta1: 0.5}",
			[]string{"aggregate.kind=fedavg", "outer={kind: sgd}"},
			func(c Config) bool {
				return c.Aggregate.Policy == aggregate.FedAvg{} && c.Outer.Optimiser == outer.SGD{LR: 1}
			},
		},
		{"--set in any order", "", []string{"compress.density=0.5", "compress.kind=topk"}, func(c Config) bool {
			return c.Compress.Compressor == compress.TopK{Share: compress.Share{Density: 0.5, Values: compress.Int4}}
		}},
		{"full batch", "local: {batch: full}", nil, func(c Config) bool { return c.Local.Batch == 0 }},
		{"windows of few clients", "aggregate: {kind: fedbuff}\nclients: {count: 8}", nil, func(c Config) bool {
			return c.Aggregate.Policy == aggregate.FedBuff{Size: 4}
		}},
		{"evaluations by versions", "evaluate: {every: 3}", nil, func(c Config) bool { return c.Evaluate.Every == Interval{Versions: 3} }},
		{
			"evaluations by time", "evaluate: {every: 1m30s}", nil,
			func(c Config) bool { return c.Evaluate.Every == Interval{Time: Duration(90 * time.Second)} },
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			c, err := read(t, test.text, test.sets...)
			if err != nil {
				t.Fatal(err)
			}
			if !test.check(c) {
				t.Errorf("got\n%s", c.YAML())
			}
		})
	}
}

func TestYAMLLoadsBackToTheSameConfig(t *testing.T) {
	for _, text := range []string{
		"",
		"name: 'null'\nseed: 18446744073709551615",
		"local: {steps: 5, batch: full, lr: 1e-9}\nclients: {durations: [1, 2.5, 1e-3]}",
		"clients: {speed: {kind: two-class}, link: {up: 1.5Mbit, down: 56kbit, latency: 40ms}}",
		"problem: {kind: none, dim: 7}",
		"problem: {kind: quadratic, file: /q.json}\nstop: {versions: 0, target: {metric: loss, value: -1}}",
		"problem: {dataset: 'libsvm:a b/c', model: {kind: mlp, hidden: [8, 4], activation: selu}}\nouter: {kind: adam}\nstop: {time: 90m}",
		"aggregate: {kind: fedavg, deadline: 3s, weights: share}\nselection: {kind: all}",
		"aggregate: {kind: co2, deadline: 3s}\nouter: {phi: 0.25, clip: norm}\nlocal: {start: predicted}",
	} {
		first, err := read(t, text)
		if err != nil {
			t.Fatal(err)
		}
		again, err := load("other.yaml", first.YAML(), nil)
		if err != nil {
			t.Fatalf("%v\nin\n%s", err, first.YAML())
		}
		if diff := cmp.Diff(string(first.YAML()), string(again.YAML())); diff != "" {
			t.Errorf("%s: (-first +again)\n%s", text, diff)
		}
		if diff := cmp.Diff(first.Local, again.Local) + cmp.Diff(first.Clients, again.Clients) +
			cmp.Diff(first.Stop, again.Stop); diff != "" {
			t.Errorf("%s: (-first +again)\n%s", text, diff)
		}
	}
}

// So it is for every choice that brings defaults or keys of its own, with all numbers 0 that may
// be.
func TestYAMLOfEveryChoiceLoadsBack_Long(t *testing.T) {
	suite.Long(t)
	tried := map[string]bool{}
	for _, u := range Uses() {
		for _, value := range u.For {
			const text = "outer: {lr: 0.5}"
			sets := []string{u.By + "=" + value}
			if _, err := read(t, text, append(sets, "outer.momentum=0", "local.pipeline=0")...); err == nil {
				sets = append(sets, "outer.momentum=0", "local.pipeline=0")
			}
			first, err := read(t, text, sets...)
			if err != nil || tried[sets[0]] {
				continue // it needs a file, or other choices beside it
			}
			tried[sets[0]] = true
			again, err := load("x.yaml", first.YAML(), nil)
			if diff := cmp.Diff(string(first.YAML()), string(again.YAML())); err != nil || diff != "" {
				t.Errorf("%s: %v (-first +again)\n%s", sets, err, diff)
			}
		}
	}
	if len(tried) < 20 {
		t.Errorf("only %d choices can be made by themselves: %v", len(tried), tried)
	}
}

func TestFilesLieBesideTheConfigThatNamesThem(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "quad.yaml")
	if err := os.WriteFile(path, []byte("problem: {kind: quadratic, file: q.json}"), 0o644); err != nil {
		t.Fatal(err)
	}
	c, err := Load(path, nil)
	if err != nil {
		t.Fatal(err)
	}
	if want := filepath.Join(dir, "q.json"); c.Problem.Config != (quadratic.Config{File: kind.Path(want)}) {
		t.Errorf("a file named in the config is %v, want %s", c.Problem.Config, want)
	}
	t.Chdir(t.TempDir())
	c, err = Load(path, []string{"problem.file=q.json"})
	if err != nil {
		t.Fatal(err)
	}
	if want, _ := filepath.Abs("q.json"); c.Problem.Config != (quadratic.Config{File: kind.Path(want)}) {
		t.Errorf("a file named by --set is %v, want %s", c.Problem.Config, want)
	}
	if c.Name != "quad" {
		t.Errorf("name is %q, want that of the file", c.Name)
	}
}

func TestFaultOfARunKnowsItsLine(t *testing.T) {
	c, err := read(t, "seed: 1\nproblem:\n  dataset: mnist\n")
	if err != nil {
		t.Fatal(err)
	}
	got := c.Fault("problem.dataset", "is not in %s: %w", "data", os.ErrNotExist)
	if want := `x.yaml:3: problem.dataset: "mnist": is not in data: file does not exist`; got.Error() != want {
		t.Errorf("got %v, want %s", got, want)
	}
	if !errors.Is(got, os.ErrNotExist) {
		t.Error("the cause is lost")
	}
	got = Default().Fault("local.lr", "is too small")
	if want := `local.lr: "0.05": is too small`; got.Error() != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

func TestValidateFindsNaNInACodedConfig(t *testing.T) {
	c := Default()
	if err := c.Validate(); err != nil {
		t.Fatalf("the default config: %v", err)
	}
	c.Local.LR = math.NaN()
	if err := c.Validate(); err == nil || err.Error() != `local.lr: "NaN": must be a finite number` {
		t.Errorf("got %v", err)
	}
}

// A warning names the place and what would be right, and keeps nobody from running.
func TestWarnings(t *testing.T) {
	const outside = "momentum + lr is %s: a run that is one round behind is stable up to 0.9 or so with local.start newest"
	for _, test := range []struct {
		name, text string
		sets       []string
		want       []string
	}{
		{"nothing set", "", nil, nil},
		{"co2 as it comes", "aggregate: {kind: co2}", nil, nil},
		{
			"outside", "aggregate: {kind: co2}\nouter:\n  lr: 1\n  momentum: 0.9", nil,
			[]string{`x.yaml:3: outer.lr: "1": ` + fmt.Sprintf(outside, "1.9")},
		},
		{
			"set outside", "aggregate: {kind: co2}",
			[]string{"outer.momentum=0.5"},
			[]string{`x.yaml: outer.lr: "0.7": ` + fmt.Sprintf(outside, "1.2")},
		},
		{"outside without the delay", "aggregate: {kind: co2}\nouter: {lr: 1, momentum: 0.9}\nlocal: {pipeline: 0}", nil, nil},
		{"outside with prediction", "aggregate: {kind: co2}\nouter: {lr: 1, momentum: 0.9}\nlocal: {start: predicted}", nil, nil},
		{
			"slow", "aggregate: {kind: co2}\nouter: {lr: 0.1, momentum: 0.8}", nil,
			[]string{`x.yaml:2: outer.lr: "0.1": the effective learning rate lr/(1 - momentum) is 0.5, so training is slower than with plain averaging`},
		},
		{"just fast enough", "aggregate: {kind: co2}\nouter: {lr: 0.4, momentum: 0.5}", nil, nil},
		{
			"grace without a quorum", "aggregate: {kind: fedavg, grace: 1s}", nil,
			[]string{`x.yaml:1: aggregate.grace: "1s": has no effect without aggregate.quorum`},
		},
		{"plain averaging, late", "local: {pipeline: 1}", nil, []string{`x.yaml: outer.lr: "1": ` + fmt.Sprintf(outside, "1")}},
	} {
		c, err := read(t, test.text, test.sets...)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, w := range c.Warnings() {
			got = append(got, w.Error())
		}
		if diff := cmp.Diff(test.want, got); diff != "" {
			t.Errorf("%s: (-want +got)\n%s", test.name, diff)
		}
	}
}

func TestMissingFile(t *testing.T) {
	_, err := Load("nowhere.yaml", nil)
	if want := "nowhere.yaml: no such file or directory"; err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestDurationsTakeAUnit(t *testing.T) {
	c, err := New("clients.durations=[0.3s, 250ms, 2]")
	if err != nil || !slices.Equal(c.Clients.Durations, []float64{0.3, 0.25, 2}) {
		t.Errorf("%v, %v", c.Clients.Durations, err)
	}
}
