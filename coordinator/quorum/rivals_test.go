package quorum

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// A vote that was refused is asked for again when who refused it stands for election with a shorter
// log, and only then: a candidate with a log as long wins by itself.
func TestRivals(t *testing.T) {
	for name, c := range map[string]struct {
		id    string
		end   logPosition
		again bool
	}{
		"shorter":            {"b", logPosition{3, 9}, true},
		"of an earlier term": {"b", logPosition{2, 90}, true},
		"as long":            {"b", logPosition{3, 10}, false},
		"longer":             {"b", logPosition{3, 11}, false},
		"another node":       {"c", logPosition{3, 9}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRivalTracker(150 * time.Millisecond)
				go func() {
					time.Sleep(100 * time.Millisecond)
					r.observeCandidate("b", logPosition{3, 10})
					r.observeCandidate(raft.ServerID(c.id), c.end)
				}()
				began := time.Now()
				if again := r.awaitWeakerCandidate("b", logPosition{3, 10}); again != c.again {
					t.Errorf("asks again: %v", again)
				}
				if took := time.Since(began); took > 300*time.Millisecond {
					t.Errorf("waits for %v", took)
				}
				if len(r.refusals) > 0 {
					t.Error("a refusal is kept")
				}
			})
		})
	}
}
