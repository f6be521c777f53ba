package config

import (
	"strings"
	"testing"
)

const preparedScript = "problem: {kind: program, command: [script], folder: /project, prepared: true}\nclients: {count: 2}\n"

func TestAPreparedScriptGetsTheMethodOfWeirRun(t *testing.T) {
	c := loadText(t, "run.yaml", preparedScript)
	if !c.MeasuresGain() || !c.Problem.IsAsynchronous() || !c.Local.HasAutoOverlap() {
		t.Errorf("two machines get\n%s", c.YAML())
	}
	one := loadText(t, "run.yaml", strings.Replace(preparedScript, "count: 2", "count: 1", 1))
	if one.MeasuresGain() || one.Problem.IsAsynchronous() {
		t.Errorf("one machine gets\n%s", one.YAML())
	}
}

// Releases 0.8.0 and 0.9.0 stored no problem.asynchronous for rounds that wait.
func TestAStoredScriptKeepsRoundsThatWait(t *testing.T) {
	own := loadText(t, "run.yaml", preparedScript)
	run := loadText(t, "run.yaml", strings.Replace(preparedScript, "true", "true, asynchronous: false", 1)+"outer: {kind: pooled}")
	stored := strings.Replace(string(run.Written()), "  asynchronous: false\n", "", 1)
	stored = strings.Replace(stored, "defaults: [", "defaults: [outer.kind, ", 1)
	joined, err := own.Inherit(run.Shared(), run.Rules())
	if err != nil || strings.Contains(stored, "asynchronous:") {
		t.Fatalf("%v, for\n%s", err, stored)
	}
	for name, c := range map[string]Config{
		"stored": loadText(t, storedConfigName, stored), "encoded": loadText(t, "again.yaml", string(run.YAML())), "joined": joined,
	} {
		if c.Problem.IsAsynchronous() || c.Digest() != run.Digest() {
			t.Errorf("the %s config differs: %v", name, Differences(run.Shared(), c.Shared()))
		}
	}
}
