package main

import (
	"math"
	"os"
	"path/filepath"

	"weir/record"
)

// lastReleaseWithBatchedPrivateSteps added up the items' clipped gradients in batches, which could give a
// false epsilon. The correction also holds for its runs, so their sums are rounded differently.
const lastReleaseWithBatchedPrivateSteps = "0.3.0"

// maxRoundingDifference is far below the noise of any private step.
const maxRoundingDifference = 1e-4

// differsOnlyByRounding reports whether a run with record-level privacy has the result of the release's
// run, but for the last digits of its model.
func (p *releasePair) differsOnlyByRounding(ref *referenceSimulation, run string) bool {
	text, _ := os.ReadFile(filepath.Join(ref.dir, record.ConfigFile)) //nolint:errcheck // it then has no privacy
	settings, _ := flattenConfig(text)                                //nolint:errcheck // likewise
	got, err := readResult(run)
	if got.Digest = ref.result.Digest; err != nil || got != ref.result ||
		p.version != lastReleaseWithBatchedPrivateSteps || settings["privacy.kind"] != "sample" {
		return false
	}
	before, beforeErr := record.ReadModel(ref.dir)
	after, afterErr := record.ReadModel(run)
	if beforeErr != nil || afterErr != nil || len(before.X32) == 0 || len(before.X32) != len(after.X32) {
		return false
	}
	for i, v := range before.X32 {
		if !(math.Abs(float64(v-after.X32[i])) <= maxRoundingDifference) {
			return false
		}
	}
	return true
}
