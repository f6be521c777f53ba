package transport

import (
	"net"
	"testing"
)

// A server that does not answer is tried last.
func TestNearest(t *testing.T) {
	listen := func() net.Listener {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		return l
	}
	gone, there := listen(), listen()
	gone.Close()
	urls := []string{"nats://" + gone.Addr().String(), "nats://" + there.Addr().String()}
	if got := new(dialer).sortByLatency(t.Context(), urls); len(got) != 2 || got[0] != urls[1] || got[1] != urls[0] {
		t.Errorf("%q, want the second first", got)
	}
}
