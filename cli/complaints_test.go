package cli

import (
	"fmt"
	"strings"
	"testing"

	"go.uber.org/zap"

	"weir/worker"
)

// What a trainer does wrong reaches the terminal once, with its details, and nothing else does.
func TestComplaints(t *testing.T) {
	var c complaints
	var lines strings.Builder
	log := logFlags{}.newLogger(&lines, false).With(zap.String("worker", "worker-1"))
	said := func(say func(*zap.Logger)) string {
		lines.Reset()
		say(log.Named(worker.TrainerLog))
		return c.hear(strings.TrimSuffix(lines.String(), "\n"))
	}
	failed := func(client int, why string) string {
		return said(func(l *zap.Logger) {
			l.Warn(fmt.Sprint("client ", client, " failed"), zap.Error(fmt.Errorf("%s", why)))
		})
	}
	if got, want := failed(1, "KeyError: 'y'\n  File"), "client 1 failed: KeyError: 'y'\n  File"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := failed(2, "KeyError: 'y'\n  File") + said(func(l *zap.Logger) { l.Info("ready") }); got != "" {
		t.Errorf("said %q", got)
	}
	lines.Reset()
	log.Warn("a slow disk")
	if got := c.hear(lines.String()); got != "" {
		t.Errorf("said %q", got)
	}
	if got := said(func(l *zap.Logger) { l.Warn("setup hangs") }); got != "setup hangs" {
		t.Errorf("said %q", got)
	}
	all := 0
	for _, why := range strings.Split("abcdefgh", "") {
		if failed(3, why) != "" {
			all++
		}
	}
	if all != mostComplaints-2 {
		t.Errorf("%d more faults, want %d", all, mostComplaints-2)
	}
}
