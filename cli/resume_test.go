package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/record"
)

// interrupter is a terminal on which somebody presses Ctrl-C when a word appears.
type interrupter struct {
	word   string
	cancel context.CancelFunc
}

func (i interrupter) Write(b []byte) (int, error) {
	if strings.Contains(string(b), i.word) {
		i.cancel()
	}
	return len(b), nil
}

// interruptAtVersion runs a simulation, and interrupts it at a version's progress line. The clock
// stands still meanwhile, because a run that has taken long skips lines.
func interruptAtVersion(t *testing.T, sim simCmd, version int) {
	t.Helper()
	display.ProgressLineInterval = 0
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		err := sim.Run(ctx, console.Terminal{Out: io.Discard, Err: interrupter{fmt.Sprintf("version %d ", version), cancel}})
		if !errors.Is(err, errAlreadyReported) {
			t.Fatalf("interrupted at version %d: %v", version, err)
		}
	})
}

func TestAResumedRunEndsWithTheSameBits(t *testing.T) {
	dir := t.TempDir()
	config := filepath.Join(dir, "small.yaml")
	err := os.WriteFile(config, []byte("problem: {model: {kind: logistic}}\nclients: {count: 12, concurrency: 6}\nstop: {versions: 12}\n"+
		"evaluate: {every: 1}\ncheckpoint: {best: loss, every: 4}"),
		0o644)
	if err != nil {
		t.Fatal(err)
	}
	whole, parts := filepath.Join(dir, "whole"), filepath.Join(dir, "parts")
	quiet := console.Terminal{Out: io.Discard, Err: io.Discard}
	if got := run([]string{"sim", config, "--out", whole}, quiet); got != exitOK {
		t.Fatalf("the whole run: exit status %d", got)
	}

	interruptAtVersion(t, simCmd{Config: config, Out: parts}, 5)
	if _, err := os.Stat(filepath.Join(parts, "checkpoint.bin")); err != nil {
		t.Fatal(err)
	}
	if got := run([]string{"sim", "--resume", parts}, quiet); got != exitOK {
		t.Fatalf("the resumed run: exit status %d", got)
	}
	if want, got := digest(t, whole), digest(t, parts); got != want {
		t.Errorf("the model's digest is %s, that of the uninterrupted run %s", got, want)
	}
	for _, kept := range []string{"best", "4", "8", "12"} {
		model := filepath.Join("models", kept+".safetensors")
		a, err := os.ReadFile(filepath.Join(whole, model))
		b, other := os.ReadFile(filepath.Join(parts, model))
		if err != nil || other != nil || string(a) != string(b) {
			t.Errorf("%s differs from that of the uninterrupted run: %v, %v", model, err, other)
		}
	}

	ended := filepath.Join(dir, "ended")
	for _, args := range [][]string{
		{config, "--out", ended, "--set", "stop.versions=7"},
		{"--resume", ended, "--set", "stop.versions=12"},
	} {
		if got := run(append([]string{"sim"}, args...), quiet); got != exitOK {
			t.Fatalf("%v: exit status %d", args, got)
		}
	}
	for _, name := range []string{"config.yaml", "updates.csv", "model.safetensors", "models/best.safetensors"} {
		a, err := os.ReadFile(filepath.Join(whole, name))
		b, other := os.ReadFile(filepath.Join(ended, name))
		if err != nil || other != nil || string(a) != string(b) {
			t.Errorf("%s of a run that went on after its end differs from that of a longer one: %v, %v", name, err, other)
		}
	}
}

func digest(t *testing.T, dir string) string {
	t.Helper()
	loaded, err := record.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	return loaded.Summary.ModelDigest
}

// An extension that ends early writes its newest model in place of the final one.
func TestAnUnfinishedExtensionKeepsTheFinalModel(t *testing.T) {
	dir, quiet := filepath.Join(t.TempDir(), "run"), console.Terminal{Out: io.Discard, Err: io.Discard}
	args := []string{
		"sim", "quickstart", "--out", dir, "--set", "stop.versions=30", "--set", "checkpoint.every=1h", "--set", "evaluate.every=1",
	}
	status := run(args, quiet)
	final, err := os.ReadFile(filepath.Join(dir, "model.safetensors"))
	if status != exitOK || err != nil {
		t.Fatal(status, err)
	}
	backup := filepath.Join(dir, record.ModelBackupFile)
	for _, version := range []int{33, 50} {
		interruptAtVersion(t, simCmd{Resume: dir, Set: []string{"stop.versions=80"}}, version)
		if kept, err := os.ReadFile(backup); err != nil || string(kept) != string(final) {
			t.Fatalf("interrupted at version %d, the final model is lost: %v", version, err)
		}
	}
	if status := run([]string{"sim", "--resume", dir}, quiet); status != exitOK || exists(backup) {
		t.Errorf("the finished extension: exit status %d; has a backup: %v", status, exists(backup))
	}
}
