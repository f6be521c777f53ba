package bench

import "testing"

// What is timed allocates nothing, so that no collector's work is in the figures.
func TestBenchedWorkAllocatesNothing(t *testing.T) {
	g := (&vectorFlags{N: 30_000}).gaussianVector()
	cases, err := compressionBenchmarkCases(g)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range cases {
		for range 5 { // buffers grow to what they need
			if err := c.run(&c); err != nil {
				t.Fatalf("%s: %v", c.name, err)
			}
		}
		if allocs := testing.AllocsPerRun(3, func() { err = c.run(&c) }); allocs != 0 || err != nil {
			t.Errorf("%s: %v allocations, error %v", c.name, allocs, err)
		}
	}
}

// A stage is marked when axpy would read and write its floor in less than two thirds of its time.
func TestOfAxpy(t *testing.T) {
	stages := []updatePathStage{
		{name: "axpy", minVectorsAccessed: 3},
		{name: "digest", minVectorsAccessed: 1},
		{name: "add", minVectorsAccessed: 2, minUpdatesAccessed: 1},
		{name: "norm"},
	}
	times := []vectorResult{{N: 1000, NS: 12_000}, {N: 1000, NS: 8000}, {N: 1000, NS: 12_000}, {N: 1000, NS: 20_000}}
	for i, want := range []stageResult{
		{N: 1000, NS: 8000, Bytes: 4000, Share: .2, OfAxpy: .5},
		{N: 1000, NS: 12_000, Bytes: 9000, Share: .3, OfAxpy: .75},
		{N: 1000, NS: 20_000, Share: .5},
	} {
		got := compareStages(stages, times, 1000)[i]
		if got != want || got.isSlow() != (i == 0) {
			t.Errorf("%s: %+v, marked %v, want %+v", stages[i+1].name, got, got.isSlow(), want)
		}
	}
}
