package ledger

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"slices"

	"weir/aggregate"
	"weir/internal/wire"
)

// snapshotVersion is the first byte of a snapshot of a run with FirstRules; that of later rules is
// larger by their number. Every change of the encoding comes with new rules: a run that began
// before goes on as it was, also with the build that began it.
const snapshotVersion = 8

// ErrSnapshot is returned for bytes that are not a snapshot of a ledger or model with the same
// configuration.
var ErrSnapshot = errors.New("ledger: snapshot does not match this config")

// openSnapshot returns the content of a snapshot, and the rules of its run.
func openSnapshot(b []byte) (wire.Reader, Rules, error) {
	const newest = snapshotVersion + byte(NewestRules)
	switch {
	case len(b) == 0:
		return wire.Reader{}, 0, fmt.Errorf("%w: it is empty", ErrSnapshot)
	case b[0] < snapshotVersion || b[0] > newest:
		return wire.Reader{}, 0, fmt.Errorf("%w: its format is %d, this weir reads %d to %d", ErrSnapshot, b[0], snapshotVersion, newest)
	}
	return wire.Reader{Rest: b[1:]}, Rules(b[0] - snapshotVersion), nil
}

// AppendSnapshot appends the whole state to dst. Equal ledgers give equal bytes.
func (l *Ledger) AppendSnapshot(dst []byte) []byte {
	w := writer(append(dst, snapshotVersion+byte(l.config.Rules)))
	w.bytes(must(l.source.MarshalBinary()))
	w.uint(l.version, l.windows, uint64(l.opened), uint64(l.period), l.retimeAt, bit(l.started), l.samples,
		uint64(l.working), bit(l.changed))
	w.bytes([]byte(l.stopped))
	w.uint(uint64(len(l.clients)))
	for i := range l.clients {
		k := &l.clients[i]
		w.uint(k.samples, uint64(k.cycle), uint64(k.took), k.seq, k.admitted, k.committed, k.refused, k.before, k.since,
			math.Float64bits(k.share),
			uint64(k.sizes.Usual)<<48|uint64(k.sizes.Newest)<<32|uint64(k.sizes.Largest)<<16|uint64(k.state)<<1|bit(k.listed))
	}
	l.appendSelection(&w)
	w.ids(l.free)
	w.ids(l.round)
	w.uint(uint64(len(l.window)))
	for _, e := range l.window {
		w.uint(uint64(e.Client), e.Seq, e.Staleness, math.Float64bits(e.Weight), math.Float64bits(e.Loss), math.Float64bits(e.Norm))
	}
	w.uint(math.Float64bits(l.parts), uint64(len(l.measures)))
	w.floats(l.measures)
	w.uint(l.counts.Admitted, l.counts.Committed, l.counts.Late, l.counts.Duplicate, l.counts.Refused)
	w.uint(l.age.Sum, l.age.Max)
	w.uint(l.age.Counts[:]...)
	median, stale := l.weigher.State()
	w.uint(math.Float64bits(median), uint64(stale))
	if p := l.path; p != nil {
		w.uint(p.Version, math.Float64bits(p.Power))
		w.floats(p.Covered[:])
	}
	if l.quorum > 0 {
		w.uint(uint64(l.closes))
	}
	if l.config.Staleness.Cutoff > 0 {
		l.appendBegun(&w)
	}
	if g := l.config.gait(); g != nil {
		w.uint(math.Float64bits(l.stride.Steps), uint64(l.stride.Updates))
		if g.Caution > 0 {
			w.uint(math.Float64bits(l.stride.Lag))
		}
	}
	return w
}

