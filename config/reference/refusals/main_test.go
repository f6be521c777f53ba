package main

import (
	"os"
	"slices"
	"testing"

	"weir/internal/suite"
)

// It loads several thousand configs.
func TestPageIsFresh_Full(t *testing.T) {
	suite.Full(t)
	usages := findUsages()
	for _, u := range usages {
		if u.smallest == nil {
			t.Errorf("no config with %s: %s is valid, so its conflicts are not listed: add what it needs to prerequisites", u.key, u.value)
		}
	}
	refusals := findRefusals(usages)
	if page, err := os.ReadFile("../../../docs/refused.md"); err != nil || string(page) != formatPage(refusals) {
		t.Errorf("docs/refused.md is stale: go generate ./config/reference (%v)", err)
	}
	for _, c := range []struct {
		a, b      string
		isRefused bool
	}{
		{"aggregate.kind=co2", "clients.concurrency=4", true},
		{"aggregate.memory=mean", "staleness.kind=polynomial", true},
		{"privacy.kind=sample", "local.overlap=4", true},
		{"privacy.kind=client", "local.budget=1s", true},
		{"local.steps=10", "local.overlap=4", false},
		{"privacy.kind=client", "evaluate.only=true", false}, // valid with public test data
		{"aggregate.kind=fedbuff", "staleness.kind=polynomial", false},
		{"local.start=predicted", "compress.kind=topk", false}, // valid once it has a pipeline and rounds
	} {
		isListed := slices.ContainsFunc(refusals, func(r refusal) bool {
			pair := []string{r.chosen.key + "=" + r.chosen.value, r.refused.key + "=" + r.refused.value}
			return slices.Contains(pair, c.a) && slices.Contains(pair, c.b)
		})
		if isListed != c.isRefused {
			t.Errorf("%s with %s: listed is %v, want %v", c.a, c.b, isListed, c.isRefused)
		}
	}
}

func TestRowsImplyNoOtherPair(t *testing.T) {
	a, b, x, y := feature{key: "a"}, feature{key: "b"}, feature{key: "x"}, feature{key: "y"}
	three := []refusal{{chosen: a, refused: x}, {chosen: a, refused: y}, {chosen: b, refused: x}}
	if rows := groupRows(three); len(rows) != 2 {
		t.Errorf("b with y is accepted, but the rows are %v", rows)
	}
	if rows := groupRows(append(three, refusal{chosen: b, refused: y})); len(rows) != 1 {
		t.Errorf("all four pairs are refused alike, but the rows are %v", rows)
	}
}
