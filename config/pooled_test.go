package config

import (
	"strings"
	"testing"

	"weir/aggregate"
)

func TestPooledBringsSynchronousRounds(t *testing.T) {
	c, err := read(t, "outer: {kind: pooled}\ncompress: {kind: topk, feedback: ec}")
	if err != nil || c.Policy() != "fedavg" || c.Aggregate.Weights != (aggregate.Steps{}) || !c.Ledger().CountsSteps() {
		t.Errorf("%v, with\n%s", err, c.YAML())
	}
}

func TestPooledIsRefusedByName(t *testing.T) {
	for set, want := range map[string]string{
		"aggregate.kind=fedbuff":                      "aggregate.kind=fedbuff: must be fedavg with outer.kind pooled",
		"aggregate.memory=mean":                       "must not be mean with outer.kind pooled",
		"local.pipeline=1":                            "must be 0 with outer.kind pooled",
		"aggregate.kind=co2":                          "must be 0 with outer.kind pooled",
		"local={steps: 8, shorten_slow_rounds: true}": "must be false with outer.kind pooled",
		"privacy={kind: client, clip: 0.1}":           "outer.kind",
		"aggregate.secure=true":                       "must not be pooled with aggregate.secure",
		"problem.kind=waterfill":                      "must be sgd when each client owns a block",
	} {
		if _, err := read(t, "outer: {kind: pooled}", set); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", set, err, want)
		}
	}
}

func TestAutoOverlapLoadsBack(t *testing.T) {
	for _, problem := range []string{joinedScript, ""} {
		c, err := read(t, problem+"local: {steps: 8, overlap: auto}")
		if err != nil {
			t.Fatal(err)
		}
		for _, text := range [][]byte{c.YAML(), c.Shared(), c.Written()} {
			again, err := read(t, string(text))
			if err != nil || again.Local.HasAutoOverlap() != (problem == joinedScript) || again.Digest() != c.Digest() {
				t.Errorf("%v, from\n%s", err, text)
			}
		}
	}
	builtIn, _ := read(t, "local: {steps: 8, overlap: auto}")
	if c, err := load("run/config.yaml", builtIn.Written(), []string{"problem.kind=program"}); err != nil || !c.Local.HasAutoOverlap() {
		t.Errorf("a run's config.yaml has lost the setting: %v", err)
	}
	for value, want := range map[string]string{"-1": "must be", "always": "or auto"} {
		if _, err := read(t, joinedScript+"local: {steps: 8}", "local.overlap="+value); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", value, err, want)
		}
	}
}

func TestEqualSpeedsLeaveATrainerItsOwn(t *testing.T) {
	for speed, isEmulated := range map[string]bool{"equal": false, "fixed": true} {
		c, err := read(t, joinedScript, "clients.speed.kind="+speed)
		if err != nil || c.LocalEmulation().Speeds != isEmulated {
			t.Errorf("%s: weir up emulates %+v: %v", speed, c.LocalEmulation(), err)
		}
	}
}
