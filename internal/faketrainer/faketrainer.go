//go:build unix

// Package faketrainer is a trainer in Go, for tests of those who run trainers (trainer/PROTOCOL.md).
//
// A test's TestMain plays when Started reports true, since the test runs its own binary as the
// trainer.
package faketrainer

import (
	"bufio"
	"encoding/binary"
	"io"
	"os"
	"syscall"
	"unsafe"

	"weir/internal/json"
)

// Message is one message of the protocol, in either direction.
type Message = map[string]any

// Player is a trainer with one tensor w of float32. Its functions may be nil.
type Player struct {
	Hello    Message // fields that replace the usual ones
	Describe Message // likewise
	Dim      int

	Start    func(x []float32)
	Work     func(m Message, state []byte, x []float32) (done Message, next []byte)
	Evaluate func(x []float32) Message // the metrics
	Validate func(client int, x []float32) (metrics Message, samples int)
	// Combine makes the next model x from the changes of a window, if weir wants that.
	Combine func(m Message, state []byte, x []float32, changes [][]float32) (next []byte)

	Welcome Message // what the host has said first

	in     *bufio.Reader
	out    *os.File
	memory []byte
	slots  []int
	cancel []int
}

// Started reports whether weir has started this process as a trainer.
func Started() bool { return os.Getenv("WEIR_TRAINER") != "" }

// Play answers weir's messages until the process ends.
func (p *Player) Play() {
	p.out = os.NewFile(3, "socket")
	p.in = bufio.NewReader(p.out)
	hello := Message{"op": "hello", "protocol": 1, "vectors": "shared", "language": "Go"}
	p.Say(replace(hello, p.Hello))
	p.Welcome = p.hear()
	if model, combines := p.Welcome["model"].(Message); combines {
		p.Describe, p.Dim = model, int(model["dim"].(float64))
	}
	p.Say(replace(Message{
		"op": "describe", "float": 32, "dim": p.Dim, "samples": 10, "metrics": []any{Message{"name": "loss", "larger": false}},
		"tensors": []any{Message{"name": "w", "shape": []int{p.Dim}, "role": "param", "at": 0}},
	}, p.Describe))
	room := p.hear()
	for _, at := range room["slots"].([]any) {
		p.slots = append(p.slots, int(at.(float64)))
	}
	if cancel, ok := room["cancel"].([]any); ok {
		for _, at := range cancel {
			p.cancel = append(p.cancel, int(at.(float64)))
		}
	}
	if bytes := int(room["bytes"].(float64)); bytes > 0 {
		var err error
		if p.memory, err = syscall.Mmap(4, 0, bytes, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED); err != nil {
			panic(err)
		}
	}
	for {
		p.answer(p.hear())
	}
}

func replace(usual, by Message) Message {
	for name, v := range by {
		usual[name] = v
	}
	return usual
}

func (p *Player) answer(m Message) {
	if m["op"] == "stop" {
		os.Exit(0)
	}
	slot := int(m["slot"].(float64))
	vector, follows := []byte(nil), []byte(nil)
	if p.memory != nil {
		vector = p.memory[p.slots[slot]:][:4*p.Dim]
	} else {
		vector = make([]byte, 4*p.Dim)
		follows = vector
		if m["op"] != "start" {
			p.read(vector)
		}
	}
	x := unsafe.Slice((*float32)(unsafe.Pointer(&vector[0])), p.Dim)
	switch m["op"] {
	case "start":
		if p.Start != nil {
			p.Start(x)
		}
		p.Say(Message{"op": "started", "slot": slot}, follows)
	case "work":
		done, next := Message{}, []byte(nil)
		state := p.read(make([]byte, int(m["state"].(float64))))
		if p.Work != nil {
			done, next = p.Work(m, state, x)
		}
		p.Say(replace(Message{"op": "done", "slot": slot, "loss": 1, "samples": 10, "steps": 1, "state": len(next)}, done), follows, next)
	case "evaluate":
		metrics := Message{"loss": 1}
		if p.Evaluate != nil {
			metrics = p.Evaluate(x)
		}
		p.Say(Message{"op": "measured", "slot": slot, "metrics": metrics})
	case "combine":
		state := p.read(make([]byte, int(m["state"].(float64))))
		next := p.Combine(m, state, x, p.changes(m["updates"].(Message)))
		p.Say(Message{"op": "combined", "slot": slot, "state": len(next)}, next)
	case "validate":
		metrics, samples := p.Validate(int(m["client"].(float64)), x)
		p.Say(Message{"op": "validated", "slot": slot, "metrics": metrics, "samples": samples})
	}
}

// changes maps the updates of a window.
func (p *Player) changes(m Message) (all [][]float32) {
	count := len(m["client"].([]any))
	b, err := syscall.Mmap(4, int64(m["at"].(float64)), 4*p.Dim*count, syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		panic(err)
	}
	for i := range count {
		all = append(all, unsafe.Slice((*float32)(unsafe.Pointer(&b[4*p.Dim*i])), p.Dim))
	}
	return all
}

// Cancelled reports whether the host no longer wants the answer to m.
func (p *Player) Cancelled(m Message) bool { return p.memory[p.cancel[int(m["slot"].(float64))]] != 0 }

// Say sends a message, and what follows it.
func (p *Player) Say(m Message, more ...[]byte) {
	b, err := json.Marshal(m)
	if err != nil {
		panic(err)
	}
	b = append(binary.LittleEndian.AppendUint32(nil, uint32(len(b))), b...)
	for _, m := range more {
		b = append(b, m...)
	}
	p.Write(b)
}

// Write sends bytes, which need not be a message.
func (p *Player) Write(b []byte) {
	if _, err := p.out.Write(b); err != nil {
		os.Exit(0)
	}
}

func (p *Player) hear() (m Message) {
	b := p.read(make([]byte, binary.LittleEndian.Uint32(p.read(make([]byte, 4)))))
	if err := json.Unmarshal(b, &m); err != nil {
		panic(err)
	}
	return m
}

func (p *Player) read(b []byte) []byte {
	if _, err := io.ReadFull(p.in, b); err != nil {
		os.Exit(0)
	}
	return b
}

// Socket is the connection with weir.
func (p *Player) Socket() *os.File { return p.out }
