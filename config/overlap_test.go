package config

import (
	"strings"
	"testing"
)

const joinedScript = "problem: {kind: program, command: [python, train.py], isolate: true}\n"

func TestOverlapIsRefusedByName(t *testing.T) {
	const valid = joinedScript + "local: {steps: 8, overlap: 4}\n"
	for _, test := range []struct{ text, set, want string }{
		{"local: {steps: 8, overlap: 4}", "seed=1", `local.overlap: "4": needs problem.kind program`},
		{joinedScript + "local: {overlap: 4}", "seed=1", "needs local.steps or local.steps_by_speed"},
		{valid, "local.overlap=8", "must be below the 8 steps of a round"},
		{valid, "local.pipeline=1", "needs local.pipeline 0"},
		{valid, "problem.blocks=true", `local.overlap: "4": must be 0 when each client owns a block`},
		{valid, "clients.concurrency=2", "must be 0 (all clients) with local.overlap"},
		{valid + "aggregate: {kind: fedasync}", "staleness.cutoff=2", "must be 0 with local.overlap"},
	} {
		if _, err := read(t, test.text, test.set); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s with %s: %v, want %q", test.text, test.set, err, test.want)
		}
	}
	c, err := read(t, joinedScript+"clients: {count: 30}\nlocal: {steps_by_speed: 8, overlap: 7}")
	if err != nil || c.InFlight() != 30 {
		t.Errorf("%d of 30 clients train by default: %v", c.InFlight(), err)
	}
}

func TestPipelineWithNesterovMomentumWarns(t *testing.T) {
	for _, test := range []struct{ text, want string }{
		{joinedScript + "local: {pipeline: 1}\nouter: {kind: nesterov}", "momentum 0.9"},
		{"local: {pipeline: 1}\nouter: {kind: nesterov}", "momentum 0.9"},
		{"local: {pipeline: 1}\nouter: {kind: nesterov, momentum: 0.2}", ""},
		{joinedScript + "local: {steps: 8, overlap: 4}\nouter: {kind: nesterov}", ""},
	} {
		c, err := read(t, test.text)
		if err != nil {
			t.Fatal(err)
		}
		got := c.Warnings()
		if len(got) != min(1, len(test.want)) || len(got) > 0 && !strings.Contains(got[0].Error(), test.want) {
			t.Errorf("%s: warnings %v, want %q", test.text, got, test.want)
		}
	}
}
