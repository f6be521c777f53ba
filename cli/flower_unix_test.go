//go:build unix

package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"weir/cli/internal/flower"
	"weir/internal/suite"
	"weir/record"
)

// holdSecondRound makes the example app's clients wait in their second round until the file %[1]q is removed.
const holdSecondRound = `
import os, pathlib, time
def train(weights, *args, train=train):
    while weights.any() and os.path.exists(%[1]q):
        pathlib.Path(%[1]q + ".reached").touch()
        time.sleep(0.05)
    return train(weights, *args)
`

// A Flower app on three sites survives the loss of a server, and the restart of a site with all its processes.
// python/tests/test_flower.py has the other tests of Flower apps. python3 must have weir and flwr.
func TestFlowerAppSurvivesKillsOnAService_Full(t *testing.T) {
	suite.Full(t)
	m := newTeam(t).found(3)
	m.join(fmt.Sprintf("{from: [ADA], programs: any, env: {PATH: %q, PYTHONPATH: %q}}", os.Getenv("PATH"), os.Getenv("PYTHONPATH")),
		"north", "south", "west")
	for name, source := range map[string]string{"app": "../examples/flower", "cases": "../python/tests/flower_app"} {
		if err := os.CopyFS(filepath.Join(m.dir, name), os.DirFS(source)); err != nil {
			t.Fatal(err)
		}
	}
	m.refuses("FedYogi aggregates in Python", "ada", "submit", "cases", "--set", "problem.args.strategy=FedYogi")

	hold, task := filepath.Join(m.dir, "hold"), filepath.Join(m.dir, "app", "clinics", "task.py")
	text, err := os.ReadFile(task)
	if err != nil {
		t.Fatal(err)
	}
	write(t, task, string(text)+fmt.Sprintf(holdSecondRound, hold))
	write(t, hold, "")
	m.must("ada", "submit", "app", "--set", "problem.args.num-server-rounds=30")
	suite.WaitFor(t, "the second round", func() bool { return exists(hold + ".reached") })
	for _, machine := range []string{"srv1", "south"} {
		if len(processesOf(filepath.Join(m.dir, machine, ""))) == 0 {
			t.Fatalf("%s has no process of the run", machine)
		}
		m.kill(machine)
		endRuns(filepath.Join(m.dir, machine))
	}
	m.start("south")
	suite.WaitFor(t, "the worker of south", func() bool { return len(processesOf(filepath.Join(m.dir, "south"))) > 0 })
	if err := os.Remove(hold); err != nil {
		t.Fatal(err)
	}
	m.shows("team:1", "done")

	m.must("ada", "fetch", "team:1", "--out", "run")
	s, _, err := record.ReadSummary(filepath.Join(m.dir, "run"))
	if err != nil || s.Versions != 30 || s.Metrics["accuracy"].Final < 0.85 {
		t.Fatalf("%d versions, accuracy %v: %v", s.Versions, s.Metrics["accuracy"].Final, err)
	}
	t.Logf("updates: %+v; accuracy %v; warnings: %q", s.Updates, s.Metrics["accuracy"].Final, s.Warnings)
	finish := m.command("ada")
	finish.Path, finish.Args = "/usr/bin/env", []string{"env", "python3", "-m", flower.PythonModule, "finish", "run"}
	must(t, finish)
	if saved, _ := filepath.Glob(filepath.Join(m.dir, "run", "*", "final_model.npy")); len(saved) != 1 {
		t.Errorf("the app's code after training saved %v", saved)
	}
}
