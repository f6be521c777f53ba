package config

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"weir/internal/suite"
)

// Only aggregate.kind chooses a policy. Any other value that is in force may be written down, alone
// or with all others, and changes nothing.
func TestAWrittenDefaultChangesNothing_Long(t *testing.T) {
	suite.Long(t)
	for _, sets := range [][]string{
		nil,
		{"clients.count=8", "clients.concurrency=3"},
		{"problem.kind=program", "problem.command=[python, train.py]"},
		{"problem.kind=program", "problem.command=[python, train.py]", "problem.blocks=true"},
		{"problem.kind=none"},
		{"problem.kind=quadratic", "problem.file=/q.json"},
		{"problem.kind=waterfill", "problem.file=/game.json"},
		{"compress.kind=topk"},
		{"compress.kind=quant", "compress.feedback=ec"},
		{"compress.down.kind=topk"},
		{"staleness.kind=polynomial"},
		{"outer.kind=adam"},
		{"aggregate.memory=none"},
		{"aggregate.weights=unbiased"},
		{"selection.kind=all"},
		{"stop.time=10s"},
		{"aggregate.kind=fedavg"},
		{"aggregate.kind=fedavg", "compress.kind=topk"},
		{"aggregate.kind=fedavg", "compress.kind=topk", "compress.feedback=ec"},
		{"aggregate.kind=fedavg", "compress.kind=topk", "compress.feedback=ef21"},
		{"aggregate.kind=fedasync"},
		{"aggregate.kind=fedbuff"},
		{"aggregate.kind=fedbuff", "aggregate.weights=share"},
		{"aggregate.kind=fedbuff", "aggregate.memory=mean"},
		{"aggregate.kind=fedfix"},
		{"aggregate.kind=co2"},
		{"aggregate.kind=co2", "compress.kind=sign"},
	} {
		c, err := New(sets...)
		if err != nil {
			t.Errorf("%q: %v", sets, err)
			continue
		}
		want := string(c.YAML())
		settings, err := Flatten(c.YAML())
		if err != nil {
			t.Fatal(err)
		}
		var all []string
		for _, s := range settings {
			if s.Key == "aggregate.kind" {
				continue
			}
			set := s.Key + "=" + s.Value
			if s.Key == "clients.durations" || s.Key == "problem.command" || s.Key == "problem.model.hidden" {
				continue // lists are not written as they are set
			}
			all = append(all, set)
			if again, err := New(append(sets[:len(sets):len(sets)], set)...); err != nil || string(again.YAML()) != want {
				t.Errorf("%q, with %s: %v (-without +with)\n%s", sets, set, err, cmp.Diff(want, string(again.YAML())))
			}
		}
		again, err := New(append(sets[:len(sets):len(sets)], all...)...)
		if diff := cmp.Diff(want, string(again.YAML())); err != nil || diff != "" {
			t.Errorf("%q, with all: %v (-without +with)\n%s", sets, err, diff)
		}
	}
}
