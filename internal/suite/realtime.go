package suite

import (
	"testing"
	"time"

	"weir/internal/freeport"
)

// HangTimeout bounds a wait on the real clock. It is so long that only an event that never comes
// reaches it, however slow the machine is.
const HangTimeout = 2 * time.Minute

// PollUntil reports whether a condition becomes true within HangTimeout. The interval grows, since
// many conditions start a process: polling must not starve the test.
func PollUntil(isTrue func() bool) bool {
	for began := time.Now(); !isTrue(); time.Sleep(min(5*time.Millisecond+time.Since(began)/10, 200*time.Millisecond)) {
		if time.Since(began) > HangTimeout {
			return false
		}
	}
	return true
}

// WaitFor is PollUntil, and fails the test if the event does not come.
func WaitFor(tb testing.TB, event string, hasHappened func() bool) {
	tb.Helper()
	if !PollUntil(hasHappened) {
		tb.Fatalf("timed out waiting for %s", event)
	}
}

// ReservePort returns a port for a server that starts later. Unlike the port of a closed listener,
// it cannot go to an outgoing connection or to another test in the meantime.
func ReservePort(tb testing.TB) int {
	tb.Helper()
	ports, err := freeport.ReservePorts([]int{0})
	if err != nil {
		tb.Fatal(err)
	}
	return ports[0]
}
