package cli

import (
	"errors"
	"fmt"
	"slices"
	"syscall"
	"testing"

	"go.uber.org/zap"

	"weir/internal/supervise"
	"weir/worker"
)

// Events follow from a log entry's logger, level and error type, and never from its text.
func TestLogEntriesBecomeEvents(t *testing.T) {
	var got []supervise.Event
	log := zap.New(eventCore{zap.WarnLevel, func(e supervise.Event) { got = append(got, e) }}).With(zap.String("worker", "worker-1"))
	trainer := log.Named(worker.TrainerLogName)
	trainer.Info("ready")
	trainer.Warn("setup hangs")
	trainer.Error("client 1 failed", zap.Error(errors.New("KeyError")))
	log.Warn("a slow disk")
	log.Warn("only text", zap.Error(errors.New(syscall.ENOSPC.Error())))
	log.Warn("cannot save", zap.Error(fmt.Errorf("write: %w", syscall.ENOSPC)))
	want := []supervise.Event{
		{Kind: supervise.TrainerError, Message: "setup hangs"},
		{Kind: supervise.TrainerError, Message: "client 1 failed", Error: "KeyError"},
		{Kind: supervise.DiskFull},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
