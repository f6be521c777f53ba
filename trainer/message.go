package trainer

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"

	"weir/internal/build"
	"weir/internal/json"
	"weir/internal/phase"
	"weir/problem"
)

// protocolVersion is the version of the protocol in PROTOCOL.md.
const protocolVersion = 1

// Limits of what a program may send.
const (
	maxMessageBytes = 16 << 20        // bytes of JSON
	maxStateBytes   = math.MaxInt32   // bytes of a client's state
	maxRoundSeconds = 365 * 24 * 3600 // training time of a round
)

// helloMessage is a program's first message.
type helloMessage struct {
	Op       string `json:"op"`
	Protocol int    `json:"protocol"`
	Vectors  string `json:"vectors"`
	Personal bool   `json:"personal"` // the program wants the client's state with validate requests

	Statistics bool `json:"statistics"` // the program also aggregates statistics, such as BatchNorm's

	Language  any `json:"language"`
	Libraries any `json:"libraries"` // versions by name
	reportedError
}

// checkPackageRelease returns an error if the program uses weir's Python package of another release. Up to
// 0.9.0 the package does not name itself, so the rest of its hello identifies it.
func (h *helloMessage) checkPackageRelease() error {
	language, _ := h.Language.(string)
	libraries, hasLibraries := h.Libraries.(map[string]any)
	release, namesPackage := libraries["weir"].(string)
	isEarlierPackage := strings.HasPrefix(language, "Python 3.") && hasLibraries && h.Vectors == "shared" && h.Personal && h.Statistics
	if !namesPackage && !isEarlierPackage {
		return nil
	}
	if err := build.CheckRelease("its Python package", release); err != nil {
		return &Error{What: "cannot start: " + err.Error(), unsupported: true}
	}
	return nil
}

// describeMessage is a program's second message, which describes its model.
type describeMessage struct {
	Op string `json:"op"`
	// TakesChanges is set by a program that may answer work with Continues.
	TakesChanges bool `json:"takes_changes"`
	modelDescription
	reportedError
}

// response is a program's answer to a request. Op determines which fields are set.
type response struct {
	Op       string             `json:"op"`
	Slot     int                `json:"slot"`
	Loss     float64            `json:"loss"` // unmeasuredLoss if the message has no loss
	RMS      float64            `json:"rms"`
	Samples  int                `json:"samples"`
	Steps    int                `json:"steps"`
	Own      int                `json:"own"` // the client's size, if the description has sized_later
	ESS      float64            `json:"ess"`
	Seconds  float64            `json:"seconds"` // training time, with local.overlap
	Step     int                `json:"step"`    // with failed: the steps that the process has taken
	Last     bool               `json:"last"`    // the program has no steps left for this client
	State    int64              `json:"state"`   // length of the client state that follows the message
	Metrics  map[string]float64 `json:"metrics"`
	Warning  string             `json:"warning"`  // a warning to show to the user
	Warnings []string           `json:"warnings"` // the same, in the last response of a program
	Findings []reportedFinding  `json:"findings"`
	Phase    phase.Name         `json:"phase"` // of a notice
	reportedError
	IsExplainedInLog bool `json:"see_log"`     // the program has printed its error, and has no traceback
	HasEndedEarly    bool `json:"ended_early"` // the script has exited on purpose, to be started again

	// Continues is set by a program that trains on from the model in the slot, and wants its change with the next round.
	Continues bool `json:"continues"`

	// FirstStep is the step from which a process with starts_over has continued by itself; negative if that may be any.
	FirstStep int `json:"first_step"`

	// With privacy.kind: sample, the steps that followed the plan, and the size of the data set.
	NoisySteps int `json:"noisy_steps"`
	Items      int `json:"items"`

	// The answer to select.
	Chosen        []int     `json:"chosen"`
	Scores        []float64 `json:"scores"`
	Probabilities []float64 `json:"probabilities"`

	state []byte
	wait  WaitMeter
}

// unmeasuredLoss is the sentinel for a round whose program did not measure the loss. JSON cannot
// express this value: a non-finite loss is sent as null, and decoded as NaN.
var unmeasuredLoss = math.Inf(-1)

// reportedError is an error that a program reports about itself.
type reportedError struct {
	Error     string `json:"error"`
	Traceback string `json:"traceback"`
}

// welcomeMessage tells the program about its run.
type welcomeMessage struct {
	Op string `json:"op"`
	RunInfo
	Client *int `json:"client,omitempty"` // the process's only client, if clients are isolated

	Privacy string `json:"privacy,omitempty"` // samplePrivacy if every round must follow a privacy plan

	Notices bool `json:"notices"` // the program may send findings that answer no request
}

