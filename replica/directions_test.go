package replica

import (
	"strings"
	"testing"

	"weir/config"
	"weir/internal/semantics"
	"weir/ledger"
	"weir/problem"
)

func TestOnlyAMetricWithADirectionDecides(t *testing.T) {
	const none, lowest, highest = -1, 1, 2 // the best version
	for _, c := range []struct {
		rules     ledger.Rules
		name, set string
		best      int
		failure   string
	}{
		{ledger.NewestRules, "val_exact_answer", "seed=1", highest, ""},
		{ledger.NewestRules, "terrain_mIoU", "seed=1", highest, ""},
		{ledger.NewestRules, "top1acc", "seed=1", highest, ""},
		{ledger.NewestRules, "valLoss", "seed=1", lowest, ""},
		{ledger.NewestRules, "dice_loss", "seed=1", lowest, ""},
		{ledger.NewestRules, "val_wer", "seed=1", lowest, ""},
		{ledger.NewestRules, "vaccine_power", "seed=1", none, ""},
		{ledger.NewestRules, "power", "checkpoint.best=power", none, "checkpoint.best needs"},
		{ledger.NewestRules, "power", "stop.target={metric: power, value: 1}", none, "stop.target needs"},
		{ledger.NewestRules, "power", "stop.patience=5", none, "stop.patience needs"},
		{semantics.Release090, "power", "checkpoint.best=power", lowest, ""},
		{semantics.Release090, "val_loss", "seed=1", none, ""},
	} {
		cfg, err := config.New("problem.kind=program", "clients.count=1", c.set)
		if err != nil {
			t.Fatal(err)
		}
		cfg = cfg.UnderRules(c.rules)
		r, err := NewRun(cfg, cfg.Ledger(), &problem.Description{Dim: 1, Samples: []int{1}, OpenMetrics: true}, []float32{0}, nil)
		if err != nil {
			t.Fatal(err)
		}
		var next ledger.Command
		for version, value := range []float64{0.5, 0.1, 0.9, 0.5} {
			if next, err = r.Evaluated(uint64(version), problem.Metrics{{Name: c.name, Value: value}}, 0); err != nil {
				t.Fatal(err)
			}
		}
		best, why := none, Failed(next.Why)
		if kept, exists := r.Best(); exists {
			best = int(kept.Version)
		}
		if best != c.best || !strings.HasPrefix(why, c.failure) || (why == "") != (c.failure == "") {
			t.Errorf("%+v: the best version is %d, and the failure %q", c, best, why)
		}
	}
}
