// Package transporttest provides an in-memory network with the guarantees of NATS and with fault
// injection, for tests in virtual time.
package transporttest

import (
	"container/heap"
	"context"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"weir/transport"
)

// Faults configures fault injection for all messages. The zero value is a perfect network.
type Faults struct {
	Latency   time.Duration // base delay of every message
	Jitter    time.Duration // largest extra latency, uniformly distributed; messages of one sender on one subject stay in order
	Loss      float64       // probability that a message is lost
	Duplicate float64       // probability that a message arrives twice; the copy may arrive after later messages
	Pending   int           // bytes that may be queued for a subscriber before messages are dropped; 0 for Dial's limit
}

// Memory is an in-memory network with the guarantees of NATS, for tests in virtual time (inside a
// testing/synctest bubble). Its faults are seeded: the fate of the n-th message from one sender on
// one subject to one subscriber depends only on the seed.
//
// Unlike NATS, it does not forget unreachable subscribers after some seconds. Messages to them are
// lost, also those that another member of their group would have received.
type Memory struct {
	seed uint64

	mu        sync.Mutex
	faults    Faults
	cutLinks  map[link]bool
	subs      []*memorySub // in order of subscription
	connCount int          // number of connections created so far
}

// link is one direction between two named endpoints.
type link struct{ from, to string }

// NewMemory returns an empty network.
func NewMemory(seed uint64, f Faults) *Memory {
	return &Memory{seed: seed, faults: f, cutLinks: make(map[link]bool)}
}

// SetFaults changes the faults of messages sent from now on.
func (m *Memory) SetFaults(f Faults) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.faults = f
}

// Partition partitions two endpoints. Messages between them are lost, including those in flight.
func (m *Memory) Partition(a, b string) {
	m.PartitionOneWay(a, b)
	m.PartitionOneWay(b, a)
}

// PartitionOneWay drops the messages from one endpoint to another, but not in the other direction.
func (m *Memory) PartitionOneWay(from, to string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.cutLinks[link{from, to}] = true
	for _, s := range m.subs {
		if s.conn.name == to {
			s.dropFrom(from)
		}
	}
}

// Heal reconnects two endpoints.
func (m *Memory) Heal(a, b string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.cutLinks, link{a, b})
	delete(m.cutLinks, link{b, a})
}

// Connect returns a new connection for the named endpoint, which may have several.
func (m *Memory) Connect(name string) transport.Conn {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.connCount++
	return &memoryConn{net: m, name: name, id: m.connCount, done: make(chan struct{})}
}

