package server

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"weir/service"
	"weir/service/member"
)

// A new server opens its raft port right after DetectPeer.
func TestDetectPeerHasClosedItsPortWhenItReturns(t *testing.T) {
	reserved, err := net.Listen("tcp", "127.0.0.1:0") // its number is free on the next address
	if err != nil {
		t.Fatal(err)
	}
	defer reserved.Close()
	me := service.Member{Host: "127.0.0.2", Ports: reserved.Addr().(*net.TCPAddr).Port}
	for i := range 2000 {
		ctx, cancel := context.WithTimeout(t.Context(), time.Duration(i%100)*time.Microsecond)
		_, err := DetectPeer(ctx, me)
		cancel()
		if i == 0 && !errors.Is(err, context.DeadlineExceeded) {
			t.Skip("needs a second address of loopback:", err)
		}
		l, err := net.Listen("tcp", member.NodeInSlot(me, 0).RaftAddr())
		if err != nil {
			t.Fatal(err)
		}
		l.Close()
	}
}
