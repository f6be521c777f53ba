package quorum

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// Of two nodes that ask each other for a promise one goes first, and never the one that the other
// would refuse for its log. A promise that was refused, or asked for long ago, is in nobody's way.
func TestOneOfTwoCandidatesGoesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newer, older := logPosition{3, 8}, logPosition{3, 7}
		for _, c := range []struct {
			a, b   logPosition
			afirst bool
		}{
			{newer, newer, false}, // equal logs: the higher id
			{newer, older, true},
			{older, newer, false},
		} {
			a := &tieBreaker{server: "a", requestTTL: time.Second, sentRequests: map[raft.ServerID]preVoteRecord{}}
			b := &tieBreaker{server: "b", requestTTL: time.Second, sentRequests: map[raft.ServerID]preVoteRecord{}}
			a.recordRequest("b", c.a)
			if b.hasPriority("a", c.a) {
				t.Errorf("%+v: b, which does not stand, goes first", c)
			}
			b.recordRequest("a", c.b)
			if first, second := a.hasPriority("b", c.b), b.hasPriority("a", c.a); first != c.afirst || second == c.afirst {
				t.Errorf("%+v: a goes first: %v; b: %v", c, first, second)
			}
			a.forgetRequest("b")
			time.Sleep(2 * time.Second)
			if a.hasPriority("b", c.b) || b.hasPriority("a", c.a) {
				t.Errorf("%+v: an old promise is in the way", c)
			}
		}
	})
}
