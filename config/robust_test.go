package config

import (
	"strings"
	"testing"

	"weir/aggregate"
	"weir/staleness"
)

func TestRefusalsOfRobustAggregation(t *testing.T) {
	for sets, want := range map[string]string{
		"aggregate.separation=5 aggregate.size=10":                      "",
		"aggregate.separation=6 aggregate.size=10":                      "at most 5, which is clients.count 50 / aggregate.size 10",
		"aggregate.separation=2 aggregate.kind=fedavg":                  "",
		"aggregate.separation=3 aggregate.kind=fedavg":                  "at most 2, which is clients.count 50 / clients.concurrency 25",
		"aggregate.separation=51 aggregate.kind=fedasync":               "at most 50 with clients.count 50",
		"aggregate.separation=2 aggregate.kind=fedfix":                  "must be unset with aggregate.kind fedfix",
		"aggregate.separation=1 aggregate.kind=fedfix":                  "",
		"aggregate.separation=2 local.pipeline=1 clients.concurrency=0": "must be unset with local.pipeline 1",
		"aggregate.separation=2 problem.kind=waterfill":                 "owns a block",
		"aggregate.combine=clip":                                        "",
		"aggregate.combine=clip aggregate.memory=mean":                  "must be none with aggregate.combine clip",
		"aggregate.combine=clip aggregate.weights=share":                "must be identical with aggregate.combine clip",
		"aggregate.combine=clip staleness.kind=oldest":                  "must not be oldest with aggregate.combine clip",
		"aggregate.combine=clip problem.kind=waterfill":                 "must be sum when each client owns a block",
	} {
		_, err := New(append([]string{"clients.count=50", "clients.concurrency=25"}, strings.Fields(sets)...)...)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got error %v, want %q", sets, err, want)
		}
	}
}

// Clipping replaces the defaults that would give a client's claims influence, under every policy.
func TestDefaultsOfClip(t *testing.T) {
	for set, policy := range map[string]string{
		"seed=1": "fedbuff", "problem.kind=none": "fedbuff", "aggregate.window=1s": "fedfix", "aggregate.kind=fedfix": "fedfix",
		"aggregate.kind=fedavg": "fedavg", "aggregate.kind=co2": "co2",
	} {
		cfg, err := New("aggregate.combine=clip", "compress.kind=topk", set)
		if a := cfg.Aggregate; err != nil || cfg.Policy() != policy || a.Weights != (aggregate.Identical{}) || a.MaxNorm.Value != 0 ||
			cfg.Selection.Informed() || cfg.Staleness.Rule != (staleness.Constant{}) {
			t.Errorf("%s: error %v, policy %s, %+v, selection %T", set, err, cfg.Policy(), a, cfg.Selection.Rule)
		}
	}
}

func TestClipWarnsOfSettingsThatFavourAttackers(t *testing.T) {
	for set, want := range map[string]int{"seed=1": 0, "staleness.kind=polynomial": 1, "selection.kind=size": 1} {
		if cfg, err := New("aggregate.combine=clip", set); err != nil || len(cfg.Warnings()) != want {
			t.Errorf("%s: error %v, warnings %v", set, err, cfg.Warnings())
		}
	}
}