// memoryMessage tells the program where the slots are in shared memory.
type memoryMessage struct {
	Op    string `json:"op"`
	Bytes int    `json:"bytes"`
	Slots []int  `json:"slots"`
	// Cancel holds the offset of each slot's cancel flag, a byte that is non-zero once cancelled.
	Cancel []int `json:"cancel,omitempty"`
	// Steps holds the offset of each slot's step counts; see stepCountBytes.
	Steps []int `json:"steps,omitempty"`
}

// request is a message about a slot: start, work, evaluate, validate, combine, select or finish.
type request struct {
	Op      string       `json:"op"`
	Slot    int          `json:"slot"`
	Client  int          `json:"client"`
	Round   uint64       `json:"round"`
	Version uint64       `json:"version"`
	Seed    uint64       `json:"seed,string"`
	Epochs  float64      `json:"epochs"`
	Steps   int          `json:"steps"`
	LR      float64      `json:"lr,omitzero"`
	State   int          `json:"state"` // length of the client state that follows the message
	Updates *updateBatch `json:"updates,omitempty"`
	Table   *clientTable `json:"table,omitempty"`
	Export  string       `json:"export,omitempty"` // see problem.Ending
	Retain  []string     `json:"retain,omitempty"` // see keptFiles.retained

	Privacy *problem.PrivateSGD `json:"privacy,omitempty"`

	Spent *uint64 `json:"spent,omitempty"` // see problem.BudgetPosition; nil without a budget
	Pace  float64 `json:"pace,omitzero"`
	// These are sent only to a prepared script.
	Span       uint64  `json:"span,omitzero"`
	Length     uint64  `json:"length,omitzero"`
	Epoch      uint64  `json:"epoch,omitzero"`
	RateFactor float64 `json:"rate_factor,omitzero"`
	IsTainted  bool    `json:"tainted,omitzero"`
	Clock      uint64  `json:"clock,omitzero"`

	JudgedRate     float64 `json:"judged_rate,omitzero"`
	JudgedPosition uint64  `json:"judged_position,omitzero"`

	Overlap int  `json:"overlap,omitzero"` // see problem.Round
	Change  *int `json:"change,omitempty"` // the slot of the round's model minus the last sent one; see slots.go

	isForClient bool // only the process of Client may answer an evaluate or a finish
}

// describeWork names the requested work, for messages.
func (r *request) describeWork() string {
	switch r.Op {
	case "work":
		return fmt.Sprintf("round %d of client %d", r.Round, r.Client)
	case "validate":
		return fmt.Sprintf("the evaluation by client %d", r.Client)
	case "evaluate":
		return fmt.Sprintf("the evaluation of version %d", r.Version)
	case "combine":
		return "the aggregation of updates"
	case "select":
		return "the selection of clients"
	}
	return "the initial model"
}

// stopMessage tells the program to exit.
type stopMessage struct {
	Op     string `json:"op"`
	Reason string `json:"reason"`
}

// responseOps maps the op of each request to the op of its response.
var responseOps = map[string]string{
	"start": "started", "work": "done", "evaluate": "measured", "validate": "validated", "combine": "combined", "finish": "finished",
	"select": "selected",
}

// readMessage reads one length-prefixed JSON message into v.
func readMessage(in *bufio.Reader, v any) error {
	var head [4]byte
	if _, err := io.ReadFull(in, head[:]); err != nil {
		return err // io.EOF between two messages
	}
	n := binary.LittleEndian.Uint32(head[:])
	if n > maxMessageBytes {
		return newProtocolError("sent a message of %d bytes, but the limit is %d: does something else write to descriptor 3?", n, maxMessageBytes)
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(in, b); err != nil {
		return err
	}
	if err := json.Unmarshal(b, v); err != nil {
		return newProtocolError("sent a message that cannot be decoded: %w: %q", err, truncateForError(b))
	}
	return nil
}

// encodeMessage encodes a message as JSON with a length prefix.
func encodeMessage(v any) ([]byte, error) {
	b, err := json.Marshal(v)
	if err == nil && len(b) > maxMessageBytes {
		err = errors.New("the message exceeds the protocol's size limit; shorten problem.args")
	}
	return append(binary.LittleEndian.AppendUint32(make([]byte, 0, 4+len(b)), uint32(len(b))), b...), err
}

func truncateForError(b []byte) []byte {
	const maxBytes = 200
	return b[:min(len(b), maxBytes)]
}
