package phase

import "time"

// A script has stalled if it takes no step for stallRatio times its longest step so far, and at least for minStall.
const (
	minStall   = 30 * time.Second
	stallRatio = 5
)

// Tracker follows one client's script through all of its processes. The zero value is a script that has not started.
type Tracker struct {
	name   Name
	since  time.Time
	reason string

	openRequests int
	waitingSince time.Time     // while there is no open request
	waited       time.Duration // in this phase

	done, planned int
	hasStepped    bool // in this process
	steppedAt     time.Time
	longestStep   time.Duration

	validations    int
	validationTime time.Duration
	crashes        int
}

// Enter begins a phase, and returns the change with a Unix time. A reason says that a crash has ended the last one.
func (t *Tracker) Enter(name Name, reason string, now time.Time) Change {
	if t.openRequests == 0 && t.name != "" {
		t.waited += now.Sub(t.waitingSince)
	}
	change := Change{float64(now.UnixMicro()) / 1e6, name, t.waited.Seconds(), reason}
	if t.name == Validating && reason == "" {
		t.validations, t.validationTime = t.validations+1, t.validationTime+now.Sub(t.since)
	}
	if reason != "" {
		t.crashes++
	}
	if name != Training && name != Validating {
		t.openRequests, t.hasStepped = 0, false
	}
	t.name, t.since, t.reason, t.waitingSince, t.waited, t.steppedAt = name, now, reason, now, 0, now
	return change
}

// Phase returns the name that Enter was given last, and its time.
func (t *Tracker) Phase() (Name, time.Time) { return t.name, t.since }

// RecordRequest notes that the script has been sent a request.
func (t *Tracker) RecordRequest(now time.Time) {
	if t.openRequests++; t.openRequests == 1 {
		t.waited, t.steppedAt = t.waited+now.Sub(t.waitingSince), now
	}
}

// RecordAnswer notes that the script has answered a request, with a round of that many steps or with none.
func (t *Tracker) RecordAnswer(steps int, now time.Time) {
	if steps > t.done {
		t.RecordSteps(steps, steps, now)
	}
	t.openRequests, t.waitingSince, t.steppedAt = max(0, t.openRequests-1), now, now
	if steps > 0 {
		t.done, t.planned = 0, 0
	}
}

// RecordSteps notes how far the open round has come.
func (t *Tracker) RecordSteps(done, planned int, now time.Time) {
	if done > t.done {
		if step := now.Sub(t.steppedAt); !t.isStalled(now) { // a night's hang must not hide the next one
			t.longestStep = max(t.longestStep, step)
		}
		t.hasStepped, t.steppedAt = true, now
	}
	t.done, t.planned = done, planned
}

func (t *Tracker) isStalled(now time.Time) bool {
	return t.hasStepped && now.Sub(t.steppedAt) >= max(minStall, stallRatio*t.longestStep)
}

// ReadStatus returns the script's status, without its client.
func (t *Tracker) ReadStatus(now time.Time) Status {
	s, since := Status{Name: t.name, Done: t.done, Planned: t.planned, Crashes: t.crashes, Reason: t.reason}, t.since
	switch {
	case t.name != Training:
	case t.openRequests == 0:
		s.Name, since = Waiting, t.waitingSince
	case !t.hasStepped:
		s.Name, since = WarmingUp, t.steppedAt
	case t.isStalled(now):
		s.Name, since = Stalled, t.steppedAt
	}
	s.Seconds = int(now.Sub(since).Seconds())
	if t.validations > 0 {
		s.ValidationSeconds = t.validationTime.Seconds() / float64(t.validations)
	}
	return s
}
