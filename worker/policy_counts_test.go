package worker

import (
	"testing"

	"weir/internal/classify"
)

func TestSiteWithholdsTheCountsOfFewRows(t *testing.T) {
	counts := classify.NewCounter(2, 30).Counts("test")
	for minSamples, mayLeave := range map[int]bool{0: true, 30: true, 31: false} {
		if got := (&SitePolicy{BinSamples: minSamples}).discloseCounts(counts); (got != nil) != mayLeave {
			t.Errorf("with a default of %d samples, %v leaves", minSamples, got)
		}
		if got := (&SitePolicy{Samples: minSamples}).discloseCounts(counts); (got != nil) != mayLeave {
			t.Errorf("leaves.samples %d: the counts of 30 rows become %v", minSamples, got)
		}
	}
}
