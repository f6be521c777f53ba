package supervise

import (
	"errors"
	"slices"
	"testing"
	"time"
)

func TestCrashesBackOffUntilTheProcessIsGivenUp(t *testing.T) {
	var policy RestartPolicy
	for i, want := range []time.Duration{100, 200, 400, 800, 1600, 2000, 2000, 2000, 2000} {
		if delay, err := policy.Next(Exit{Code: 1}); err != nil || delay != want*time.Millisecond {
			t.Fatalf("crash %d: delay %v, error %v, want %dms", i+1, delay, err, want)
		}
	}
	if _, err := policy.Next(Exit{Code: 1}); !errors.Is(err, ErrCrashLoop) {
		t.Errorf("crash 10: error %v, want ErrCrashLoop", err)
	}
}

// Each case is the exit that follows nine crashes.
func TestWhichExitsCountAsCrashes(t *testing.T) {
	for _, c := range []struct {
		name   string
		window time.Duration
		exit   Exit
		want   error
	}{
		{"killed during start-up", 0, Exit{Code: -1, Uptime: time.Second}, ErrCrashLoop},
		{"failed later", 0, Exit{Code: 1, Uptime: 3 * time.Second}, nil},
		{"failed within the window", time.Minute, Exit{Code: 1, Uptime: 3 * time.Second}, ErrCrashLoop},
		{"killed within the window", time.Minute, Exit{Code: -1, Uptime: 3 * time.Second}, nil},
		{"failed after the window", time.Minute, Exit{Code: 1, Uptime: 2 * time.Minute}, nil},
		{"success", 0, Exit{}, nil},
		{"full disk", 0, Exit{Code: 1, DiskFull: true}, nil},
		{"status 2", 0, Exit{Code: ExitPermanent, Uptime: time.Hour}, ErrPermanent},
	} {
		policy := RestartPolicy{FailureWindow: c.window, consecutiveCrashes: maxConsecutiveCrashes - 1}
		if _, err := policy.Next(c.exit); !errors.Is(err, c.want) || err == nil && policy.consecutiveCrashes != 0 {
			t.Errorf("%s: error %v with %d crashes, want %v", c.name, err, policy.consecutiveCrashes, c.want)
		}
	}
}

func TestLastMessageKeepsTheDetailsOfAnError(t *testing.T) {
	var out outputCapture
	for chunk := range slices.Chunk([]byte("starting\nweir: KeyError\n  File x\n"), 5) {
		out.Write(chunk) //nolint:errcheck // never fails
	}
	if got, want := out.lastMessage(), "KeyError\n  File x"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
