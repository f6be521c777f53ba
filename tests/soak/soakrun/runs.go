package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"weir/record"
)

// workloadConfigs are the configs of a soak, without what they have in common. In the first two,
// clients train on noise that depends only on the number of a round, so that the audit knows the
// work of every round.
var workloadConfigs = map[string]string{
	"sparse": `
problem: {kind: none, dim: 20000}
compress: {kind: topk, density: 0.02, values: int8, feedback: ec}
aggregate: {kind: fedasync, alpha: 1, weights: identical}
staleness: {kind: constant}
evaluate: {every: 1000000}`,

	// The log holds pre-aggregated sums, and grows so fast that its files are soon recycled.
	"dense": fmt.Sprintf(`
problem: {kind: none, dim: 100000}
aggregate: {kind: fedbuff, size: %d, weights: identical}
staleness: {kind: constant}
evaluate: {every: 1000000}`, denseUpdatesPerWindow),

	// The default policy, with its memory, and a trainer in Python that solves least squares.
	"learning": `
problem: {kind: program, command: [python3, trainer.py], folder: EXAMPLES, dtype: float64, processes: 1}
local: {lr: 0.5, epochs: 2}
evaluate: {every: 10}`,
}

const denseUpdatesPerWindow = 4

// writeRunConfig writes the config of the cluster.
func (o *options) writeRunConfig() error {
	text := fmt.Sprintf("name: soak\nseed: %d\nstop: {time: 1000h}\n", o.Seed) +
		"clients: {count: 8, concurrency: 0, speed: {kind: fixed, median: 200ms}, link: {}}" + workloadConfigs[o.Run] + "\n"
	examples := filepath.Join(filepath.Dir(o.Lab), "..", "examples", "languages")
	return os.WriteFile("run.yaml", []byte(strings.ReplaceAll(text, "EXAMPLES", strconv.Quote(examples))), 0o666)
}

// recordsFullLog reports whether the nodes record their whole log, including every update.
func (o *options) recordsFullLog() bool { return o.Run != "dense" }

// checkFinalLoss returns the final loss, and reports a finding if the run did not converge.
func (c *cluster) checkFinalLoss() float64 {
	s, _, err := record.ReadSummary(filepath.Join(c.folder(c.nodes[0]), "run"))
	loss, evaluations := s.Metrics["loss"].Final, s.Metrics["loss"].Evaluations
	if err != nil || evaluations < 2 || !(loss < convergedLossThreshold) {
		c.reportFinding("the run ends with a loss of %g, after %d evaluations: %v", loss, evaluations, err)
	}
	return loss
}

// convergedLossThreshold is the loss below which the run has converged: a thousandth of the initial
// loss.
const convergedLossThreshold = 0.01
