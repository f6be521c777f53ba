package coordinator

import (
	"strings"
	"testing"

	"go.uber.org/zap"

	"weir/ledger"
	"weir/protocol"
)

// A group starts as one client with the samples of all members. A wrong number of groups stops the run.
func TestGroupTableRegistersAGroupAsOneClient(t *testing.T) {
	for _, groupCount := range []int{1, 2} {
		cfg := &Config{Run: loadConfig(t, fuzzedRun)}
		s := newOpenedState(t, cfg.Run)
		cfg.Run.Aggregate.Groups = groupCount
		groups := &groupTable[float32]{
			cfg: cfg, log: zap.NewNop(), sessions: newTestSessions(cfg), failures: new(failureTracker), members: map[uint32]*groupMember{},
		}
		for id := range uint32(3) {
			if len(groups.planStartLocked()) > 0 || len(groups.members) != int(id) {
				t.Fatalf("with %d members, the run starts or counts %d", id, len(groups.members))
			}
			groups.renewMemberLocked(s, &protocol.Hello{
				Clients: []protocol.Member{{Client: id, Samples: 10}},
				Group:   &protocol.GroupMember{Client: id, Members: []string{"a", "b", "c"}, Index: int(id)},
			})
		}
		commands := groups.planStartLocked()
		if len(commands) == 0 || commands[0].Samples != 30 || commands[len(commands)-1].Kind != ledger.Start {
			t.Errorf("the run starts with %+v", commands)
		}
		if why := groups.failures.stopReason; strings.Contains(why, "set aggregate.groups=1") != (groupCount != 1) {
			t.Errorf("with aggregate.groups=%d, the reason to stop is %q", groupCount, why)
		}
	}
}
