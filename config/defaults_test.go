package config

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"weir/aggregate"
	"weir/ledger"
	"weir/selection"
)

// Only weir's own form of the update memory changes the selection and the weight of fresh updates.
func TestDefaultsOfTheAdaptiveMemory(t *testing.T) {
	for _, c := range []struct {
		set   string
		rule  selection.Rule
		fresh float64
	}{
		{"seed=1", selection.Size{}, .5},
		{"clients.concurrency=0", selection.Random{}, 1},
		{"clients.count=4", selection.Random{}, 1},
		{"clients.count=3", selection.Random{}, .75},
		{"clients.concurrency=50", selection.Size{}, .75},
		{"compress.kind=topk", selection.Size{}, 1},
		{"clients.count=10001", selection.Random{}, .5},
		{"aggregate.step=1", selection.Random{}, .5},
		{"aggregate={kind: fedavg, memory: mean}", selection.Random{}, .5},
	} {
		cfg, err := New(c.set)
		if memory, _ := cfg.Aggregate.Memory.(aggregate.MeanMemory); err != nil || cfg.Selection.Rule != c.rule || memory.Fresh != c.fresh {
			t.Errorf("%s: selection %T, fresh %v, error %v", c.set, cfg.Selection.Rule, memory.Fresh, err)
		}
	}
}

// Whether the norm bound was asked for survives both encodings, and does not concern a cluster.
func TestBoundOfSimulationsIsStored(t *testing.T) {
	var shared [][]byte
	for set, want := range map[string]bool{"seed=1": false, "aggregate.max_norm=12x": true} {
		cfg, err := New(set)
		if err != nil {
			t.Fatal(err)
		}
		shared = append(shared, cfg.Shared())
		if text := cfg.WrittenForSimulation(); bytes.Contains(text, []byte("max_norm: 12x")) != want {
			t.Errorf("%s: a simulation records a bound that it does not use:\n%s", set, text)
		}
		for _, text := range [][]byte{cfg.YAML(), cfg.Written(), cfg.WrittenForSimulation()} {
			path := filepath.Join(t.TempDir(), "config.yaml")
			if err := os.WriteFile(path, text, 0o600); err != nil {
				t.Fatal(err)
			}
			loaded, err := Load(path, nil)
			if loaded.Aggregate.MaxNorm != cfg.Aggregate.MaxNorm {
				t.Errorf("%s: a cluster gets another bound from\n%s", set, text)
			}
			if err != nil || loaded.BoundsSimulation() != want || !loaded.UnderRules(ledger.RulesV3).BoundsSimulation() {
				t.Errorf("%s: error %v, or the wrong bound after loading\n%s", set, err, text)
			}
		}
	}
	if !bytes.Equal(shared[0], shared[1]) {
		t.Errorf("the settings of a cluster differ:\n%s\n%s", shared[0], shared[1])
	}
}

func TestOneWorkerMayEvaluateForSitesWithOwnData(t *testing.T) {
	for set, want := range map[string]string{"seed=1": "clients", "evaluate.by=worker": "worker"} {
		cfg, err := New("problem.kind=program", "problem.command=[x]", "clients.own_data=true", set)
		if err != nil || cfg.Evaluate.By != want {
			t.Errorf("%s: evaluate.by is %s, want %s; error %v", set, cfg.Evaluate.By, want, err)
		}
	}
}

func TestFlowerAppsKeepTheirBufferSize(t *testing.T) {
	for sets, want := range map[string]bool{"problem.args.weir.versions_per_round=4": true, "problem.args.weir=4": false} {
		c, err := New("problem={kind: program, command: [python]}", sets)
		if err != nil || c.Ledger().FixedWindows != want {
			t.Errorf("%s: FixedWindows is not %t: %v", sets, want, err)
		}
	}
}
