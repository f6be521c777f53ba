package report

import (
	"bytes"
	"runtime"
	"testing"

	"weir/internal/suite"
	"weir/record"
)

// A comparison of runs of which little is kept is the same, page and all.
func TestReadKeepsWhatAComparisonShows(t *testing.T) {
	var dirs []string
	var loaded []*record.Loaded
	for _, s := range []sample{
		{policy: "fedavg"},
		{policy: "fedavg", seed: 1},
		{policy: "fedbuff", versions: 300},
		{policy: "fedasync", stopped: "diverged"},
	} {
		dirs = append(dirs, s.folder(t))
		l, err := record.Open(dirs[len(dirs)-1])
		must(t, err)
		loaded = append(loaded, l)
	}
	runs, err := ReadRuns(dirs)
	must(t, err)
	for _, target := range []*Target{nil, {"test_accuracy", 0.5}} {
		var want, got bytes.Buffer
		must(t, Write(&want, loaded, target))
		c, err := runs.Compare(target)
		must(t, err)
		must(t, comparisonPage(runs.runs, c).write(&got))
		if !bytes.Equal(got.Bytes(), want.Bytes()) {
			t.Errorf("with the target %v the pages differ", target)
		}
	}
}

// A thousand runs must fit into 200 MB, of which half is garbage.
func TestAThousandRunsTakeLittleMemory_Long(t *testing.T) {
	suite.Long(t)
	const n = 20
	dir := sample{policy: "fedasync", versions: 5000}.folder(t)
	used := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	texts := map[string]string{}
	runs, before := make([]*record.Loaded, n), used()
	for i := range runs {
		l, err := record.Open(dir)
		must(t, err)
		runs[i] = trimForComparison(l, minEvaluationsPerRun, texts)
	}
	if each := (used() - before) / n; each > 80_000 {
		t.Errorf("a run takes %d bytes", each)
	}
	runtime.KeepAlive(runs)
}