// send queues a message for its receivers, and returns their number.
func (m *Memory) send(c *memoryConn, msg transport.Message) (int, error) {
	if err := transport.CheckMessage(msg.Subject, msg.Data); err != nil {
		return 0, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if c.closed {
		return 0, transport.ErrClosed
	}
	c.sentCount++
	receivers := m.pickReceivers(c, msg.Subject)
	for _, s := range receivers {
		if !m.cutLinks[link{c.name, s.conn.name}] {
			s.enqueue(c.name, msg, m.faults)
		}
	}
	return len(receivers), nil
}

// pickReceivers returns the subscribers that receive a message on subject: all that have no queue
// group, and one random member of each group.
func (m *Memory) pickReceivers(c *memoryConn, subject string) []*memorySub {
	var all []*memorySub
	groups := make(map[string][]*memorySub)
	for _, s := range m.subs {
		switch {
		case !matchesSubject(s.pattern, subject):
		case s.group == "":
			all = append(all, s)
		default:
			groups[s.group] = append(groups[s.group], s)
		}
	}
	for name, members := range groups {
		rng := m.newRand(c.name, subject, name, c.sentCount)
		all = append(all, members[rng.IntN(len(members))])
	}
	return all
}

// newRand returns a random source that depends only on the network's seed and the arguments.
func (m *Memory) newRand(from, subject, to string, n uint64) *rand.Rand {
	h := fnv.New64a()
	for _, part := range []string{from, subject, to} {
		h.Write([]byte(part)) //nolint:errcheck // never fails
		h.Write([]byte{0})    //nolint:errcheck // never fails
	}
	h.Write(binary.LittleEndian.AppendUint64(nil, n)) //nolint:errcheck // never fails
	return rand.New(rand.NewPCG(m.seed, h.Sum64()))
}

// matchesSubject reports whether a subject matches a NATS pattern: * matches one token, and >
// matches all remaining tokens.
func matchesSubject(pattern, subject string) bool {
	for {
		p, morePattern, patternContinues := strings.Cut(pattern, ".")
		if p == ">" {
			return true
		}
		s, moreSubject, subjectContinues := strings.Cut(subject, ".")
		if p != "*" && p != s || patternContinues != subjectContinues {
			return false
		}
		if !patternContinues {
			return true
		}
		pattern, subject = morePattern, moreSubject
	}
}

// memoryConn is a connection of one endpoint. The network's mutex guards its fields.
type memoryConn struct {
	net      *Memory
	name     string
	id       int
	done     chan struct{}
	handlers sync.WaitGroup

	closed       bool
	sentCount    uint64
	requestCount uint64
}

func (c *memoryConn) Publish(subject string, data []byte) error {
	_, err := c.net.send(c, transport.Message{Subject: subject, Data: data})
	return err
}

func (c *memoryConn) Request(ctx context.Context, subject string, data []byte) ([]byte, error) {
	c.net.mu.Lock()
	c.requestCount++
	inbox := fmt.Sprintf("_INBOX.%s.%d.%d", transport.Token(c.name), c.id, c.requestCount)
	c.net.mu.Unlock()

	answers := make(chan []byte, 1)
	sub, err := c.Subscribe(inbox, "", func(m transport.Message) {
		select {
		case answers <- m.Data:
		default: // only the first reply is needed
		}
	})
	if err != nil {
		return nil, err
	}
	defer sub.Close()
	receivers, err := c.net.send(c, transport.Message{Subject: subject, Reply: inbox, Data: data})
	switch {
	case err != nil:
		return nil, err
	case receivers == 0:
		return nil, transport.ErrNoResponders
	}
	select {
	case answer := <-answers:
		return answer, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-c.done:
		return nil, transport.ErrClosed
	}
}

func (c *memoryConn) Subscribe(subject, group string, handle func(transport.Message)) (transport.Subscription, error) {
	s := &memorySub{
		conn: c, pattern: subject, group: group,
		streams: make(map[streamKey]*streamState), wake: make(chan struct{}, 1), done: make(chan struct{}),
	}
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	if c.closed {
		return nil, transport.ErrClosed
	}
	c.net.subs = append(c.net.subs, s)
	c.handlers.Go(func() { s.deliver(handle) })
	return s, nil
}

// SwitchServer does nothing, since the network has no servers to choose from.
func (c *memoryConn) SwitchServer() {}

func (c *memoryConn) Close() error {
	c.net.mu.Lock()
	var mine []*memorySub
	for _, s := range c.net.subs {
		if s.conn == c {
			mine = append(mine, s)
		}
	}
	if !c.closed {
		c.closed = true
		close(c.done)
	}
	c.net.mu.Unlock()
	for _, s := range mine {
		s.Close() //nolint:errcheck // never fails
	}
	c.handlers.Wait()
	return nil
}

// memorySub is a subscription. The network's mutex guards its fields.
type memorySub struct {
	conn    *memoryConn
	pattern string
	group   string
	wake    chan struct{} // holds one token when the queue has changed
	done    chan struct{}

	closed       bool
	streams      map[streamKey]*streamState
	queue        deliveryHeap
	queuedBytes  int // total size of the queued messages
	enqueueCount uint64
}

// streamKey identifies the messages that NATS keeps in order: one sender's on one subject.
type streamKey struct{ from, subject string }

type streamState struct {
	rng     *rand.Rand
	lastDue time.Time // when the stream's latest message is due
}

// enqueue schedules the delivery of msg, applying loss, latency and duplication.
func (s *memorySub) enqueue(from string, msg transport.Message, f Faults) {
	key := streamKey{from, msg.Subject}
	l := s.streams[key]
	if l == nil {
		l = &streamState{rng: s.conn.net.newRand(from, msg.Subject, s.conn.name, 0)}
		s.streams[key] = l
	}
	// Always draw all four numbers, so that changing one fault setting does not change which
	// messages the other faults affect.
	lossDraw, duplicateDraw, jitterDraw, copyJitterDraw := l.rng.Float64(), l.rng.Float64(), l.rng.Float64(), l.rng.Float64()
	if lossDraw < f.Loss {
		return
	}
	due := time.Now().Add(f.Latency + time.Duration(jitterDraw*float64(f.Jitter)))
	if due.Before(l.lastDue) {
		due = l.lastDue
	}
	l.lastDue = due
	s.push(delivery{due: due, from: from, msg: msg}, f.Pending)
	if duplicateDraw < f.Duplicate {
		s.push(delivery{due: due.Add(time.Duration(copyJitterDraw * float64(f.Jitter))), from: from, msg: msg}, f.Pending)
	}
}

func (s *memorySub) push(a delivery, limit int) {
	if limit == 0 {
		limit = transport.MaxPendingBytes
	}
	if s.closed || s.queuedBytes+len(a.msg.Data) > limit {
		return
	}
	s.enqueueCount++
	a.seq = s.enqueueCount
	a.msg.Data = append([]byte(nil), a.msg.Data...)
	s.queuedBytes += len(a.msg.Data)
	heap.Push(&s.queue, a)
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// dropFrom drops the messages in flight from one endpoint.
func (s *memorySub) dropFrom(from string) {
	kept := s.queue[:0]
	for _, a := range s.queue {
		if a.from == from {
			s.queuedBytes -= len(a.msg.Data)
		} else {
			kept = append(kept, a)
		}
	}
	clear(s.queue[len(kept):])
	s.queue = kept
	heap.Init(&s.queue)
}

// deliver passes each message to handle when it is due, until the subscription is closed.
func (s *memorySub) deliver(handle func(transport.Message)) {
	for {
		msg, wait, ok := s.popDue()
		if ok {
			handle(msg)
			continue
		}
		var due <-chan time.Time
		if wait > 0 {
			due = time.After(wait)
		}
		select {
		case <-s.done:
			return
		case <-s.wake:
		case <-due:
		}
	}
}

// popDue removes and returns a message that is due. If none is due, wait is the time until the
// earliest message, or 0 for an empty queue.
func (s *memorySub) popDue() (msg transport.Message, wait time.Duration, ok bool) {
	s.conn.net.mu.Lock()
	defer s.conn.net.mu.Unlock()
	if s.closed || len(s.queue) == 0 {
		return transport.Message{}, 0, false
	}
	if wait := time.Until(s.queue[0].due); wait > 0 {
		return transport.Message{}, wait, false
	}
	a := heap.Pop(&s.queue).(delivery)
	s.queuedBytes -= len(a.msg.Data)
	return a.msg, 0, true
}

func (s *memorySub) Close() error {
	m := s.conn.net
	m.mu.Lock()
	defer m.mu.Unlock()
	if s.closed {
		return nil
	}
	s.closed = true
	s.queue, s.queuedBytes = nil, 0
	close(s.done)
	for i, other := range m.subs {
		if other == s {
			m.subs = append(m.subs[:i:i], m.subs[i+1:]...)
			break
		}
	}
	return nil
}

// delivery is a message in flight.
type delivery struct {
	due  time.Time
	seq  uint64 // breaks ties between messages that are due at the same time
	from string
	msg  transport.Message
}

// deliveryHeap is a min-heap of the messages in flight, ordered by due time.
type deliveryHeap []delivery

func (q deliveryHeap) Len() int { return len(q) }
func (q deliveryHeap) Less(i, j int) bool {
	if c := q[i].due.Compare(q[j].due); c != 0 {
		return c < 0
	}
	return q[i].seq < q[j].seq
}
func (q deliveryHeap) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *deliveryHeap) Push(a any)   { *q = append(*q, a.(delivery)) }
func (q *deliveryHeap) Pop() any {
	last := len(*q) - 1
	a := (*q)[last]
	(*q)[last] = delivery{}
	*q = (*q)[:last]
	return a
}
