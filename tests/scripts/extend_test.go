package scripts

import (
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/internal/safetensors"
	"weir/internal/suite"
)

// The outer optimiser's momentum and the clients' error feedback must carry over.
func TestAnExtendedLaunchEqualsALongerOne_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	b := newBash(t, binary(t), "MACHINES="+t.TempDir(), pathWithWeir(t))
	b.write(t, "run.yaml", "problem: {kind: learn, dataset: synthetic, model: {kind: logistic}}\nclients: {count: 3}\n"+
		"local: {steps: 4}\naggregate: {kind: fedavg}\nouter: {kind: nesterov, lr: 0.7, momentum: 0.9}\n"+
		"compress: {kind: topk, density: 0.5, feedback: ec}\nstop: {versions: 4}\n")
	b.run(t, "launch", "ssh", "run.yaml", "127.0.77.1", "--name=run")
	t.Cleanup(func() { b.command("launch", "delete", "--force", "launches/run").Run() }) //nolint:errcheck // only a failed test leaves it
	b.run(t, "launch", "start", "launches/run")
	b.run(t, "launch", "wait", "launches/run")
	b.refuse(t, "with a later stop.versions", "launch", "update", "launches/run")
	b.refuse(t, "--set stop.versions=8", "launch", "update", "launches/run", "--set", "stop.versions=3")
	b.run(t, "launch", "update", "launches/run", "--set", "stop.versions=9")
	if out := b.run(t, "launch", "wait", "launches/run"); !strings.Contains(out, "has ended at version 9") {
		t.Fatal(out)
	}
	b.run(t, "launch", "delete", "launches/run")
	b.run(t, "sim", "run.yaml", "--set", "stop.versions=9", "--out", "longer")
	extended, longer := readParameters(t, filepath.Join(b.dir, "runs/run-1")), readParameters(t, filepath.Join(b.dir, "longer"))
	for i := range longer {
		if math.Abs(extended[i]-longer[i]) > 1e-6 {
			t.Fatalf("parameter %d is %g, and %g with the longer budget from the start", i, extended[i], longer[i])
		}
	}
}

func TestALaunchWithALoweredRateEqualsALoopByHand_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	b := newBash(t, binary(t), "MACHINES="+t.TempDir(), pathWithWeir(t))
	const config = "problem: {kind: quadratic, file: bowls.json}\nclients: {count: 2}\nlocal: {steps: 3, lr: 0.05}\n" +
		"aggregate: {kind: fedavg}\nouter: {kind: nesterov, lr: 0.7, momentum: 0.9}\nstop: {versions: 4}\n"
	b.write(t, "bowls.json", `{"A": [[[1]], [[2]]], "c": [[3], [-1]], "theta0": [10]}`)
	b.write(t, "run.yaml", config)
	b.run(t, "launch", "ssh", "run.yaml", "127.0.77.2", "--name=run")
	t.Cleanup(func() { b.command("launch", "delete", "--force", "launches/run").Run() }) //nolint:errcheck // only a failed test leaves it
	b.run(t, "launch", "start", "launches/run")
	b.run(t, "launch", "wait", "launches/run")
	b.write(t, "run.yaml", config+"seed: 7\n")
	out := b.run(t, "launch", "update", "launches/run", "--set", "stop.versions=9", "--set", "local.lr=0.01")
	if !strings.Contains(out, "from version 4 or later") || !strings.Contains(out, "ignores your edits of seed in") {
		t.Error(out)
	}
	b.run(t, "launch", "wait", "launches/run")
	b.run(t, "launch", "delete", "launches/run")
	want := computeDiLoCo(0.05, 0.05, 0.05, 0.05, 0.01, 0.01, 0.01, 0.01, 0.01)
	b.run(t, "sim", "runs/run-1/config.yaml", "--set", "problem.file=bowls.json", "--out", "repeated")
	for _, run := range []string{"runs/run-1", "repeated"} {
		if got := readParameters(t, filepath.Join(b.dir, run))[0]; math.Abs(got-want) > 1e-12 {
			t.Errorf("%s: the model is %g, and %g by hand", run, got, want)
		}
	}
}

// computeDiLoCo trains on bowls.json, with one version for each rate.
func computeDiLoCo(rates ...float64) float64 {
	x, momentum := 10.0, 0.0
	for _, rate := range rates {
		gradient := 0.0
		for _, bowl := range []struct{ curvature, centre float64 }{{1, 3}, {2, -1}} {
			local := x
			for range 3 {
				local -= rate * bowl.curvature * (local - bowl.centre)
			}
			gradient += (x - local) / 2
		}
		momentum = 0.9*momentum + gradient
		x -= 0.7 * (gradient + 0.9*momentum)
	}
	return x
}

func readParameters(t *testing.T, run string) (all []float64) {
	t.Helper()
	model, err := safetensors.Open(filepath.Join(run, "model.safetensors"))
	if err != nil || len(model.Tensors) == 0 {
		t.Fatal(err)
	}
	for _, name := range slices.Sorted(maps.Keys(model.Tensors)) {
		values, err := safetensors.Read[float64](model.Tensors[name])
		if all = append(all, values...); err != nil {
			t.Fatal(err)
		}
	}
	return all
}
