//go:build linux

package main

import (
	"container/heap"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"weir/fleet"
)

// network moves packets between hosts.
type network struct {
	mu               sync.Mutex
	hosts            []*host
	interRegionLinks map[[2]int]*emulatedLink // between regions, by direction
	packetsInFlight  packetHeap
	deliveryTimer    *time.Timer // fires when the earliest packet in flight is due
}

// host is a network namespace. All its traffic passes through its TUN device.
type host struct {
	name             string
	address          netip.Addr
	regionIndex      int
	tunDevice        *os.File
	uplink, downlink emulatedLink
	isDisconnected   bool
}

// emulatedLink is a link in one direction.
type emulatedLink struct {
	rate      fleet.Rate
	latency   time.Duration
	busyUntil time.Time // when the link will have sent all queued packets
}

// A link drops a packet that would queue for longer than maxQueueDelay, like a home router. A slow
// link still queues at least minQueueBytes.
const (
	maxQueueDelay = 100 * time.Millisecond
	minQueueBytes = 8 << 10 // bytes
)

// enqueue queues a packet, and returns its arrival time, or false if the link drops it.
func (p *emulatedLink) enqueue(now time.Time, size int) (time.Time, bool) {
	if p.rate > 0 {
		if p.busyUntil.Before(now) {
			p.busyUntil = now
		}
		if p.busyUntil.Sub(now) > max(maxQueueDelay, time.Duration(p.rate.Time(minQueueBytes))) {
			return now, false
		}
		p.busyUntil = p.busyUntil.Add(time.Duration(p.rate.Time(size)))
		now = p.busyUntil
	}
	return now.Add(p.latency), true
}

// packet is an IP packet in flight.
type packet struct {
	arrivalTime    time.Time       // arrival at the end of the current link
	remainingLinks []*emulatedLink // remaining links of the route
	destination    *host
	data           []byte
}

// packetHeap is a heap, with the first to arrive on top.
type packetHeap []packet

func (p packetHeap) Len() int           { return len(p) }
func (p packetHeap) Less(i, j int) bool { return p[i].arrivalTime.Before(p[j].arrivalTime) }
func (p packetHeap) Swap(i, j int)      { p[i], p[j] = p[j], p[i] }
func (p *packetHeap) Push(x any)        { *p = append(*p, x.(packet)) }
func (p *packetHeap) Pop() any {
	last := len(*p) - 1
	x := (*p)[last]
	(*p)[last] = packet{}
	*p = (*p)[:last]
	return x
}

// startNetwork creates the TUN devices of all hosts, and starts forwarding packets.
func startNetwork(s *scenario, lab string) (*network, error) {
	n := &network{interRegionLinks: map[[2]int]*emulatedLink{}}
	n.deliveryTimer = time.AfterFunc(time.Hour, n.deliver)
	for _, p := range s.Between {
		a, b := s.regionIndex(p.Regions[0]), s.regionIndex(p.Regions[1])
		for _, way := range [][2]int{{a, b}, {b, a}} {
			n.interRegionLinks[way] = &emulatedLink{rate: p.Rate, latency: time.Duration(p.Latency)}
		}
	}
	for _, h := range append(s.hosts(), hostSpec{name: "operator", address: subnetPrefix + "250"}) {
		device, err := openTUNDevice("/run/netns/" + lab + "-" + h.name)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", h.name, err)
		}
		at := &host{name: h.name, address: netip.MustParseAddr(h.address), regionIndex: h.regionIndex, tunDevice: device}
		if strings.HasPrefix(h.name, "worker") {
			at.uplink.rate, at.downlink.rate = s.Regions[h.regionIndex].Up, s.Regions[h.regionIndex].Down
		}
		n.hosts = append(n.hosts, at)
	}
	for _, h := range n.hosts {
		go n.readPackets(h)
	}
	return n, nil
}

// openTUNDevice makes eth0 in a network namespace. It lasts until the file is closed.
func openTUNDevice(namespace string) (device *os.File, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // never unlocked, so the thread exits with this goroutine
		device, err = createTUNInNamespace(namespace)
	}()
	<-done
	return device, err
}

