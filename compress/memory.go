package compress

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"weir/vec"
)

// Memory is the error-feedback state of one client. Its vectors are allocated lazily, so it is
// small until the client sends an update.
type Memory[T vec.Float] struct {
	residual       []T // e: the error not yet sent (ec, econtrol), or returned updates to resend (other rules)
	estimate       []T // h: the estimate of g that the server mirrors (ef21, ef21m, econtrol)
	momentum       []T // v: the moving average of g (ef21m)
	epoch          uint32
	updatesInEpoch uint32 // counted only under a rule with an estimate
	etaGuard       etaGuard

	// residualNorm is ||e|| as the last update of Lloyd has measured it, or 0 if that is unknown.
	residualNorm float64

	backoffLevel uint8 // a higher level scales the next update down further: see Refused
}

// NewMemory returns an empty memory. Use epoch 0 for a new client, and an epoch above all earlier
// ones for a client that has lost its memory.
func (c *Codec[T]) NewMemory(epoch uint32) *Memory[T] {
	return &Memory[T]{epoch: epoch, etaGuard: etaGuard{eta: min(c.Contraction(), maxInitialEta)}}
}

// Epoch returns the feedback epoch of the client's next update.
func (m *Memory[T]) Epoch() uint32 { return m.epoch }

// Estimate returns h, or nil before the first update. It equals the server's mirror once the server
// has decoded every update. The slice is read-only and valid until the next call.
func (m *Memory[T]) Estimate() []T { return m.estimate }

// Owed returns the residual e, the error not yet sent; nil means zero. The slice is read-only and
// valid until the next call.
func (m *Memory[T]) Owed() []T { return m.residual }

// MeasureNorms returns ||e|| + ||h||, up to rounding. After an update of Lloyd it need not read e.
func (m *Memory[T]) MeasureNorms() float64 {
	residual := m.residualNorm
	if residual == 0 || m.residual == nil {
		residual = math.Sqrt(vec.Norm2(m.residual))
	}
	return residual + math.Sqrt(vec.Norm2(m.estimate))
}

// Clone returns a copy of the memory.
func (m *Memory[T]) Clone() *Memory[T] {
	next := *m
	next.residual, next.estimate, next.momentum = slices.Clone(m.residual), slices.Clone(m.estimate), slices.Clone(m.momentum)
	return &next
}

// beginUpdate prepares s for one update, and returns the update's epoch and its index in the epoch.
func (c *Codec[T]) beginUpdate(s *feedbackStep[T], m *Memory[T], g []T) (epoch, step uint32) {
	s.rule, s.feedbackTraits, s.marksCandidates = c.rule, c.feedbackTraits, false
	s.update, s.residual, s.estimate, s.momentum = g, nil, nil, nil
	s.updateNorm2, s.inputNorm2, s.residualNorm2 = 0, 0, 0
	if m == nil {
		if c.keepsResidual || c.keepsEstimate {
			panic("compress: this feedback rule requires a non-nil Memory")
		}
		return 0, 0
	}
	if c.keepsEstimate && m.estimate == nil {
		m.estimate = make([]T, c.dim)
	}
	if c.keepsResidual && m.residual == nil {
		m.residual = make([]T, c.dim)
	}
	if !c.keepsResidual && m.residual != nil {
		vec.Add(m.residual, g)
		s.update = m.residual
	}
	s.residual, s.estimate = m.residual, m.estimate
	c.rule.beginUpdate(s, m)
	return m.epoch, m.updatesInEpoch
}

// recordSentUpdate advances the memory after an update has been encoded.
func (m *Memory[T]) recordSentUpdate(t feedbackTraits) {
	if t.keepsEstimate {
		m.updatesInEpoch++
	}
	if !t.keepsResidual {
		m.residual = nil // the update included the residual
	}
}

