package config

import (
	"bytes"
	"regexp"
	"strings"
	"testing"

	"weir/internal/semantics"
	"weir/ledger"
)

const (
	defaultPolicy = "clients: {count: 8}\n"
	statedFedBuff = defaultPolicy + "aggregate: {kind: fedbuff, size: 2, memory: mean}\n"
)

var commentPattern = regexp.MustCompile(`(?m)^#.*\n| #.*`)

func stripComments(text []byte) string { return commentPattern.ReplaceAllString(string(text), "") }

func TestCommentsOfANewFileDecideNothing(t *testing.T) {
	for _, text := range []string{defaultPolicy, statedFedBuff} {
		c := loadText(t, "run.yaml", text)
		written := c.WrittenForSimulation()
		misleading := "# The run began under rules 5.\n" + fedBuffComment + strings.ReplaceAll(stripComments(written), "\n", " # default\n")
		for _, edited := range []string{stripComments(written), misleading} {
			again := loadText(t, "config.yaml", edited)
			if !bytes.Equal(again.WrittenForSimulation(), written) || RulesOf([]byte(edited)) != ledger.NewestRules ||
				again.Warnings() != nil {
				t.Errorf("%s\nloads as\n%s", edited, again.WrittenForSimulation())
			}
		}
		if again := loadText(t, "x.yaml", stripComments(c.YAML())); again.Policy() != c.Policy() {
			t.Errorf("YAML turns %s into %s", c.Policy(), again.Policy())
		}
	}
}

func TestEditsOfAStoredConfigCount(t *testing.T) {
	text := stripComments(loadText(t, "run.yaml", defaultPolicy).WrittenForSimulation())
	edited := loadText(t, "x.yaml", strings.NewReplacer("lr: 0.05", "lr: 0.5", "max_norm: 0", "max_norm: 12x").Replace(text))
	if edited.Local.LR != 0.5 || !edited.BoundsSimulation() || edited.Policy() != "adaptive" {
		t.Errorf("loads as\n%s", edited.Written())
	}
	for key, edit := range map[string][2]string{
		"local.lr":      {"lr: 0.05", "lr: fast"},
		"local.rate":    {"lr: 0.05", "rate: 0.05"},
		"origin.policy": {"policy: adaptive", "policy: fedavg"},
		"origin.rule":   {"rules:", "rule:"},
	} {
		if _, err := read(t, strings.Replace(text, edit[0], edit[1], 1)); err == nil || !strings.Contains(err.Error(), key+":") {
			t.Errorf("%s: %v", edit[1], err)
		}
	}
}

func TestKeysTellTheReleaseOfAFileWithoutComments(t *testing.T) {
	text := stripComments(loadText(t, "run.yaml", defaultPolicy).UnderRules(semantics.Release050).Written())
	text, _, _ = strings.Cut(text, originSection+":") // that release wrote no such section
	for _, release := range []struct {
		rules             ledger.Rules
		newKey            string
		isAdaptive, warns bool
	}{
		{semantics.Release050, "    format: plain\n", false, true},
		{semantics.Release040, "  groups: 1\n", true, false},
		{semantics.Release030, "  task: auto\n", false, false},
		{semantics.Release020, "  combine: sum\n", false, false},
		{semantics.Release010, "", false, false},
	} {
		c := loadText(t, "again.yaml", text)
		if RulesOf([]byte(text)) != release.rules || c.Ledger().IsAdaptive() != release.isAdaptive ||
			(c.Warnings() != nil) != release.warns {
			t.Errorf("rules %d: read as %d, %s, warnings %v", release.rules, RulesOf([]byte(text)), c.Policy(), c.Warnings())
		}
		advised := loadText(t, "again.yaml", text+"origin: {policy: fedbuff}")
		if advised.Warnings() != nil || advised.Ledger().IsAdaptive() {
			t.Errorf("rules %d: the advice gives %s, warnings %v", release.rules, advised.Policy(), advised.Warnings())
		}
		text = strings.Replace(text, release.newKey, "", 1)
	}
	if own := loadText(t, "config.yaml", strings.Replace(statedFedBuff, "size", "groups: 1, size", 1)); own.Ledger().IsAdaptive() {
		t.Error("a user's file is taken for one of 0.4.0")
	}
}

func TestAMovedRunKeepsItsDigestWithoutComments(t *testing.T) {
	c := loadText(t, "run.yaml", "problem: {kind: program, command: [/a/python, train.py], folder: /a/code}")
	text := c.Written()
	for range 2 {
		moved, err := MoveRunPaths(text, func(_, path string) string { return path + "2" })
		if err != nil {
			t.Fatal(err)
		}
		again := loadText(t, "config.yaml", stripComments(moved))
		if text = []byte(stripComments(again.Written())); again.Digest() != c.Digest() || !bytes.Contains(text, []byte("code2")) {
			t.Errorf("differences %q in\n%s", Differences(c.Shared(), again.Shared()), text)
		}
	}
}
