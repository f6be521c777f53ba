package transport

import (
	"fmt"
	"net"
	"testing"

	"weir/internal/suite"
)

// A server that does not answer is tried last.
func TestNearest(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	urls := []string{fmt.Sprint("nats://127.0.0.1:", suite.ReservePort(t)), "nats://" + listener.Addr().String()}
	if got := new(dialer).sortByLatency(t.Context(), urls); len(got) != 2 || got[0] != urls[1] || got[1] != urls[0] {
		t.Errorf("%q, want the second first", got)
	}
}
