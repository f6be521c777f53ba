//go:build linux

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A scenario is read with the care of a config. Those that weir comes with are right.
func TestScenarios(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "scenario.yaml")
	read := func(text string) error {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := loadScenario(dir)
		return err
	}
	unordered := "regions: [{nodes: 1, workers: 1, clients: 1}]\nevents:\n- {at: 2s}\n- {at: 1s}"
	for text, want := range map[string]string{
		"regions: [{nods: 3}]":                            `:1: regions[0].nods: unknown key (did you mean nodes?)`,
		"regions:\n- {nodes: three}":                      `:2: regions[0].nodes: "three": must be a whole number`,
		"regions:\n- {nodes: 10, workers: 1, clients: 1}": `:2: regions[0].nodes: "10": must be between 0 and 9`,
		"regions:\n- {nodes: 1, workers: 2, clients: 1}":  `:2: regions[0].clients: "1": must be at least one for each of the region's 2 workers`,
		unordered:                 `:2: events: must be in the order of their times`,
		strings.Repeat("[", 1000): `is nested more than 64 deep`,
	} {
		if err := read(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.100s\ngot  %v\nwant %s", text, err, want)
		}
	}
	shipped, err := filepath.Glob("../../configs/lab/*.yaml")
	if err != nil || len(shipped) == 0 {
		t.Fatalf("no scenarios: %v", err)
	}
	for _, file := range shipped {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if err := read(string(text)); err != nil && strings.Contains(string(text), "regions:") {
			t.Errorf("%s: %v", file, err)
		}
	}
}
