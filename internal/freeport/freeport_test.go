package freeport

import (
	"fmt"
	"net"
	"testing"
)

// Two clusters on one machine must not share a port, even while the node of one is down.
func TestChosenPortsAreReserved(t *testing.T) {
	own, err := ReservePorts([]int{0})
	if err != nil {
		t.Fatal(err)
	}
	if socket, err := net.ListenPacket("udp", fmt.Sprintf("127.0.0.1:%d", own[0])); err == nil {
		socket.Close()
		t.Error("another process could choose the same port")
	}
	if again, err := ReservePorts(own); err != nil || again[0] != own[0] {
		t.Errorf("this process lost its port %d: got %v, %v", own[0], again, err)
	}
	socket, _ := reservedPortSockets.LoadAndDelete(own[0]) // it now stands for that of another process
	defer socket.(net.PacketConn).Close()
	if other, err := ReservePorts(own); err != nil || other[0] == own[0] {
		t.Errorf("port %d is reserved by another process: got %v, %v", own[0], other, err)
	}
}
