package launch

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"time"
)

const (
	// linkTestDuration is long enough for TCP to find the rate of a link across a continent.
	linkTestDuration = time.Second
	maxLinkTestBytes = 256 << 20
	// linkTestTimeout bounds the wait for the other side of a test.
	linkTestTimeout = 10 * time.Second
	// minEvenShare is the part of the mean rate that the slowest receiver gets from a link that is shared evenly enough.
	minEvenShare = 0.75
)

// FindEvenRate returns the rate at which all receivers could get the same bytes. The function test returns the rates of
// some receivers, while they share the sender's link.
//
// A test is too short for TCP to share that link evenly. So a low rate may be a starved transfer or a thin link, and the
// slowest receiver is tested again, alone.
func FindEvenRate[R any](receivers []R, test func([]R) ([]float64, error)) (float64, error) {
	rates, err := test(receivers)
	if err != nil {
		return 0, err
	}
	var share float64
	for _, rate := range rates {
		share += rate / float64(len(rates))
	}
	slowest := slices.Index(rates, slices.Min(rates))
	if rates[slowest] >= minEvenShare*share {
		return rates[slowest], nil
	}
	alone, err := test(receivers[slowest : slowest+1])
	if err != nil {
		return 0, err
	}
	return min(share, alone[0]), nil
}

// ServeLinkTest sends zeros to each of so many machines, as a leader sends them its model.
func ServeLinkTest(ctx context.Context, address string, machines int) error {
	ctx, cancel := context.WithTimeout(ctx, linkTestTimeout)
	defer cancel()
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer listener.Close()
	defer context.AfterFunc(ctx, func() { _ = listener.Close() })()
	var sending sync.WaitGroup
	defer sending.Wait()
	for range machines {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}
		sending.Go(func() {
			defer conn.Close()
			err := conn.SetDeadline(time.Now().Add(2 * linkTestDuration))
			for zeros := make([]byte, 64<<10); err == nil; { // until the other side has had enough
				_, err = conn.Write(zeros)
			}
		})
	}
	return nil
}

// MeasureLink returns the bytes a second that arrive from ServeLinkTest.
func MeasureLink(ctx context.Context, address string) (float64, error) {
	ctx, cancel := context.WithTimeout(ctx, linkTestTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	for err != nil && AwaitDelay(ctx, SignalPollInterval/5) == nil {
		conn, err = new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	began := time.Now()
	if err := conn.SetDeadline(began.Add(linkTestDuration)); err != nil {
		return 0, err
	}
	count, _ := io.CopyN(io.Discard, conn, maxLinkTestBytes) // the deadline ends it
	if count == 0 {
		return 0, errors.New("nothing has arrived from " + address)
	}
	return float64(count) / time.Since(began).Seconds(), nil
}
