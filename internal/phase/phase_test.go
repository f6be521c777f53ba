package phase

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"
)

func TestAScriptStallsOnlyWithinItsSteps(t *testing.T) {
	var tracker Tracker
	now := time.Unix(1000, 0)
	expect := func(after time.Duration, name Name, seconds int) {
		t.Helper()
		now = now.Add(after)
		if s := tracker.ReadStatus(now); s.Name != name || s.Seconds != seconds {
			t.Fatalf("got %+v, want %s for %ds", s, name, seconds)
		}
	}
	tracker.Enter(Loading, "", now)
	expect(time.Hour, Loading, 3600)
	tracker.Enter(Training, "", now)
	expect(time.Minute, Waiting, 60)
	tracker.RecordRequest(now)
	expect(time.Minute, WarmingUp, 60)
	tracker.RecordSteps(1, 9, now)
	expect(4*time.Minute, Training, 360)
	expect(time.Minute, Stalled, 300)
	tracker.RecordAnswer(9, now)
	tracker.RecordRequest(now)
	if change := tracker.Enter(Validating, "", now); change.Waited != 60 {
		t.Errorf("the script has waited for %gs, want 60", change.Waited)
	}
	expect(time.Hour, Validating, 3600)
	tracker.Enter(Training, "", now)
	expect(time.Second, Training, 1)
	expect(299*time.Second, Stalled, 300) // the first stall has not become the usual step
	tracker.Enter(Restarting, "was killed", now)
	if s := tracker.ReadStatus(now); s.Crashes != 1 || s.ValidationSeconds != 3600 || !s.IsAdvancing() {
		t.Errorf("got %+v", s)
	}
}

func TestAHistoryAddsUpAndIsBounded(t *testing.T) {
	random, names := rand.New(rand.NewPCG(1, 2)), []Name{Loading, Training, Validating, Restarting, Absent}
	var h History
	for i := range 5000 {
		c := Change{Time: float64(i) + 3*random.NormFloat64(), Name: names[random.IntN(len(names))], Waited: 2 * random.Float64()}
		if c.Name == Restarting {
			c.Reason = "failed"
		}
		h.Add(c)
	}
	sum := 0.0
	for name, seconds := range h.Seconds {
		if sum += seconds; seconds <= 0 {
			t.Errorf("%s has taken %gs", name, seconds)
		}
	}
	if math.Abs(sum-(h.To-h.From)) > 1e-6 || len(h.Spans) != maxSpans || len(h.Crashes) != maxCrashes || h.CrashCount < 900 {
		t.Errorf("%gs of phases from %g to %g, with %d spans and %d of %d crashes", sum, h.From, h.To, len(h.Spans), len(h.Crashes), h.CrashCount)
	}
}
