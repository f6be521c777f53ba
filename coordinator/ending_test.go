package coordinator

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/record"
	"weir/simulate"
)

// The scripts of three sites end after 3, 20 and 37 rounds.
const unequalScripts = `
problem: {kind: wards, script_rounds: 3, more_rounds: 17}
clients: {count: 3, concurrency: 3, speed: {kind: fixed, median: 1s}}
evaluate: {by: clients}
stop: {versions: 1000}
`

func (l *lab) beginSites() {
	l.begin(map[string][]uint32{siteName(0): {0}, siteName(1): {1}, siteName(2): {2}})
}

// checkNormalEnding expects that all sites have trained to their ends and evaluated every time.
func (l *lab) checkNormalEnding(id string) record.Summary {
	l.t.Helper()
	s := l.summary(id)
	if s.StoppedBy != "finished" || s.Updates.Sent-s.Updates.Duplicate != 60 {
		l.t.Fatalf("stopped by %s with %+v", s.StoppedBy, s.Updates)
	}
	clientsByVersion := map[string]string{}
	for _, row := range strings.Fields(l.file(id, "clients.csv"))[1:] {
		cells := strings.Split(row, ",")
		clientsByVersion[cells[0]] += cells[1]
	}
	for version, clients := range clientsByVersion {
		if strings.ReplaceAll(clients, "012", "") != "" { // a new leader may repeat an evaluation
			l.t.Errorf("version %s was evaluated by the clients %s", version, clients)
		}
	}
	if clientsByVersion[fmt.Sprint(s.Versions)] == "" {
		l.t.Error("the final version was not evaluated")
	}
	for _, warning := range s.Warnings {
		if strings.Contains(warning, "forgot") {
			l.t.Error(warning)
		}
	}
	return s
}

// A client whose script has finished still evaluates, as in a simulation, and is not absent.
func TestFinishedClientsEvaluate(t *testing.T) {
	t.Parallel()
	for every := 1; every <= 7; every++ {
		policy := []string{"fedavg", "adaptive"}[every%2]
		cfg := loadConfig(t, unequalScripts, fmt.Sprint("evaluate.every=", every), "aggregate.kind="+policy)
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t, cfg, 1)
			l.beginSites()
			l.end()
			got := l.checkNormalEnding(l.ids[0])
			if policy != "fedavg" {
				return
			}
			want, err := simulate.Run(t.Context(), cfg, simulate.Options{})
			if a, b := got.Metrics["variance"], want.Summary.Metrics["variance"]; err != nil || a.Evaluations != b.Evaluations {
				t.Errorf("every %d: the cluster has %+v, and the simulation %+v: %v", every, a, b, err)
			}
		})
	}
}

// A new leader waits for the workers of finished clients before it evaluates.
func TestFinishedClientsEvaluateAfterAFailover(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, loadConfig(t, unequalScripts, "evaluate.every=1", "aggregate.kind=fedavg"), 3)
		l.beginSites()
		time.Sleep(10 * time.Second) // the first script has finished
		first := l.leader()
		l.kill(first)
		delete(l.nodes, first)
		l.end()
		l.checkNormalEnding(l.ids[(slices.Index(l.ids, first)+1)%3])
	})
}

// The log remembers a finished client, so the run does not wait for its worker to return.
func TestARunEndsWithoutTheWorkerOfAFinishedClient(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, loadConfig(t, unequalScripts, "aggregate.kind=fedavg"), 1)
		l.beginSites()
		time.Sleep(10 * time.Second) // the first script has finished
		l.kill(siteName(0))
		delete(l.workers, siteName(0))
		l.end()
		if s := l.summary(l.ids[0]); s.StoppedBy != "finished" || s.Updates.Committed != 60 {
			t.Errorf("stopped by %s with %d updates", s.StoppedBy, s.Updates.Committed)
		}
	})
}

// A group ends with its shortest script, and says so only if that cuts another one short.
func TestAGroupSaysWhenItsShortestScriptEndsIt(t *testing.T) {
	t.Parallel()
	for moreRounds, isCutShort := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			cfg := loadConfig(t, oneGroup, "problem.script_rounds=3", fmt.Sprint("problem.more_rounds=", moreRounds), "evaluate.by=clients")
			l := newGroupLab(t, cfg, 1, []uint32{0, 1, 2})
			l.startAll()
			l.end()
			l.checkFedAvg(3, 3)
			s := l.summary(l.ids[0])
			if s.StoppedBy != "finished" || strings.Contains(fmt.Sprint(s.Warnings), "the script of site-0 ended first") != isCutShort {
				t.Errorf("stopped by %s, with the warnings %q", s.StoppedBy, s.Warnings)
			}
			if sent := uint64(3 * 3 * 64 * 8); s.Bytes.Up < sent {
				t.Errorf("the record has %d bytes up, but the masked values alone have %d", s.Bytes.Up, sent)
			}
		})
	}
}
