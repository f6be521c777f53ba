package trainer

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"time"
)

// slots is the number of vectors that a process has: one to work on, and the next.
const slots = 2

// helloTime is how long a program may take to say hello. Large libraries load for a minute.
const helloTime = 5 * time.Minute

// graceTime is how long a program may take to end by itself, and again after SIGTERM. Tests shorten
// it.
var graceTime = 5 * time.Second

// session is the conversation with one process.
type session struct {
	*program
	pool   *pool
	number int // of the process; that of its client if clients are isolated

	personal bool   // its clients' states are sent with validate, too
	streams  bool   // vectors travel on the socket, and slots are private memory
	mapped   []byte // the shared memory; nil if vectors are streamed
	updates  []byte // what follows it there: a window's updates, if this program combines them
	slots    [slots]slot

	statistics bool // it gets statistics with the updates that it combines

	writing sync.Mutex     // held while a message is sent
	callers sync.WaitGroup // who may use the slots

	ended chan struct{} // closed when no more answers come
	why   *Error        // valid when ended is closed
	first uint64        // likewise: order of the request that the process worked on at its end

	// Guarded by the pool's lock:
	greeted bool // it has said hello
	ready   bool // it has described its model
	busy    int  // slots in use
	sent    uint64
	blamed  *Error // why the process is being ended; nil if it ends by itself
}

// fence follows each slot in shared memory, and shows whether a program wrote past it.
const fence = "weir end"

// slot is room for one vector.
type slot struct {
	bytes  []byte
	fence  []byte       // nil if vectors are streamed
	cancel []byte       // one, not 0 if the answer is not wanted; likewise nil
	answer chan *answer // has room for one

	// Guarded by the pool's lock:
	used  bool
	asked string // the request that has no answer yet; empty if there is none
	left  bool   // nobody waits for the answer
	order uint64 // of the request among those of the process
	began time.Time
	limit *time.Timer // ends the process if there is no answer, also if nobody waits for it
}

// converse reads what the process says until its end.
func (s *session) converse() {
	in := bufio.NewReaderSize(s.conn, 64<<10)
	err := s.greet(in)
	if err == nil {
		err = s.listen(in)
	}
	if fault := new(Error); errors.As(err, &fault) {
		s.blame(fault)
	} else if s.cmd != nil {
		select {
		case <-s.exited:
		case <-time.After(graceTime):
			s.blame(&Error{What: "has closed its connection, and goes on", again: true})
		}
	}
	s.end(0)
}

// blame sets why the process is being ended. The first reason counts.
func (s *session) blame(e *Error) {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	if s.blamed == nil {
		s.blamed = e
	}
}

// within ends the process after a time, unless the timer is stopped. Zero is never.
func (s *session) within(limit time.Duration, what string) *time.Timer {
	if limit == 0 {
		return nil
	}
	return time.AfterFunc(limit, func() {
		s.blame(&Error{What: what + " " + limit.String(), again: true})
		s.endHung()
	})
}

// late is how many times the median a round may take before a person is told, if there is no
// timeout. It is not told of rounds below shortest, which tests shorten: all machines pause.
const late = 20

var shortest = 10 * time.Second

// suspect warns after a time that a client's round seems to hang, unless the timer is stopped.
func (p *pool) suspect(client int, after time.Duration) *time.Timer {
	if p.config.Timeout > 0 || p.config.Warn == nil {
		return nil
	}
	return time.AfterFunc(after, func() {
		p.config.Warn(fmt.Errorf(
			"a round of client %d has taken %v, at least %d times as long as most: does the trainer hang? problem.timeout would end it",
			client, after.Round(time.Millisecond), late))
	})
}