// Restore replaces the state by a snapshot of a ledger with the same configuration. On ErrSnapshot
// the ledger is unusable.
func (l *Ledger) Restore(snapshot []byte) error {
	r, rules, err := openSnapshot(snapshot)
	if err != nil {
		return err
	}
	l.config.Rules = rules
	if err := l.source.UnmarshalBinary(r.Take(r.Count(1))); err != nil {
		return fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	l.version, l.windows, l.opened = r.Uint64(), r.Uint64(), int64(r.Uint64())
	l.setPeriod(int64(r.Uint64()))
	l.retimeAt = r.Uint64()
	l.started, l.samples, l.working, l.changed = r.Uint64() != 0, r.Uint64(), int(r.Uint64()), r.Uint64() != 0
	l.weighed = false
	l.stopped = string(r.Take(r.Count(1)))
	l.norms = aggregate.Norms{Differences: l.norms.Differences}
	l.clients = make([]client, r.Count(11*8))
	for i := range l.clients {
		k := &l.clients[i]
		k.samples, k.cycle, k.took, k.seq, k.admitted, k.committed = r.Uint64(), int64(r.Uint64()), int64(r.Uint64()), r.Uint64(),
			r.Uint64(), r.Uint64()
		k.refused, k.before, k.since = r.Uint64(), r.Uint64(), r.Uint64()
		k.share = r.Float()
		bits := r.Uint64()
		k.sizes = aggregate.Sizes{
			Usual: aggregate.NormCode(bits >> 48), Newest: aggregate.NormCode(bits >> 32),
			Largest: aggregate.NormCode(bits >> 16),
		}
		k.state, k.listed = state(bits>>1&0x7f), bits&1 != 0
		if !l.norms.Restore(k.sizes) {
			return fmt.Errorf("%w: norm of client %d", ErrSnapshot, i)
		}
	}
	l.restoreSelection(&r)
	l.free, l.round = readIDs(&r, len(l.clients)), readIDs(&r, len(l.clients))
	l.window, l.guests = make([]Update, r.Count(6*8)), 0
	for i := range l.window {
		l.window[i] = Update{
			Client: uint32(r.Uint64()), Seq: r.Uint64(), Staleness: r.Uint64(), Weight: r.Float(),
			Loss: r.Float(), Norm: r.Float(),
		}
		if int(l.window[i].Client) >= len(l.clients) {
			return fmt.Errorf("%w: update of client %d", ErrSnapshot, l.window[i].Client)
		}
		if l.rounds && l.owned() && !slices.Contains(l.round, l.window[i].Client) {
			l.guests++
		}
	}
	l.parts = r.Float()
	l.measures = make([]float64, r.Count(8))
	r.Floats(l.measures)
	l.counts = Counts{Admitted: r.Uint64(), Committed: r.Uint64(), Late: r.Uint64(), Duplicate: r.Uint64(), Refused: r.Uint64()}
	l.age.Sum, l.age.Max = r.Uint64(), r.Uint64()
	for i := range l.age.Counts {
		l.age.Counts[i] = r.Uint64()
	}
	median, stale := r.Float(), int(r.Uint64())
	if p := l.path; p != nil {
		p.Version, p.Power = r.Uint64(), r.Float()
		r.Floats(p.Covered[:])
	}
	if l.quorum > 0 {
		l.closes = int64(r.Uint64())
	}
	if l.config.Staleness.Cutoff > 0 {
		l.begun = make([]begun, r.Count(3*8))
		for i := range l.begun {
			if l.begun[i] = (begun{uint32(r.Uint64()), r.Uint64(), r.Uint64()}); int(l.begun[i].client) >= len(l.clients) {
				return fmt.Errorf("%w: round of client %d", ErrSnapshot, l.begun[i].client)
			}
		}
	}
	if g := l.config.gait(); g != nil {
		l.stride = aggregate.Stride{Steps: r.Float(), Updates: int(r.Uint64())}
		if g.Caution > 0 {
			l.stride.Lag = r.Float()
		}
	}
	if r.Failed || len(r.Rest) > 0 {
		return fmt.Errorf("%w: damaged", ErrSnapshot)
	}
	if l.weigher.Unbiased() && len(l.clients) > 0 && !l.changed {
		l.weigher.Reset(len(l.clients), l.population())
	}
	l.weigher.SetState(median, stale)
	return nil
}

// Digest is the SHA-256 of the state, in hexadecimal.
func (l *Ledger) Digest() string {
	sum := sha256.Sum256(l.AppendSnapshot(nil))
	return hex.EncodeToString(sum[:])
}

// writer appends little-endian words.
type writer []byte

func (w *writer) uint(values ...uint64) {
	for _, v := range values {
		*w = binary.LittleEndian.AppendUint64(*w, v)
	}
}

func (w *writer) floats(values []float64) {
	for _, v := range values {
		w.uint(math.Float64bits(v))
	}
}

func (w *writer) bytes(b []byte) {
	w.uint(uint64(len(b)))
	*w = append(*w, b...)
}

func (w *writer) ids(ids []uint32) {
	w.uint(uint64(len(ids)))
	for _, id := range ids {
		*w = binary.LittleEndian.AppendUint32(*w, id)
	}
}

// readIDs decodes what writer.ids wrote. Ids must be below limit.
func readIDs(r *wire.Reader, limit int) []uint32 {
	ids := make([]uint32, r.Count(4))
	for i := range ids {
		if ids[i] = r.Uint32(); int(ids[i]) >= limit {
			r.Failed = true
			return nil
		}
	}
	return ids
}

func bit(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}

// must returns v, for calls that cannot fail. It panics on an error.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// must2 is must for two values.
func must2[A, B any](a A, b B, err error) (A, B) {
	if err != nil {
		panic(err)
	}
	return a, b
}
