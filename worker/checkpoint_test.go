package worker

import (
	"slices"
	"testing"

	"go.uber.org/zap"

	"weir/config"
	"weir/record"
)

func TestARepeatedEvaluationHasTheSameStates(t *testing.T) {
	dir := t.TempDir()
	for _, present := range []string{"first", "later"} { // each in another process
		s := stateStore{dir: dir, run: &config.Config{}, log: zap.NewNop()}
		if got := s.saveStatesOncePerVersion(4, record.States{7: []byte(present)}); string(got[7]) != "first" {
			t.Errorf("with the %s states, version 4 is evaluated with %q", present, got[7])
		}
	}
}

func TestOnlyStatesThatAModelMayNeedStay(t *testing.T) {
	s := stateStore{dir: t.TempDir(), run: &config.Config{}, log: zap.NewNop()}
	s.run.Checkpoint.Every.Versions = 5
	for version := range uint64(14) {
		s.saveStatesOncePerVersion(version, record.States{0: {1}})
	}
	for _, c := range []struct {
		best, evaluated uint64
		want            []uint64
	}{
		{0, 0, []uint64{4, 5, 6, 7, 8, 9, 10, 11, 12, 13}}, // an earlier release leads
		{1 + 7, 1 + 12, []uint64{5, 7, 10, 12, 13}},
	} {
		s.prune(c.best, c.evaluated)
		if got := slices.Sorted(slices.Values(record.VersionsWithStates(s.dir))); !slices.Equal(got, c.want) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
