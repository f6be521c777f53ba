package trainer

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
)

func TestACancelledMessageIsSentWholeOrNotAtAll(t *testing.T) {
	ours, theirs := net.Pipe() // a write blocks until it has been read
	defer theirs.Close()
	var w messageWriter
	send := func(ctx context.Context, parts ...[]byte) error {
		if err := w.acquire(ctx); err != nil {
			return err
		}
		return w.writeAndRelease(ctx, ours, parts...)
	}
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		io.ReadFull(theirs, make([]byte, 2)) //nolint:errcheck // the comparison below fails then
	}()
	vector := []byte("vector ")
	if err := send(ctx, []byte("..begun "), vector); !errors.Is(err, context.Canceled) {
		t.Errorf("a message that is cancelled half-way: %v", err)
	}
	clear(vector) // the caller reuses its slot
	if err := send(ctx, []byte("cancelled ")); !errors.Is(err, context.Canceled) {
		t.Errorf("a message that is cancelled before its turn: %v", err)
	}
	go func() {
		defer ours.Close()
		send(t.Context(), []byte("next")) //nolint:errcheck // the comparison below fails then
	}()
	if got, err := io.ReadAll(theirs); string(got) != "begun vector next" {
		t.Errorf("the program reads %q, %v", got, err)
	}
}
