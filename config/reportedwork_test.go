package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestWorkloadOfATrainer(t *testing.T) {
	path := filepath.Join(t.TempDir(), "run.yaml")
	text := "problem: {kind: program, command: [train]}\nclients: {count: 4, concurrency: 4, speed: {kind: fixed, samples: 100}}\n"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if c, err := Load(path, nil); err != nil || !c.Fleet(nil).FollowsReports() {
		t.Fatalf("a trainer's rounds do not follow its reports: %v", err)
	}
	if c, err := Load(path, []string{"problem={kind: learn}"}); err != nil || c.Fleet(nil).FollowsReports() {
		t.Errorf("planned rounds are scaled twice: %v", err)
	}
	for want, sets := range map[string][]string{
		"must be 0 for a trainer with local.budget":         {"local.budget=1s"},
		"must be 0 for a trainer with local.steps_by_speed": {"local.steps_by_speed=4"},
		"must be 0 for a trainer with local.overlap":        {"local.steps=4", "local.overlap=1"},
		"must be 0 for a trainer with local.pipeline":       {"local.pipeline=1"},
		"must be 0 for a trainer in a private run":          {"privacy={kind: client, epsilon: 8}"},
		"requires problem.kind":                             {"problem={kind: none}"},
	} {
		if _, err := Load(path, sets); err == nil || !strings.Contains(err.Error(), `clients.speed.samples: "100": `+want) {
			t.Errorf("%v: got %v, want %q", sets, err, want)
		}
	}
}
