package simulate

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"weir/client"
	"weir/compress"
	"weir/config"
	"weir/internal/semantics"
	"weir/ledger"
	"weir/protocol"
	"weir/record"
	"weir/replica"
	"weir/simulate/spill"
	"weir/vec"
)

// clientStore holds what clients keep between their rounds: error feedback memories and trainer states.
type clientStore[T vec.Float] struct {
	config           *config.Config
	replica          *replica.Run[T]
	codec            *compress.Codec[T]
	isOrdinaryClient func(client uint32) bool // problem.Description.Ordinary

	mirrors                  *spill.Store[*compress.Mirror[T]] // server-side copies of feedback state; nil if there are none per client
	feedbackMemories         *spill.Store[*compress.Memory[T]] // error feedback state of idle clients; active clients hold their own
	feedbackResetCount       uint64                            // total number of feedback resets over all clients
	clientStates             [][]byte                          // per-client trainer state; nil if no client has any
	clientStatesAtEvaluation record.States                     // states replaced since clients evaluated the newest version; nil before
}

func newClientStore[T vec.Float](cfg *config.Config, opt Options, m *replica.Run[T]) *clientStore[T] {
	k := &clientStore[T]{config: cfg, replica: m, codec: m.Model.Codec(), isOrdinaryClient: m.Problem.Ordinary()}
	k.openStores(opt)
	return k
}

// close deletes the spill files.
func (k *clientStore[T]) close() {
	k.feedbackMemories.Close()
	if k.mirrors != nil {
		k.mirrors.Close()
	}
}

// stateOf returns the trainer state for a client's next round, or nil.
func (k *clientStore[T]) stateOf(client uint32) []byte {
	if k.clientStates == nil {
		return nil
	}
	return k.clientStates[client]
}

// openStores opens the spill stores for per-client vectors. If the server also keeps a vector per
// client, each of the two stores gets half of the memory budget.
func (k *clientStore[T]) openStores(opt Options) {
	warned := opt.Warn == nil
	c := spill.Config{Budget: int64(k.config.Compress.Budget()), Warn: func(err error) {
		if !warned {
			warned = true
			opt.Warn(fmt.Errorf("cannot spill to disk, so the clients' vectors stay in memory, beyond compress.budget: %w", err))
		}
	}}
	if opt.Checkpoint != "" { // a disk that holds checkpoints has space for all vectors; the temp folder may be in RAM
		c.Dir = filepath.Dir(opt.Checkpoint)
	}
	if k.codec.Mirrored() {
		c.Budget /= 2
		k.mirrors = spill.New(c, k.codec.NewMirror, k.codec.RestoreMirror)
		k.replica.Model.KeepMirrors(k.mirrors)
	}
	k.feedbackMemories = spill.New(c, k.newMemory, k.codec.RestoreMemory)
}

// newMemory returns the error feedback state of a new client. Without error feedback it returns
// nil: such a client needs no state until one of its updates is rejected.
func (k *clientStore[T]) newMemory() *compress.Memory[T] {
	if k.config.Compress.Feedback == (compress.None{}) {
		return nil
	}
	return k.codec.NewMemory(0)
}

// restoreMemory decodes and stores a client's error feedback memory.
func (k *clientStore[T]) restoreMemory(client uint32, b []byte) error {
	m, err := k.codec.RestoreMemory(b)
	if err != nil || int(client) >= k.config.Clients.Capacity() {
		return errors.Join(fmt.Errorf("the saved feedback memory of client %d is corrupt or belongs to another run", client), err)
	}
	k.feedbackResetCount += feedbackEpoch(m)
	k.feedbackMemories.Set(client, m)
	return nil
}

// settleOutcome tells a client the outcome of an update.
func (k *clientStore[T]) settleOutcome(id uint32, c *client.Client[T], o protocol.Outcome) error {
	c.Ordinary = o.Reason == ledger.TooLarge && k.isOrdinaryClient(id) // only this reason needs the flag
	c.Learn(protocol.Note{Outcomes: []protocol.Outcome{o}})
	k.feedbackResetCount -= feedbackEpoch(c.Memory)
	s, err := c.Settle()
	k.feedbackResetCount += feedbackEpoch(c.Memory)
	if s != nil {
		k.replica.Journal.Returned += uint64(s.Returned)
	}
	return err
}

// memoryEpoch returns the feedback epoch that a client must follow, or 0 if there is none.
// Clients follow a reset of the update memory as a worker does, before they encode an update. Before
// ledger.RulesV4, a simulated client learns of a reset only from a refusal.
func (k *clientStore[T]) memoryEpoch(client uint32) uint32 {
	if !k.codec.Mean() || !semantics.Has(k.replica.Ledger.Rules(), semantics.PromptMemoryResets) {
		return 0
	}
	return k.replica.Model.Cursor(client).Epoch
}

// clearFeedbackIfMemoryReset gives a round that is not being trained an empty feedback memory if
// the update memory was reset, and reports whether it did.
func (k *clientStore[T]) clearFeedbackIfMemoryReset(f *flight[T]) bool {
	epoch := k.memoryEpoch(f.client)
	if uint64(epoch) <= feedbackEpoch(f.feedbackMemory) {
		return false
	}
	k.feedbackResetCount += uint64(epoch) - feedbackEpoch(f.feedbackMemory)
	f.feedbackMemory = k.codec.NewMemory(epoch)
	return true
}

// storeClientState stores the trainer state that a client's next round needs.
func (k *clientStore[T]) storeClientState(client uint32, state []byte) error {
	if k.clientStates == nil {
		k.clientStates = make([][]byte, k.config.Clients.Capacity())
	}
	if int(client) >= len(k.clientStates) {
		return fmt.Errorf("cannot store the state of unknown client %d", client)
	}
	k.setClientState(client, state)
	return nil
}

// setClientState replaces a client's state. The state with which the newest version was evaluated
// is preserved in clientStatesAtEvaluation, because the run may end before the next version.
func (k *clientStore[T]) setClientState(client uint32, state []byte) {
	if _, saved := k.clientStatesAtEvaluation[client]; k.clientStatesAtEvaluation != nil && !saved {
		k.clientStatesAtEvaluation[client] = k.clientStates[client]
	}
	k.clientStates[client] = state
}

// finalClientStates returns the states that belong to the newest version, by client.
// A private run saves none, because they are not protected.
func (k *clientStore[T]) finalClientStates() [][]byte {
	if k.config.Privacy.Enabled() {
		return nil
	}
	states := slices.Clone(k.clientStates)
	for client, state := range k.clientStatesAtEvaluation {
		if int(client) < len(states) {
			states[client] = nil
			if len(state) > 0 {
				states[client] = state
			}
		}
	}
	return states
}

// modelWithClientStates returns the newest model together with the clients' current states.
func (k *clientStore[T]) modelWithClientStates() record.Model {
	m := k.replica.Final()
	if k.clientStates == nil || k.config.Privacy.Enabled() {
		return m
	}
	m.States = record.States{}
	for client, state := range k.clientStates {
		if state != nil {
			m.States[uint32(client)] = state
		}
	}
	return m
}

// feedbackEpoch returns the feedback epoch of a memory, or 0 if the client has no memory yet.
func feedbackEpoch[T vec.Float](m *compress.Memory[T]) uint64 {
	if m == nil {
		return 0
	}
	return uint64(m.Epoch())
}
