package coordinator

import (
	"strings"
	"sync/atomic"
	"testing"

	"weir/problem"
	"weir/protocol"
	"weir/replica"
)

// A worker is refused for the first thing that does not match the run, and otherwise admitted.
func TestJoinPolicyNamesWhatDoesNotMatch(t *testing.T) {
	j := &joinPolicy{cfg: &Config{Run: loadConfig(t, fuzzedRun)}, configDigest: "config", statusView: new(atomic.Pointer[statusView])}
	j.statusView.Store(&statusView{
		genesis: new(replica.Genesis), problem: &problem.Description{Samples: []int{1, 1, 1}}, problemDigests: []string{"problem"},
	})
	one := protocol.Member{Client: 1, Samples: 1}
	for want, h := range map[string]protocol.Hello{
		"":                         {Config: "config", Problem: "problem", Clients: []protocol.Member{one}},
		"its config is not":        {Config: "another", Problem: "another"},
		"its problem is not":       {Problem: "another"},
		"client 3: the run has":    {Clients: []protocol.Member{{Client: 3}}},
		"client 1 is listed twice": {Clients: []protocol.Member{one, one}},
		"client 1 has 2 samples":   {Clients: []protocol.Member{{Client: 1, Samples: 2}}},
		"its site has a group":     {Group: new(protocol.GroupMember)},
	} {
		if got := j.findRefusal(&h).Refused; !strings.HasPrefix(got, want) || want == "" && got != "" {
			t.Errorf("refused with %q, want %q", got, want)
		}
	}
}
