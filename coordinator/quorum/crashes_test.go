package quorum

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestFirstElectionDoesNotWaitForTheTimeout(t *testing.T) {
	for _, nodes := range []int{1, 3, 5} {
		synctest.Test(t, func(t *testing.T) {
			l, began := newTestCluster(t, nodes), time.Now()
			defer l.close()
			if l.awaitLeader(""); time.Since(began) > 2*minElectionTime {
				t.Errorf("%d nodes have a leader after %v", nodes, time.Since(began))
			}
		})
	}
}

// Servers that are about to exit hold no election for a leader that exits first, unless they stay.
func TestReplacementIsDelayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const delay = minHeartbeatTimeout / 2
		l := newTestCluster(t, 3)
		defer l.close()
		l.awaitAgreement(l.commitWords(1))
		for _, p := range l.processes {
			p.server.DelayReplacement(delay)
		}
		dead, began := l.awaitLeader(""), time.Now()
		l.kill(dead)
		if l.awaitLeader(dead); time.Since(began) < delay || time.Since(began) > delay+2*minElectionTime {
			t.Errorf("the leader is replaced after %v", time.Since(began))
		}
	})
}

// Neither a round trip of a second nor a closed connection deposes a leader. Silence does.
func TestSlowLeaderStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3)
		defer l.close()
		l.awaitAgreement(l.commitWords(1))
		name := l.awaitLeader("")
		leader := l.processes[name].server
		term := leader.Term()
		l.net.SetLatency(time.Second)
		for _, p := range l.processes {
			p.server.membership.reportHangUp()
		}
		if l.awaitAgreement(l.commitWords(5)); leader.Term() != term {
			t.Errorf("the term went from %d to %d", term, leader.Term())
		}
		l.net.SetLatency(0)
		l.partition(name)
		began := time.Now()
		if l.awaitLeader(name); time.Since(began) > minHeartbeatTimeout+2*minElectionTime {
			t.Errorf("a silent leader is replaced after %v", time.Since(began))
		}
	})
}

// After a crash, the follower with all committed entries wins at once, whichever name it has.
func TestCrashElectsTheNewestLog(t *testing.T) {
	for behind := range 2 {
		synctest.Test(t, func(t *testing.T) {
			l := newTestCluster(t, 3)
			defer l.close()
			l.awaitAgreement(l.commitWords(1))
			dead := l.awaitLeader("")
			followers := strings.Split(strings.ReplaceAll("abc", dead, ""), "")
			l.endpoints[dead].SetLink(l.endpoints[followers[behind]], false)
			said, began := l.commitWords(5), time.Now()
			l.kill(dead)
			if next := l.awaitLeader(dead); next == followers[behind] || time.Since(began) > minElectionTime {
				t.Errorf("%s leads after %v; %s was behind", next, time.Since(began), followers[behind])
			}
			l.awaitAgreement(said)
		})
	}
}

func TestNodeCatchesUpAtOnceAfterALongAbsence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3)
		defer l.close()
		l.awaitAgreement(l.commitWords(1))
		away := strings.ReplaceAll("abc", l.awaitLeader(""), "")[:1]
		l.kill(away)
		said := l.commitWords(5)
		time.Sleep(25 * time.Second)
		began := time.Now()
		l.start(away)
		if l.awaitAgreement(said); time.Since(began) > time.Second {
			t.Errorf("it took %v", time.Since(began))
		}
	})
}
