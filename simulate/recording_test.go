package simulate

import (
	"bytes"
	"context"
	"encoding/gob"
	"flag"
	"os"
	"testing"

	"weir/aggregate"
	"weir/config"
	"weir/ledger"
	"weir/problem"
)

var update = flag.Bool("update", false, "record the logs that ledger's replay test is fed")

// recording is what ledger/replay_test.go reads.
type recording struct {
	Config []byte // as config.Load reads it
	Start  []float32
	Log    []byte
	Digest string
	Rules  ledger.Rules
}

// A run's log alone rebuilds its ledger and its model, under every policy and optimiser. With
// -update new ones become ledger/testdata/*.recording, from which all later builds must come to the
// same digests.
func TestLogRebuildsTheRun(t *testing.T) {
	for name, sets := range map[string][]string{
		"fedfix-adam":       {"aggregate.kind=fedfix", "outer={kind: adam}", "staleness={kind: exponential, a: 0.3}"},
		"fedasync-nesterov": {"aggregate.kind=fedasync", "compress={kind: topk, density: 0.05, values: int8, feedback: econtrol}"},
		"co2-gap": {
			"aggregate={kind: co2, deadline: 2s}", "outer={kind: co2}", "clients.concurrency=20", "clients.dropout=0",
			"staleness={kind: gap}", "compress={kind: topk, density: 0.05, feedback: ec}",
		},
		"co2-elementwise": {
			"aggregate={kind: co2}", "outer={kind: co2, penalty: gap-elementwise, clip: norm, phi: 0.001}",
			"clients.concurrency=20", "clients.dropout=0", "staleness={kind: ess}", "compress={kind: topk, density: 0.05, feedback: none}",
		},
		"fedavg-sgd": {
			"aggregate={kind: fedavg, deadline: 2s}", "outer={kind: sgd}",
			"compress={kind: topk, density: 0.05, feedback: ec}",
		},
		"fedasync-delayed": {"aggregate.kind=fedasync", "outer={kind: nesterov, every: 4}", "staleness={kind: oldest}"},
		"fedbuff-fadas":    {"aggregate={kind: fedbuff, size: 4}", "outer={kind: adam, amsgrad: true}", "staleness={kind: oldest}"},
		"fedasync-heloco":  {"aggregate.kind=fedasync", "outer={kind: heloco}"},
		"fedavg-halpern":   {"aggregate={kind: fedavg, deadline: 2s}", "outer={kind: halpern}"},
		"fedbuff-quant": {
			"aggregate={kind: fedbuff, size: 4}",
			"compress={kind: quant, values: int4, feedback: ef21, down: {kind: topk, density: 0.1, values: int8}}",
		},
		"fedbuff-memory": {
			"aggregate={kind: fedbuff, size: 4, memory: mean, weights: share}", "staleness={kind: constant}",
			"compress={kind: topk, density: 0.05}",
		},
		"fedbuff-stride": {
			"aggregate={kind: fedbuff, size: 2, memory: mean, weights: share}", "staleness={kind: constant}",
			"stop.versions=40",
		},
		"fedbuff-uptake": {
			"aggregate={kind: fedbuff, size: 2, memory: mean, weights: share}", "staleness={kind: constant}",
			"compress={kind: topk, density: 0.05}", "stop.versions=40",
		},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := load(t, "small.yaml", append([]string{"problem.model.kind=logistic", "stop.versions=12"}, sets...)...)
			opened, err := cfg.OpenProblem(context.Background(), cachingMachine)
			if err != nil {
				t.Fatal(err)
			}
			p := opened.(problem.Problem[float32])
			rec := recording{Rules: ledger.NewestRules, Config: cfg.YAML(), Start: make([]float32, p.Describe().Dim)}
			if err := p.Start(rec.Start); err != nil {
				t.Fatal(err)
			}
			opt := Options{Log: func(c ledger.Command, update []byte) error {
				rec.Log = ledger.AppendEntry(rec.Log, &c, update)
				return nil
			}}
			r, err := newRun(context.Background(), cfg, opt, p)
			if err != nil {
				t.Fatal(err)
			}
			defer r.close()
			if err := r.startRun(); err != nil {
				t.Fatal(err)
			}
			if err := r.runEventLoop(context.Background()); err != nil {
				t.Fatal(err)
			}
			rec.Digest = (&ledger.Machine[float32]{Ledger: r.replica.Ledger, Model: r.replica.Model}).Digest()
			replays(t, cfg, rec)
			path := "../ledger/testdata/" + name + ".recording"
			if _, err := os.Stat(path); !*update || err == nil {
				return
			}
			var b bytes.Buffer
			if err := gob.NewEncoder(&b).Encode(rec); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, b.Bytes(), 0o644); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func replays(t *testing.T, cfg config.Config, rec recording) {
	rules := cfg.Ledger()
	if !cfg.BoundsSimulation() {
		rules.Aggregate.MaxNorm = aggregate.NormBound{}
	}
	m, err := ledger.NewMachine(rules, cfg.Compress, cfg.Outer.Optimiser, rec.Start)
	if err != nil {
		t.Fatal(err)
	}
	for log := rec.Log; len(log) > 0; {
		c, update, rest, err := ledger.NextEntry(log)
		if err != nil {
			t.Fatal(err)
		}
		m.Apply(c, update)
		log = rest
	}
	if got := m.Digest(); got != rec.Digest {
		t.Errorf("the log rebuilds %s, the run came to %s", got, rec.Digest)
	}
}