// Return takes back updates that the server never decoded, oldest first, so that the next update
// includes their content. Under a rule with an estimate no later update can be decoded either, so
// updates must range from the first undecoded one to the client's newest. With no updates, Return
// only resets the estimate.
//
// With memory per-client, a new feedback epoch starts. With memory mean, the client rolls back to
// the estimate that the server's mean includes, and the next update replaces the returned ones.
// Under rule forget the updates are dropped.
func (c *Codec[T]) Return(m *Memory[T], updates ...[]byte) error {
	if hasMaskedUpdate(updates) { // its sender cannot read it, and it is never sent in another form
		return nil
	}
	if err := c.checkConsecutive(m, updates); err != nil {
		return fmt.Errorf("return update: %w", err)
	}
	if c.dropsReturnedUpdates {
		return nil
	}
	if !c.keepsEstimate {
		for _, u := range updates {
			c.addUpdate(m.ensureResidual(c.dim), 1, u)
		}
		return nil
	}
	for i := range updates {
		if !c.serverKeepsMeanOnly {
			vec.Add(m.ensureResidual(c.dim), m.estimate) // an update decodes to the estimate after it was applied
		}
		c.addUpdate(m.estimate, -1, updates[len(updates)-1-i])
	}
	m.updatesInEpoch -= uint32(len(updates))
	if !c.serverKeepsMeanOnly {
		m.Restart(m.epoch + 1)
	}
	return nil
}

// DropResidual gives up what has not been sent, and the backoff that has followed its refusal.
func (m *Memory[T]) DropResidual() {
	clear(m.residual)
	m.residualNorm, m.backoffLevel = 0, 0
}

// Restart starts the given feedback epoch and resets the estimate to zero.
func (m *Memory[T]) Restart(epoch uint32) {
	clear(m.estimate)
	m.epoch, m.updatesInEpoch = epoch, 0
}

// Expire takes back an update that the server decoded with weight 0, so that the next update
// includes its content. Later must hold all subsequent updates of the client, oldest first.
func (c *Codec[T]) Expire(m *Memory[T], update []byte, later ...[]byte) error {
	if !c.keepsEstimate {
		return c.Return(m, update)
	}
	if err := c.checkConsecutive(m, append([][]byte{update}, later...)); err != nil {
		return fmt.Errorf("expire update: %w", err)
	}
	e := m.ensureResidual(c.dim)
	vec.Add(e, m.estimate)
	for _, u := range later {
		c.addUpdate(e, -1, u)
	}
	return nil
}

// ensureResidual returns the residual, allocating it if necessary.
func (m *Memory[T]) ensureResidual(dim int) []T {
	m.residualNorm = 0
	if m.residual == nil {
		m.residual = make([]T, dim)
	}
	return m.residual
}

// errNotConsecutive is returned by Return and Expire if updates are missing or out of order.
var errNotConsecutive = errors.New("updates must be consecutive and end with the client's newest")

// checkConsecutive verifies each update. Under a rule with an estimate, the updates must also be
// consecutive and end with the client's newest.
func (c *Codec[T]) checkConsecutive(m *Memory[T], updates [][]byte) error {
	for i, u := range updates {
		h, err := c.Check(u)
		if err != nil {
			return err
		}
		if c.keepsEstimate && (h.Epoch != m.epoch || int64(h.Step) != int64(m.updatesInEpoch)-int64(len(updates)-i)) {
			return fmt.Errorf("%w: got step %d of epoch %d, the client is at step %d of epoch %d", errNotConsecutive, h.Step, h.Epoch, m.updatesInEpoch, m.epoch)
		}
	}
	return nil
}

// addUpdate adds weight times a verified update to y, skipping frames with absolute values.
func (c *Codec[T]) addUpdate(y []T, weight T, update []byte) {
	for len(update) > 0 {
		f, rest, err := c.Parse(update)
		if err != nil {
			panic(err) // unreachable: the caller has verified the update
		}
		if !f.HasValues() {
			c.coderOf(f.Fragment).addDecoded(y[f.Offset:][:f.Length], weight, f)
		}
		update = rest
	}
}

