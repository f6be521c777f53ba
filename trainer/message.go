package trainer

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"

	"weir/internal/json"
)

// protocolVersion is that of PROTOCOL.md.
const protocolVersion = 1

// Limits of what a program may send.
const (
	maxMessage = 16 << 20      // bytes of JSON
	maxState   = math.MaxInt32 // bytes of a client's state
)

// hello is a program's first message.
type hello struct {
	Op       string `json:"op"`
	Protocol int    `json:"protocol"`
	Vectors  string `json:"vectors"`
	Personal bool   `json:"personal"` // it reads the client's state after validate

	Statistics bool `json:"statistics"` // it combines statistics too
	complaint
}

// describe is a program's second message.
type describe struct {
	Op string `json:"op"`
	description
	complaint
}

// answer is each further message of a program. Op says which fields it has.
type answer struct {
	Op      string             `json:"op"`
	Slot    int                `json:"slot"`
	Loss    float64            `json:"loss"` // unmeasured if the message has none
	RMS     float64            `json:"rms"`
	Samples int                `json:"samples"`
	Steps   int                `json:"steps"`
	ESS     float64            `json:"ess"`
	State   int64              `json:"state"` // bytes that follow the message
	Metrics map[string]float64 `json:"metrics"`
	Warning string             `json:"warning"` // for the person who runs the program
	complaint

	state []byte
}

// unmeasured stands for the loss of a round whose program has not measured it. No JSON has this
// value: a loss that is not a number is null, and NaN here.
var unmeasured = math.Inf(-1)

// complaint is what a program says of its own error.
type complaint struct {
	Error     string `json:"error"`
	Traceback string `json:"traceback"`
}

// welcome tells the program what it is for.
type welcome struct {
	Op string `json:"op"`
	Run
	Client *int `json:"client,omitempty"` // the only one that the process works for, if clients are isolated
}

// room tells the program where the slots are.
type room struct {
	Op    string `json:"op"`
	Bytes int    `json:"bytes"`
	Slots []int  `json:"slots"`
	// Cancel has the offset of a byte for each slot, which is not 0 while the answer is not wanted.
	Cancel []int `json:"cancel,omitempty"`
}

// request is a message about a slot: start, work, evaluate, validate or combine.
type request struct {
	Op      string  `json:"op"`
	Slot    int     `json:"slot"`
	Client  int     `json:"client"`
	Round   uint64  `json:"round"`
	Version uint64  `json:"version"`
	Seed    uint64  `json:"seed,string"`
	Epochs  float64 `json:"epochs"`
	Steps   int     `json:"steps"`
	LR      float64 `json:"lr,omitzero"`
	State   int     `json:"state"` // bytes that follow the message
	Updates *window `json:"updates,omitempty"`
}

// what names the work that is asked for.
func (r *request) what() string {
	switch r.Op {
	case "work":
		return fmt.Sprintf("round %d of client %d", r.Round, r.Client)
	case "validate":
		return fmt.Sprintf("the evaluation by client %d", r.Client)
	case "evaluate":
		return fmt.Sprintf("the evaluation of version %d", r.Version)
	case "combine":
		return "the combination of updates"
	}
	return "the initial model"
}

// stop ends the program.
type stop struct {
	Op     string `json:"op"`
	Reason string `json:"reason"`
}

// answers has the answer to each request.
var answers = map[string]string{
	"start": "started", "work": "done", "evaluate": "measured", "validate": "validated", "combine": "combined",
}

// read reads one message into v.
func read(in *bufio.Reader, v any) error {
	var head [4]byte
	if _, err := io.ReadFull(in, head[:]); err != nil {
		return err // io.EOF between two messages
	}
	n := binary.LittleEndian.Uint32(head[:])
	if n > maxMessage {
		return broken("sent a message of %d bytes, of which %d are allowed: does something else write to descriptor 3?", n, maxMessage)
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(in, b); err != nil {
		return err
	}
	if err := json.Unmarshal(b, v); err != nil {
		return broken("sent a message that cannot be read: %w: %q", err, shorten(b))
	}
	return nil
}

// frame encodes a message with its length.
func frame(v any) ([]byte, error) {
	b, err := json.Marshal(v)
	if err == nil && len(b) > maxMessage {
		err = errors.New("a message would be too long: shorten problem.args")
	}
	return append(binary.LittleEndian.AppendUint32(make([]byte, 0, 4+len(b)), uint32(len(b))), b...), err
}

func shorten(b []byte) []byte {
	const longest = 200
	return b[:min(len(b), longest)]
}
