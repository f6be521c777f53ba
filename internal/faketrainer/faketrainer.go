//go:build unix

// Package faketrainer implements the trainer protocol (trainer/PROTOCOL.md) in Go, for tests of
// code that runs trainers.
//
// A test starts its own binary as the trainer, so its TestMain serves the protocol if
// IsTrainerProcess reports true.
package faketrainer

import (
	"bufio"
	"encoding/binary"
	"io"
	"maps"
	"os"
	"syscall"
	"unsafe"

	"weir/internal/json"
)

// Message is one message of the protocol, in either direction.
type Message = map[string]any

// Trainer is a fake trainer with one float32 tensor, w. Its callbacks may be nil.
type Trainer struct {
	Hello    Message // fields that override the defaults of the hello message
	Describe Message // fields that override the defaults of the describe message
	Dim      int

	Start    func(x []float32)
	Work     func(m Message, state []byte, x []float32) (done Message, next []byte)
	Evaluate func(x []float32) Message // returns the metrics
	Validate func(client int, x []float32) (metrics Message, samples int)
	// Combine is the aggregation function: it updates the model x from a window's changes.
	Combine func(m Message, state []byte, x []float32, changes [][]float32) (next []byte)
	Finish  func(m Message, x []float32) // receives the final model, if Describe has finishes

	Welcome Message // the first message that weir sent

	in                *bufio.Reader
	out               *os.File
	sharedMemory      []byte
	slotOffsets       []int
	cancelFlagOffsets []int
}

// IsTrainerProcess reports whether weir has started this process as a trainer.
func IsTrainerProcess() bool { return os.Getenv("WEIR_TRAINER") != "" }

// Serve answers weir's messages until the process exits.
func (p *Trainer) Serve() {
	p.out = os.NewFile(3, "socket")
	p.in = bufio.NewReader(p.out)
	hello := Message{"op": "hello", "protocol": 1, "vectors": "shared", "language": "Go"}
	p.Send(withOverrides(hello, p.Hello))
	p.Welcome = p.readMessage()
	if model, combines := p.Welcome["model"].(Message); combines {
		p.Describe, p.Dim = model, int(model["dim"].(float64))
	}
	p.Send(withOverrides(Message{
		"op": "describe", "float": 32, "dim": p.Dim, "samples": 10, "metrics": []any{Message{"name": "loss", "larger": false}},
		"tensors": []any{Message{"name": "w", "shape": []int{p.Dim}, "role": "param", "at": 0}},
	}, p.Describe))
	layout := p.readMessage()
	for _, at := range layout["slots"].([]any) {
		p.slotOffsets = append(p.slotOffsets, int(at.(float64)))
	}
	if cancel, ok := layout["cancel"].([]any); ok {
		for _, at := range cancel {
			p.cancelFlagOffsets = append(p.cancelFlagOffsets, int(at.(float64)))
		}
	}
	if bytes := int(layout["bytes"].(float64)); bytes > 0 {
		var err error
		if p.sharedMemory, err = syscall.Mmap(4, 0, bytes, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED); err != nil {
			panic(err)
		}
	}
	for {
		p.handleRequest(p.readMessage())
	}
}

func withOverrides(defaults, overrides Message) Message {
	maps.Copy(defaults, overrides)
	return defaults
}

func (p *Trainer) handleRequest(m Message) {
	if m["op"] == "stop" {
		os.Exit(0)
	}
	slot := int(m["slot"].(float64))
	vector, payload := []byte(nil), []byte(nil)
	if p.sharedMemory != nil {
		vector = p.sharedMemory[p.slotOffsets[slot]:][:4*p.Dim]
	} else {
		vector = make([]byte, 4*p.Dim)
		payload = vector
		if m["op"] != "start" {
			p.readFull(vector)
		}
	}
	x := unsafe.Slice((*float32)(unsafe.Pointer(&vector[0])), p.Dim)
	switch m["op"] {
	case "start":
		if p.Start != nil {
			p.Start(x)
		}
		p.Send(Message{"op": "started", "slot": slot}, payload)
	case "work":
		done, next := Message{}, []byte(nil)
		state := p.readFull(make([]byte, int(m["state"].(float64))))
		if p.Work != nil {
			done, next = p.Work(m, state, x)
		}
		p.Send(withOverrides(Message{"op": "done", "slot": slot, "loss": 1, "samples": 10, "steps": 1, "state": len(next)}, done),
			payload, next)
	case "evaluate":
		metrics := Message{"loss": 1}
		if p.Evaluate != nil {
			metrics = p.Evaluate(x)
		}
		p.Send(Message{"op": "measured", "slot": slot, "metrics": metrics})
	case "combine":
		state := p.readFull(make([]byte, int(m["state"].(float64))))
		next := p.Combine(m, state, x, p.mapUpdates(m["updates"].(Message)))
		p.Send(Message{"op": "combined", "slot": slot, "state": len(next)}, next)
	case "finish":
		p.Finish(m, x)
		p.Send(Message{"op": "finished", "slot": slot})
	case "validate":
		metrics, samples := p.Validate(int(m["client"].(float64)), x)
		p.Send(Message{"op": "validated", "slot": slot, "metrics": metrics, "samples": samples})
	}
}

// mapUpdates maps the updates of a window from shared memory.
func (p *Trainer) mapUpdates(m Message) (all [][]float32) {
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

// Cancelled reports whether weir has cancelled the request m.
func (p *Trainer) Cancelled(m Message) bool {
	return p.sharedMemory[p.cancelFlagOffsets[int(m["slot"].(float64))]] != 0
}

// Send sends a message, followed by the given binary payloads.
func (p *Trainer) Send(m Message, payloads ...[]byte) {
	b, err := json.Marshal(m)
	if err != nil {
		panic(err)
	}
	b = append(binary.LittleEndian.AppendUint32(nil, uint32(len(b))), b...)
	for _, m := range payloads {
		b = append(b, m...)
	}
	p.Write(b)
}

// Write sends raw bytes, which need not be a valid message.
func (p *Trainer) Write(b []byte) {
	if _, err := p.out.Write(b); err != nil {
		os.Exit(0)
	}
}

func (p *Trainer) readMessage() (m Message) {
	b := p.readFull(make([]byte, binary.LittleEndian.Uint32(p.readFull(make([]byte, 4)))))
	if err := json.Unmarshal(b, &m); err != nil {
		panic(err)
	}
	return m
}

func (p *Trainer) readFull(b []byte) []byte {
	if _, err := io.ReadFull(p.in, b); err != nil {
		os.Exit(0)
	}
	return b
}

// Socket returns the connection to weir.
func (p *Trainer) Socket() *os.File { return p.out }