// Size returns the length of the serialised memory in bytes.
func (m *Memory[T]) Size() int {
	return memoryHeaderBytes + (len(m.residual)+len(m.estimate)+len(m.momentum))*vec.Size[T]()
}

// Append serialises the memory and appends it to dst. RestoreMemory is the inverse.
func (m *Memory[T]) Append(dst []byte) []byte {
	dst = m.appendHeader(dst)
	for _, x := range [][]T{m.residual, m.estimate, m.momentum} {
		dst = vec.Append(dst, x)
	}
	return dst
}

// Write serialises the memory to w, in the format of Append.
func (m *Memory[T]) Write(w io.Writer) error {
	_, err := w.Write(m.appendHeader(nil))
	for _, x := range [][]T{m.residual, m.estimate, m.momentum} {
		if err == nil {
			err = vec.Write(w, x)
		}
	}
	return err
}

func (m *Memory[T]) appendHeader(dst []byte) []byte {
	le := binary.LittleEndian
	flags := presenceBit(m.residual) | presenceBit(m.estimate)<<1 | presenceBit(m.momentum)<<2 | m.backoffLevel<<3
	dst = append(dst, formatVersion, byte(vec.Size[T]()), flags, byte(m.etaGuard.windowUpdateCount))
	dst = le.AppendUint32(dst, m.epoch)
	dst = le.AppendUint32(dst, m.updatesInEpoch)
	dst = le.AppendUint64(dst, math.Float64bits(m.etaGuard.eta))
	return le.AppendUint64(dst, math.Float64bits(m.etaGuard.windowStartNorm))
}

func presenceBit[T vec.Float](x []T) byte {
	if x == nil {
		return 0
	}
	return 1
}

const memoryHeaderBytes = 28

// RestoreMemory decodes the output of Append. For invalid input it returns an error that wraps
// ErrTruncated, ErrVersion, ErrLayout or ErrNotFinite.
func (c *Codec[T]) RestoreMemory(b []byte) (*Memory[T], error) {
	vectors, err := c.decodeVectors(b, memoryHeaderBytes, 3, maxBackoffLevel)
	if err != nil {
		return nil, fmt.Errorf("restore feedback memory: %w", err)
	}
	le := binary.LittleEndian
	return &Memory[T]{
		residual: vectors[0], estimate: vectors[1], momentum: vectors[2], epoch: le.Uint32(b[4:]), updatesInEpoch: le.Uint32(b[8:]),
		etaGuard: etaGuard{
			eta: math.Float64frombits(le.Uint64(b[12:])), windowStartNorm: math.Float64frombits(le.Uint64(b[20:])),
			windowUpdateCount: int(b[3]),
		},
		backoffLevel: b[2] >> 3,
	}, nil
}

// decodeVectors decodes up to count vectors that follow a header of the given size; absent vectors
// are nil. The flag bits above the presence bits hold a number, which must not exceed maxExtra.
func (c *Codec[T]) decodeVectors(b []byte, headerBytes, count int, maxExtra byte) ([]([]T), error) {
	if len(b) < headerBytes {
		return nil, ErrTruncated
	}
	if b[0] != formatVersion {
		return nil, fmt.Errorf("%w: %d", ErrVersion, b[0])
	}
	flags, size := b[2], c.dim*vec.Size[T]()
	vectors := make([][]T, count)
	rest := b[headerBytes:]
	for i := range vectors {
		if flags>>i&1 == 0 {
			continue
		}
		if len(rest) < size {
			return nil, ErrTruncated
		}
		if !vec.FiniteBytes[T](rest[:size]) {
			return nil, ErrNotFinite
		}
		vectors[i] = make([]T, c.dim)
		vec.Read(vectors[i], rest)
		rest = rest[size:]
	}
	if int(b[1]) != vec.Size[T]() || flags>>count > maxExtra || len(rest) > 0 {
		return nil, fmt.Errorf("%w: %d bytes for %d parameters", ErrLayout, len(b), c.dim)
	}
	return vectors, nil
}
