package alarms

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"weir/config"
	"weir/coordinator/web"
	"weir/ledger"
	"weir/protocol"
)

func load(t testing.TB, text string) config.Config {
	t.Helper()
	path := filepath.Join(t.TempDir(), "run.yaml")
	if err := os.WriteFile(path, []byte(text), 0o666); err != nil {
		t.Fatal(err)
	}
	c, err := config.Load(path, nil)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// A client whose updates arrive too late is named.
func TestAlarmsNameTheStarved(t *testing.T) {
	cfg := load(t, "clients: {count: 20}\nlocal: {steps: 2}\naggregate: {kind: fedbuff, size: 4}\nstaleness: {max: 20}\nselection: {kind: oort}")
	core, said := observer.New(zapcore.InfoLevel)
	a := New(&cfg, zap.New(core))
	for seq := range uint64(20) {
		why := ledger.None
		if seq < 10 {
			why = ledger.TooOld
		}
		a.RecordVerdict(1, seq, why)
	}
	var got []string
	for _, e := range said.All() {
		got = append(got, e.Message)
	}
	late := "client 1's updates have arrived too late to count since round 0: they exceed staleness.max"
	if want := []string{late, "resolved: " + late}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	if left := a.List(); left != nil {
		t.Errorf("%v", left)
	}
}

// No alarm advises fewer steps where rounds have none.
func TestAlarmsOfRoundsWithoutSteps(t *testing.T) {
	cfg := load(t, "problem: {kind: none, dim: 3}\nclients: {count: 1}")
	a := New(&cfg, zap.NewNop())
	for seq := range uint64(10) {
		a.RecordVerdict(0, seq, ledger.TooOld)
	}
	if all := a.List(); len(all) != 1 || !strings.HasSuffix(all[0].Text, "they exceed staleness.max") {
		t.Errorf("%+v", all)
	}
}

func TestAFailingScriptIsNotThreatenedWithExclusion(t *testing.T) {
	for problem, want := range map[string]string{
		"{kind: none, dim: 3}":                               "typo; 3 consecutive failures would exclude it from the run",
		"{kind: program, command: [script], prepared: true}": "typo",
	} {
		cfg := load(t, "clients: {count: 1}\nproblem: "+problem)
		a := New(&cfg, zap.NewNop())
		a.RecordRoundResult(0, 1, "typo", false)
		if all := a.List(); len(all) != 1 || !strings.HasSuffix(all[0].Text, want) {
			t.Errorf("%+v", all)
		}
	}
}

// A disk without room is named. A node keeps the alarm about its disk when it no longer leads.
func TestAlarmsNameAFullDisk(t *testing.T) {
	cfg := load(t, "clients: {count: 6}")
	a := New(&cfg, zap.NewNop())
	a.CheckFreeSpace("node-1", 0)
	a.CheckFreeSpace("node-1", 5<<30)
	if calm := a.List(); len(calm) > 0 {
		t.Errorf("calm: %v", calm)
	}
	a.CheckFreeSpace("node-1", 800e6)
	all := a.List()
	if len(all) != 1 || !strings.HasPrefix(all[0].Text, "the disk of node-1 has 800 MB left") {
		t.Errorf("%v", all)
	}
	a.ResetLeaderState()
	if left := a.List(); len(left) != 1 || left[0].Kind != web.FullDisk {
		t.Errorf("then %v", left)
	}
}

// Rounds of every length are no alarm until they take several times the client's longest; the text
// is kept up to date, and the alarm ends with the round.
func TestHungClientByItsOwnRounds(t *testing.T) {
	cfg := load(t, "clients: {count: 6}")
	a := New(&cfg, zap.NewNop())
	now := time.Duration(0)
	for seq := range uint64(20) {
		a.RecordRoundStart(3, seq, now)
		now += time.Duration(1+seq%10) * time.Minute
		a.CheckOpenRound(OpenRound{Client: 3, Worker: "w", Works: true}, now)
		a.RecordRoundEnd(3, seq, now)
		a.RecordCommit(now)
	}
	if all := a.List(); len(all) > 0 {
		t.Errorf("calm rounds are an alarm: %v", all)
	}
	a.RecordRoundStart(3, 20, now)
	a.CheckOpenRound(OpenRound{Client: 3, Worker: "w", Works: true, Waiting: 4}, now+49*time.Minute)
	if all := a.List(); len(all) > 0 {
		t.Errorf("named too early: %v", all)
	}
	a.CheckOpenRound(OpenRound{Client: 3, Worker: "w", Works: true, Waiting: 4}, now+50*time.Minute)
	training := protocol.Delays{TrainingSeconds: 3600}
	a.CheckOpenRound(OpenRound{Client: 3, Worker: "w", Works: true, Waiting: 4, Delays: training}, now+time.Hour)
	all := a.List()
	if len(all) != 1 || !strings.HasPrefix(all[0].Text, "client 3 on w has been training for 1h0m0s, usually ") ||
		!strings.HasSuffix(all[0].Text, "; 4 other clients are waiting for it: check the machine of w") ||
		!slices.Equal(a.BlockingClients(), []string{"client 3 on w"}) {
		t.Errorf("%v, the run waits for %q", all, a.BlockingClients())
	}
	a.ClearHungAlarm(3)
	if left := a.List(); len(left) > 0 || len(a.BlockingClients()) > 0 {
		t.Errorf("after the round: %v, %v", left, a.BlockingClients())
	}
}

// What an update costs the leader for the alarms.
func BenchmarkAlarms(b *testing.B) {
	cfg := config.Default()
	a := New(&cfg, zap.NewNop())
	r := protocol.Report{}
	for i := range b.N {
		r.Computed = int64(1e9 + i%7*1e8)
		a.RecordRoundTimes(uint32(i%1000), "worker", uint64(i), &r, time.Second)
		a.RecordVerdict(uint32(i%1000), uint64(i), ledger.None)
	}
}

func TestNoMachineIsBlamedWhenAllSlowDown(t *testing.T) {
	for slowed, blames := range map[uint32]bool{1: true, 4: false} {
		a := New(new(config.Default()), zap.NewNop())
		for round := range uint64(50) {
			for id := range uint32(4) {
				r := &protocol.Report{Computed: int64(time.Second)}
				if round > 40 && id < slowed {
					r.Computed *= 5
				}
				a.RecordRoundTimes(id, fmt.Sprint("worker-", id), round, r, 0)
			}
		}
		if all := a.List(); len(all) == 0 || strings.Contains(all[0].Text, "check the machine") != blames {
			t.Errorf("%d slow clients: %v", slowed, all)
		}
	}
}

func TestABusyScriptIsNotHung(t *testing.T) {
	cfg := load(t, "clients: {count: 2}")
	a := New(&cfg, zap.NewNop())
	a.RecordRoundStart(1, 1, 0)
	check := func(now time.Duration, isAdvancing bool) int {
		a.CheckOpenRound(OpenRound{Client: 1, Worker: "w", Works: true, Last: time.Second, IsAdvancing: isAdvancing}, now)
		return len(a.List())
	}
	validating, uploading, stalled := check(time.Hour, true), check(time.Hour+time.Second, false), check(2*time.Hour, false)
	if validating+uploading > 0 || stalled != 1 {
		t.Errorf("%d alarms while it validates, %d while it uploads, and %d when it has stalled", validating, uploading, stalled)
	}
}