func createTUNInNamespace(namespace string) (*os.File, error) {
	space, err := os.Open(namespace)
	if err != nil {
		return nil, err
	}
	defer space.Close()
	if err := unix.Setns(int(space.Fd()), unix.CLONE_NEWNET); err != nil {
		return nil, fmt.Errorf("entering %s: %w", namespace, err)
	}
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("/dev/net/tun: %w", err)
	}
	request, err := unix.NewIfreq("eth0")
	if err != nil {
		return nil, err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		return nil, fmt.Errorf("making eth0 in %s: %w", namespace, err)
	}
	return os.NewFile(uintptr(fd), "eth0"), nil
}

// readPackets carries what a host sends, until its device is closed.
func (n *network) readPackets(from *host) {
	buffer := make([]byte, 1<<16)
	for {
		size, err := from.tunDevice.Read(buffer)
		if errors.Is(err, os.ErrClosed) {
			return
		}
		if err == nil && size >= 20 && buffer[0]>>4 == 4 { // with a whole header of IPv4
			n.route(from, netip.AddrFrom4([4]byte(buffer[16:20])), buffer[:size])
		}
	}
}

// route routes a packet over the sender's uplink, the inter-region link and the downlink.
func (n *network) route(from *host, address netip.Addr, data []byte) {
	n.mu.Lock()
	defer n.mu.Unlock()
	i := slices.IndexFunc(n.hosts, func(h *host) bool { return h.address == address })
	if i < 0 || from.isDisconnected {
		return
	}
	p := packet{destination: n.hosts[i], data: data}
	for _, link := range []*emulatedLink{
		&from.uplink, n.interRegionLinks[[2]int{from.regionIndex, p.destination.regionIndex}], &p.destination.downlink,
	} {
		if link != nil && (link.rate > 0 || link.latency > 0) {
			p.remainingLinks = append(p.remainingLinks, link)
		}
	}
	if len(p.remainingLinks) > 0 {
		p.data = slices.Clone(data) // the caller reuses the buffer
	}
	n.forward(p)
}

// forward puts a packet on its next link, or hands it over at its end.
func (n *network) forward(p packet) {
	if len(p.remainingLinks) == 0 {
		if !p.destination.isDisconnected {
			p.destination.tunDevice.Write(p.data) //nolint:errcheck // a packet may be lost
		}
		return
	}
	at, passes := p.remainingLinks[0].enqueue(time.Now(), len(p.data))
	if !passes {
		return
	}
	p.arrivalTime, p.remainingLinks = at, p.remainingLinks[1:]
	heap.Push(&n.packetsInFlight, p)
	if n.packetsInFlight[0].arrivalTime.Equal(at) {
		n.deliveryTimer.Reset(time.Until(at))
	}
}

// deliver moves the packets that have passed a link.
func (n *network) deliver() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for len(n.packetsInFlight) > 0 {
		if wait := time.Until(n.packetsInFlight[0].arrivalTime); wait > 0 {
			n.deliveryTimer.Reset(wait)
			return
		}
		n.forward(heap.Pop(&n.packetsInFlight).(packet))
	}
}

// executeControlCommand changes the network: rate HOST UP DOWN, delay HOST TIME, cut HOST, or heal HOST.
func (n *network) executeControlCommand(command []string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(command) < 2 {
		return errors.New("want a command and a host")
	}
	i := slices.IndexFunc(n.hosts, func(h *host) bool { return h.name == command[1] })
	if i < 0 {
		return fmt.Errorf("there is no host %s", command[1])
	}
	h := n.hosts[i]
	switch {
	case command[0] == "cut", command[0] == "heal":
		h.isDisconnected = command[0] == "cut"
	case command[0] == "rate" && len(command) == 4:
		var up, down fleet.Rate
		if err := errors.Join(up.UnmarshalText([]byte(command[2])), down.UnmarshalText([]byte(command[3]))); err != nil {
			return fmt.Errorf("rate: %w", err)
		}
		h.uplink.rate, h.downlink.rate = up, down
	case command[0] == "delay" && len(command) == 3:
		delay, err := time.ParseDuration(command[2])
		if err != nil || delay < 0 {
			return fmt.Errorf("delay %q: must be a time such as 50ms", command[2])
		}
		h.uplink.latency, h.downlink.latency = delay, delay
	default:
		return fmt.Errorf("there is no command %v", command)
	}
	return nil
}
