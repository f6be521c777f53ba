package dirlock

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"weir/internal/suite"
)

func TestFolderIsTakenOnce(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a", "b")
	first, err := Lock(dir)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Lock(dir); !errors.Is(err, ErrLocked) {
		t.Errorf("taken twice: %v", err)
	}
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	again, err := Lock(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := again.Close(); err != nil {
		t.Fatal(err)
	}
}

// A request reaches only the process that has the folder: not the next one.
func TestEnd(t *testing.T) {
	dir := t.TempDir()
	if err := StopOwner(t.Context(), dir); !errors.Is(err, ErrNotLocked) {
		t.Errorf("nobody is there: %v", err)
	}
	f, err := Lock(dir)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := f.WithStopRequest(t.Context())
	defer cancel()
	ended := make(chan error)
	go func() { ended <- StopOwner(t.Context(), dir) }()
	<-ctx.Done()
	select {
	case err := <-ended:
		t.Fatalf("End returned before the folder was free: %v", err)
	default:
	}
	if err := os.WriteFile(filepath.Join(dir, stopRequestFile), nil, 0o666); err != nil { // comes too late
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	next, err := Lock(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer next.Close()
	if _, err := os.Stat(filepath.Join(dir, stopRequestFile)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the next process would end at once: %v", err)
	}
}

func TestSharedOwnersExcludeLockAndAllStop(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, stopRequestFile), nil, 0o666); err != nil { // for an earlier owner
		t.Fatal(err)
	}
	for range 3 {
		f, err := LockShared(dir)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(filepath.Join(dir, stopRequestFile)); err == nil {
			t.Error("the owner would stop at once")
		}
		ctx, cancel := f.WithStopRequest(t.Context())
		defer cancel()
		context.AfterFunc(ctx, func() { f.Close() })
	}
	if _, err := Lock(dir); !errors.Is(err, ErrLocked) {
		t.Errorf("a shared folder was locked: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), suite.HangTimeout)
	defer cancel()
	if err := StopOwner(ctx, dir); err != nil {
		t.Errorf("not all owners have stopped: %v", err)
	}
}
