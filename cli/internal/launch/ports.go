package launch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"syscall"
	"time"
)

// The functions of this file run on the machines of a launch before its nodes do, and test the nodes' ports.

const (
	// PortIsOpen is the answer of a test that has passed. Any other answer is the cause of its failure.
	PortIsOpen = "open"
	// connectTimeout allows for two lost packets.
	connectTimeout = 5 * time.Second
	// maxListeningTime frees the ports if the command that tests them has vanished.
	maxListeningTime = 5 * time.Minute
)

// HoldPorts listens on all addresses, answers with one line, and keeps listening until in ends.
func HoldPorts(ctx context.Context, in io.Reader, out io.Writer, addresses []string) error {
	ctx, cancel := context.WithTimeout(ctx, maxListeningTime)
	defer cancel()
	for _, address := range addresses {
		listener, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
		if err != nil {
			_, port, _ := net.SplitHostPort(address) // a malformed address has none
			_, err = fmt.Fprintf(out, "port %s %s\n", port, explainListenError(err))
			return err
		}
		defer listener.Close()
		go func() {
			for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
				conn.Close()
			}
		}()
	}
	if _, err := fmt.Fprintln(out, PortIsOpen); err != nil {
		return err
	}
	ended := make(chan struct{})
	go func() {
		_, _ = io.Copy(io.Discard, in) // an error ends it too
		close(ended)
	}()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-ended:
		return nil
	}
}

func explainListenError(err error) string {
	if errors.Is(err, syscall.EADDRINUSE) {
		return "is in use"
	}
	return "cannot be opened (" + findRootCause(err) + ")"
}

// TryPorts connects to all addresses at once, and returns an answer for each.
func TryPorts(ctx context.Context, addresses []string) []string {
	answers, dialer := make([]string, len(addresses)), net.Dialer{Timeout: connectTimeout}
	var attempts sync.WaitGroup
	for i, address := range addresses {
		attempts.Go(func() {
			conn, err := dialer.DialContext(ctx, "tcp", address)
			if answers[i] = explainDialError(err); err == nil {
				conn.Close()
			}
		})
	}
	attempts.Wait()
	return answers
}

func explainDialError(err error) string {
	var netErr net.Error
	switch {
	case err == nil:
		return PortIsOpen
	case errors.As(err, new(*net.DNSError)):
		return "that name is unknown there"
	case errors.As(err, &netErr) && netErr.Timeout():
		return fmt.Sprint("no answer within ", connectTimeout)
	}
	return findRootCause(err)
}

func findRootCause(err error) string {
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return err.Error()
}
