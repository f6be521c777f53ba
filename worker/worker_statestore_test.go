package worker

import (
	"testing"

	"go.uber.org/zap"

	"weir/config"
	"weir/record"
)

// Every periodic version gets the states that the clients had when the worker first heard of it.
func TestStateStoreSavesEachPeriodicVersionOnce(t *testing.T) {
	run, state := testConfig(t, func(c *config.Config) { c.Checkpoint.Every.Versions = 2 }), "early"
	s := &stateStore{
		dir: t.TempDir(), run: &run, log: zap.NewNop(), currentStates: func() record.States { return record.States{0: []byte(state)} },
	}
	s.savePeriodicStates(5)
	state = "late"
	s.savePeriodicStates(5)
	s.savePeriodicStates(6)
	s.writes.Wait()
	for version, want := range []string{2: "early", 4: "early", 6: "late"} {
		if saved, _ := record.ReadKeptStates(s.dir, uint64(version)); string(saved[0]) != want {
			t.Errorf("version %d has the state %q, want %q", version, saved[0], want)
		}
	}
}
