package trainer

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"time"
)

// messageWriter sends each message whole or not at all, since a program could not recover from a part
// of one. A busy program reads nothing, so a write can block; a caller whose context ends leaves the
// rest of its message to the background. The zero value is ready to use.
type messageWriter struct {
	once sync.Once
	turn chan struct{} // holds a value while a message is sent
}

// acquire waits until no other message is being sent.
func (w *messageWriter) acquire(ctx context.Context) error {
	w.once.Do(func() { w.turn = make(chan struct{}, 1) })
	if err := ctx.Err(); err != nil {
		return err
	}
	select {
	case w.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// writeAndRelease sends the parts of a message after acquire. It does not use them after it returns.
// It closes the connection only if the write fails.
func (w *messageWriter) writeAndRelease(ctx context.Context, conn net.Conn, parts ...[]byte) error {
	interrupted := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		conn.SetWriteDeadline(time.Unix(1, 0)) //nolint:errcheck // then the connection is closed, and the write fails
		close(interrupted)
	})
	rest := net.Buffers(parts)
	_, err := rest.WriteTo(conn)
	if !stop() {
		<-interrupted
		conn.SetWriteDeadline(time.Time{}) //nolint:errcheck // as above
	}
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return w.release(conn, err)
	}
	copied := bytes.Join(rest, nil)
	go func() { // ends at the latest with the process, whose connection is then closed
		_, err := conn.Write(copied)
		w.release(conn, err) //nolint:errcheck // the session learns of it from the closed connection
	}()
	return ctx.Err()
}

func (w *messageWriter) release(conn net.Conn, err error) error {
	if err != nil {
		conn.Close()
	}
	<-w.turn
	return err
}