// wonder warns after a time that setup is not done, or the request in a slot, unless the timer is
// stopped. It is for the first work of its kind: nobody knows yet how long it takes. A person who
// debugs the trainer takes any time.
func (s *session) wonder(what string, slot *slot) *time.Timer {
	p := s.pool
	if p.config.Timeout > 0 || p.config.Attached != nil {
		return nil
	}
	who, key := "the trainer", "problem.timeout"
	if p.run.Model != nil {
		who, key = "the program", "aggregate.timeout"
	}
	kind, after := "setup", 3*shortest
	tell := func() {
		p.warn(kind, "%s has not ended for %v: if %s hangs, %s ends it, and its log says where", what, after, who, key)
	}
	if slot == nil {
		return time.AfterFunc(after, tell)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	order := slot.order
	kind = slot.asked
	var t *time.Timer
	t = time.AfterFunc(after, func() {
		p.mu.Lock()
		open, begun := slot.asked != "" && slot.order == order, s.oldest() == order
		if open && !begun { // the program is still at other work
			t.Reset(after)
		}
		p.mu.Unlock()
		if open && begun {
			tell()
		}
	})
	return t
}

func halt(t *time.Timer) {
	if t != nil {
		t.Stop()
	}
}

// greet does everything up to the first request.
func (s *session) greet(in *bufio.Reader) error {
	if err := s.hello(in); err != nil {
		return err
	}
	hi := welcome{Op: "welcome", Run: s.pool.run}
	if s.pool.config.Isolate {
		hi.Client = &s.number
	}
	if hi.Model != nil && !s.statistics {
		hi.Model = hi.Model.withoutStatistics()
	}
	if err := s.send(context.Background(), hi, nil, nil); err != nil {
		return err
	}
	var d describe
	limit := s.within(s.pool.config.Timeout, "has not described its model for")
	slow := s.wonder("setup", nil)
	err := read(in, &d)
	halt(limit)
	halt(slow)
	switch {
	case err != nil:
		return err
	case d.Error != "":
		return d.as()
	case d.Op != "describe":
		return broken("sent %q: must be describe", d.Op)
	}
	p, err := d.problem(s.pool.run.Clients)
	if err != nil {
		return broken("describes its model wrongly: %w", err)
	}
	if err := s.pool.agree(d.Float, p); err != nil {
		return err
	}
	if err := s.pool.count(s.number, d.Own); err != nil {
		return err
	}
	if err := s.furnish(d.Dim * d.Float / 8); err != nil {
		return err
	}
	s.pool.admit(s)
	return nil
}

// hello reads the first message.
func (s *session) hello(in *bufio.Reader) error {
	var h hello
	limit := s.within(max(helloTime, s.pool.config.Timeout), "has not said hello for")
	err := read(in, &h)
	halt(limit)
	switch {
	case err != nil:
		return err
	case h.Error != "":
		return h.as()
	case h.Op != "hello" || h.Protocol < 1:
		return broken("sent %q first: must be hello, with the version of the protocol", h.Op)
	case h.Protocol != protocolVersion:
		return broken("speaks version %d of the protocol, and this weir version %d: install the same version of both",
			h.Protocol, protocolVersion)
	case h.Vectors != "shared" && h.Vectors != "stream":
		return broken("wants vectors as %q: must be shared or stream", h.Vectors)
	}
	s.streams, s.personal, s.statistics = h.Vectors == "stream", h.Personal, h.Statistics
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	s.greeted = true
	return nil
}

// furnish makes the slots, for vectors of the given size in bytes.
func (s *session) furnish(vector int) error {
	page := max(4096, os.Getpagesize()) // what follows the slots is mapped by itself
	step := (vector + len(fence) + 1 + page - 1) / page * page
	m := room{Op: "memory", Slots: make([]int, slots)}
	if !s.streams {
		var err error
		m.Bytes = slots * step
		if s.mapped, err = s.memory.share(0, m.Bytes); err != nil {
			return &Error{What: "gets no memory: " + err.Error()}
		}
	}
	for i := range s.slots {
		s.slots[i].answer = make(chan *answer, 1)
		if s.streams {
			s.slots[i].bytes = make([]byte, vector)
		} else {
			m.Slots[i] = i * step
			s.slots[i].bytes = s.mapped[i*step:][:vector:vector]
			s.slots[i].fence = s.mapped[i*step+vector:][:len(fence)]
			copy(s.slots[i].fence, fence)
			m.Cancel = append(m.Cancel, i*step+vector+len(fence))
			s.slots[i].cancel = s.mapped[m.Cancel[i]:][:1]
		}
	}
	return s.send(context.Background(), m, nil, nil)
}

// listen hands answers to those who wait for them.
func (s *session) listen(in *bufio.Reader) error {
	for {
		a := &answer{Loss: unmeasured}
		if err := read(in, a); err != nil {
			return err
		}
		asked, err := s.expects(a)
		if err != nil {
			return err
		}
		if s.streams && (asked == "start" || asked == "work") && a.Op != "failed" {
			if _, err := io.ReadFull(in, s.slots[a.Slot].bytes); err != nil {
				return err
			}
		}
		if a.State < 0 || a.State > maxState {
			return broken("sent a state of %d bytes: must be at most %d", a.State, maxState)
		}
		if a.State > 0 {
			a.state = make([]byte, a.State)
			if _, err := io.ReadFull(in, a.state); err != nil {
				return err
			}
		}
		if a.Warning != "" {
			s.pool.relay(a.Warning)
		}
		s.pool.deliver(s, a)
	}
}

// expects returns the request that a answers.
func (s *session) expects(a *answer) (asked string, err error) {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	if a.Slot >= 0 && a.Slot < slots {
		asked = s.slots[a.Slot].asked
	}
	switch {
	case a.Op == "failed" && asked == "":
		return "", a.as()
	case asked == "":
		return "", broken("sent %q for slot %d, about which nothing was asked", a.Op, a.Slot)
	case a.Op != "failed" && a.Op != answers[asked]:
		return "", broken("sent %q: must be %s, the answer to %s", a.Op, answers[asked], asked)
	}
	return asked, nil
}

// send sends a message, and what follows it.
func (s *session) send(ctx context.Context, message any, vector, state []byte) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	return s.write(ctx, message, vector, state)
}

