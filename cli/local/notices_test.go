package local

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"weir/internal/supervise"
)

// A trainer's error reaches the terminal once, with its details, and so does a full disk.
func TestEventsBecomeNotices(t *testing.T) {
	var shown []string
	n := notifier{runDir: "run", notify: func(text string) { shown = append(shown, text) }}
	fail := func(client int, why string) {
		n.handleEvent("w", supervise.Event{Kind: supervise.TrainerError, Message: fmt.Sprint("client ", client, " failed"), Error: why})
	}
	fail(1, "KeyError: 'y'\n  File")
	fail(2, "KeyError: 'y'\n  File")
	n.handleEvent("w", supervise.Event{Kind: supervise.TrainerError, Message: "setup hangs"})
	n.handleEvent("w", supervise.Event{Kind: "of a later release", Message: "ignored"})
	n.handleEvent("w", supervise.Event{Kind: supervise.DiskFull})
	n.handleEvent("w", supervise.Event{Kind: supervise.DiskFullExit})
	n.handleEvent("w", supervise.Event{Kind: supervise.Crashed, Error: "signal: killed"})
	want := []string{
		"w: client 1 failed: KeyError: 'y'\n  File", "w: setup hangs",
		"w cannot write: the disk of run is full: make room there, and the run continues", "w has crashed (signal: killed): restarting it",
	}
	if !slices.Equal(shown, want) {
		t.Errorf("got %q, want %q", shown, want)
	}
	shown = nil
	for _, why := range strings.Split("abcdefgh", "") {
		fail(3, why)
	}
	if len(shown) != maxTrainerErrorsShown-2 {
		t.Errorf("%d more errors, want %d", len(shown), maxTrainerErrorsShown-2)
	}
}
