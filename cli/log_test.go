package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"go.uber.org/zap"

	"weir/internal/logline"
	"weir/internal/supervise"
	"weir/worker"
)

// Events follow from a log entry's logger, level and error type, and never from its text.
func TestLogEntriesBecomeEvents(t *testing.T) {
	var got []supervise.Event
	log := zap.New(supervisorEventCore{zap.WarnLevel, func(e supervise.Event) { got = append(got, e) }}).
		With(zap.String("worker", "worker-1"))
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

// A site's agent and weir logs show a JSON entry as the logger would have written it in text.
func TestJSONLogReadsAsTheTextLog(t *testing.T) {
	var lines [2]strings.Builder
	for i := range lines {
		log := logFlags{}.newLogger(&lines[i], i == 1).Named("trainer").With(zap.String("worker", "a"))
		log.Warn("client 1 failed", zap.Int("round", 3), zap.Error(errors.New("line 1\n\"line 2\"")))
	}
	text, decoded := logline.Parse(lines[0].String()), logline.Parse(lines[1].String())
	_, want, _ := strings.Cut(lines[0].String(), "\t")
	if _, got, _ := strings.Cut(decoded.Text, "\t"); got != want || text.Level != zap.WarnLevel || decoded.Level != zap.WarnLevel {
		t.Errorf("text: %+v\nJSON: %+v", text, decoded)
	}
}