// write is send for a caller that holds s.writing. If ctx ends meanwhile, so does the conversation:
// half a message would confuse the program.
func (s *session) write(ctx context.Context, message any, vector, state []byte) error {
	b, err := frame(message)
	if err != nil {
		return &Error{What: "cannot be told: " + err.Error()}
	}
	stop := context.AfterFunc(ctx, func() { s.conn.Close() })
	defer stop()
	if len(vector)+len(state) == 0 {
		_, err = s.conn.Write(b)
		return err
	}
	_, err = (&net.Buffers{b, vector, state}).WriteTo(s.conn)
	return err
}

// ask sends a request about a slot and waits for the answer. Put fills the slot before, and take
// reads it after.
func (s *session) ask(ctx context.Context, i int, r request, state []byte, put func([]byte), take func([]byte, *answer) error) error {
	slot := &s.slots[i]
	if put != nil {
		put(slot.bytes)
	}
	if r.Updates != nil {
		if err := s.lay(r.Updates); err != nil {
			s.pool.release(s, slot)
			return err
		}
	}
	clear(slot.cancel)
	if r.Op == "validate" && !s.personal {
		state = nil
	}
	r.Slot, r.State = i, len(state)
	var vector []byte
	if s.streams && put != nil {
		vector = slot.bytes
	}
	s.writing.Lock() // the program works in the order of the requests, and may die of one
	median := s.pool.begin(s, slot, r.Op)
	err := s.write(ctx, r, vector, state)
	s.writing.Unlock()
	if err != nil {
		s.conn.Close() // so converse ends
	}
	if r.Op == "work" && median > 0 {
		defer halt(s.pool.suspect(r.Client, max(shortest, late*median)))
	} else if r.Op != "start" {
		defer halt(s.wonder(r.what(), slot))
	}
	select {
	case a := <-slot.answer:
		return s.finish(slot, a, take)
	case <-ctx.Done():
		for i := range slot.cancel {
			slot.cancel[i] = 1
		}
		s.pool.leave(s, slot)
		return ctx.Err()
	case <-s.ended:
	}
	select {
	case a := <-slot.answer: // its last
		return s.finish(slot, a, take)
	default:
		return s.why
	}
}

func (s *session) finish(slot *slot, a *answer, take func([]byte, *answer) error) error {
	defer s.pool.release(s, slot)
	if a.Op == "failed" {
		return a.as()
	}
	if slot.fence != nil && string(slot.fence) != fence {
		return broken("wrote past its slot: a vector has %d bytes there", len(slot.bytes))
	}
	return take(slot.bytes, a)
}
