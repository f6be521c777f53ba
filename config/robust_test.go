package config

import (
	"strings"
	"testing"

	"weir/ledger"
)

func TestRefusalsOfRobustAggregation(t *testing.T) {
	for sets, want := range map[string]string{
		"aggregate.separation=5 aggregate.size=10":                              "",
		"aggregate.separation=6 aggregate.size=10":                              "at most 5, which is clients.count 50 / aggregate.size 10",
		"aggregate.separation=2 aggregate.kind=fedavg":                          "",
		"aggregate.separation=3 aggregate.kind=fedavg":                          "at most 2, which is clients.count 50 / clients.concurrency 25",
		"aggregate.separation=51 aggregate.kind=fedasync":                       "at most 50 with clients.count 50",
		"aggregate.separation=2 aggregate.kind=fedfix":                          "must be unset with aggregate.kind fedfix",
		"aggregate.separation=1 aggregate.kind=fedfix":                          "",
		"aggregate.separation=2 local.pipeline=1 clients.concurrency=0":         "must be unset with local.pipeline 1",
		"aggregate.separation=2 problem.kind=waterfill aggregate.kind=fedasync": "owns a block",
	} {
		cfg, err := New(append([]string{"clients.count=50", "clients.concurrency=25"}, strings.Fields(sets)...)...)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got error %v, want %q", sets, err, want)
		}
		if err != nil || cfg.Aggregate.Separation == 1 {
			continue
		}
		if _, err := cfg.WithDefaultsOf(ledger.RulesV3); err == nil || !strings.Contains(err.Error(), "weir 0.2.0 or earlier") {
			t.Errorf("%s under the rules of a release: got error %v", sets, err)
		}
	}
}
