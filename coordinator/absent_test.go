package coordinator

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// A node that is away is logged when it goes, once a minute, and when it is back; a node that
// cannot lead alone says so once.
func TestAbsentNodesAreLoggedOnce(t *testing.T) {
	cfg := lossyConfig(t)
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, 3)
		core, logs := observer.New(zap.InfoLevel)
		l.log = zap.New(core)
		counts := func(message string) int { return logs.FilterMessage(message).Len() }
		for _, id := range l.ids {
			l.startNode(id)
		}
		leader, _ := l.awaitLeader("")
		var others []string
		for _, id := range l.ids {
			if id != leader {
				others = append(others, id)
			}
		}
		time.Sleep(time.Second)
		logs.TakeAll()
		l.kill(others[0])
		time.Sleep(90 * time.Second)
		if n, warnings := counts("a node is unreachable"),
			logs.Filter(func(e observer.LoggedEntry) bool { return e.Level > zap.InfoLevel }).Len(); n != 2 || warnings != n {
			t.Errorf("%d lines in 90 s say who is away, and %d are warnings", n, warnings)
		}
		l.startNode(others[0])
		time.Sleep(10 * time.Second)
		if n := counts("a node is reachable again"); n != 1 {
			t.Errorf("%d lines say who is back", n)
		}
		l.kill(others[0])
		l.kill(others[1])
		time.Sleep(30 * time.Second)
		if n := counts("cannot elect a leader without a majority of the nodes (expected if the run has finished); no answer from " + others[0] + ", " +
			others[1]); n != 1 {
			t.Errorf("%d lines say why nobody leads", n)
		}
		l.kill(leader)
		l.all.Wait()
	})
}

// Two of three nodes start again some seconds apart, while the third is away: one of them leads.
func TestTwoOfThreeNodesStartApart(t *testing.T) {
	cfg := lossyConfig(t, "stop.time=1h")
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, 3)
		l.begin(hosted)
		leader, _ := l.awaitLeader("")
		behind := l.ids[(slices.Index(l.ids, leader)+1)%3]
		time.Sleep(time.Second)
		l.kill(behind)
		time.Sleep(time.Second)
		l.kill(leader)
		for _, id := range l.ids {
			if id != leader && id != behind {
				l.kill(id)
			}
		}
		l.startNode(leader)
		time.Sleep(4 * time.Second)
		l.startNode(behind)
		l.awaitLeader("")
		for _, name := range append(sorted(hosted), leader, behind) {
			l.kill(name)
		}
		l.all.Wait()
	})
}
