package launch

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"weir/internal/freeport"
)

func TestHeldPortsAnswerUntilTheInputEnds(t *testing.T) {
	ports, err := freeport.ReservePorts(make([]int, 2))
	if err != nil {
		t.Fatal(err)
	}
	addresses := []string{fmt.Sprint("127.0.0.1:", ports[0]), fmt.Sprint("127.0.0.1:", ports[1])}
	in, input := io.Pipe()
	output, out := io.Pipe()
	ended := make(chan error)
	go func() { ended <- HoldPorts(t.Context(), in, out, addresses[:1]) }()
	if line, _ := bufio.NewReader(output).ReadString('\n'); line != PortIsOpen+"\n" {
		t.Fatal(line)
	}
	if got := TryPorts(t.Context(), addresses); !slices.Equal(got, []string{PortIsOpen, "connection refused"}) {
		t.Error(got)
	}
	var second strings.Builder
	err = HoldPorts(t.Context(), in, &second, addresses)
	if err != nil || second.String() != fmt.Sprintf("port %d is in use\n", ports[0]) {
		t.Error(err, &second)
	}
	input.Close()
	if err := <-ended; err != nil || TryPorts(t.Context(), addresses)[0] == PortIsOpen {
		t.Error("the port is still held", err)
	}
}
