package report

import (
	"slices"
	"strings"
	"testing"

	"weir/record"
)

func TestAReportOnAFewMachinesBeginsWithTheirWork(t *testing.T) {
	l := simulateBriefly(t, "clients={count: 2, concurrency: 2, durations: [1, 4]}", "aggregate={kind: fedavg}", "stop={versions: 5}",
		"local={steps: 10}")
	c, err := Compare([]*record.Loaded{l}, nil)
	if err != nil {
		t.Fatal(err)
	}
	var ids []string
	for _, s := range singleRunPage(loadedRun{l}, c).Sections {
		ids = append(ids, s.ID)
	}
	work := slices.Index(ids, "throughput")
	if ids[0] != "learning" || work < 0 || ids[work+1] != "waits" || slices.Index(ids, "asynchrony") < work {
		t.Errorf("the sections are %v", ids)
	}
}

// 100 clients in 560 random updates: FedAvg had a bias of .15 by chance in a short run of
// configs/quickstart.yaml, and of .03 after 50 times as many.
func TestBiasByChance(t *testing.T) {
	alike := slices.Repeat([]float64{0.01}, 100)
	short, long := expectedSamplingBias(alike, 560), expectedSamplingBias(alike, 28_000)
	if short < 0.15 || short > 0.18 || long < 0.02 || long > 0.03 {
		t.Errorf("bias %v by chance, and %v in a long run", short, long)
	}
	if !strings.Contains(describeBias(0.151, short), "chance alone") || strings.Contains(describeBias(0.25, long), "chance alone") {
		t.Error("the words don't tell chance from bias")
	}
}
