package protocol

import "testing"

func TestAStampClockFollowsTheFastestReply(t *testing.T) {
	var c StampClock
	for _, step := range []struct {
		why                     string
		term                    uint64
		offset, there, back, at int64
		wantError               int64
	}{
		{"the first reply", 1, 500 * second, millisecond, 40 * millisecond, second, 40 * millisecond},
		{"a faster one", 1, 500 * second, millisecond, millisecond, 2 * second, millisecond},
		{"one behind a download", 1, 500 * second, millisecond, 3 * second, 3 * second, millisecond + maxDriftPerSample},
		{"the leader has slept", 1, 100 * second, millisecond, millisecond, 9 * second, -millisecond},
		{"another leader", 2, -9 * second, millisecond, 2 * millisecond, 10 * second, 2 * millisecond},
	} {
		c.AddSample(step.term, step.at+step.there+step.offset, step.at, step.at+step.there+step.back)
		if got := step.offset - c.Convert(0); got != step.wantError {
			t.Errorf("%s: the clock is %d ns behind, want %d", step.why, got, step.wantError)
		}
	}
}
