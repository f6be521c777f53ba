package updatememory

import (
	"encoding/binary"
	"math"

	"weir/aggregate"
	"weir/internal/wire"
)

// storedFloats lists the floating-point fields that a snapshot stores if the run tracks terms.
func (a *Account) storedFloats() []*float64 {
	old := &a.release030
	all := []*float64{
		&a.terms.cumulativeWeight, &a.terms.cumulativeFastWeight, &a.slow.reuse, &old.fastReuse,
		&a.slow.fastCosine, &a.slow.spentBudget, &old.periodStepSum, &old.maxGradientNorm, &old.displacement,
	}
	if a.penalisesGaps() {
		all = append(all, &a.penalty.usualGap, &a.penalty.samples, &a.penalty.discountedSamples)
	}
	return all
}

// AppendSnapshot appends the account's state to dst.
func (a *Account) AppendSnapshot(dst []byte) []byte {
	put := func(values ...uint64) {
		for _, v := range values {
			dst = binary.LittleEndian.AppendUint64(dst, v)
		}
	}
	if a.settings.HasAdaptiveStep() {
		put(math.Float64bits(a.scale.Steps), uint64(a.scale.Updates), math.Float64bits(a.scale.Lag))
	}
	if !a.terms.isTracked {
		return dst
	}
	for _, v := range a.storedFloats() {
		put(math.Float64bits(*v))
	}
	put(a.terms.longestAbsenceVersions)
	for _, t := range a.terms.byClient {
		put(math.Float64bits(t.sampleWeightAtLastChange), math.Float64bits(t.weight), math.Float64bits(t.emaWeight), t.lateUpdates,
			t.absentSinceVersion<<4|boolToUint(t.hasV3Worker)<<3|uint64(t.speed)<<1|boolToUint(t.isInMemory))
	}
	return dst
}

// Restore decodes the output of AppendSnapshot into a new account. The run's clients must already be restored.
func (a *Account) Restore(r *wire.Reader) {
	if a.settings.HasAdaptiveStep() {
		a.scale = aggregate.Stride{Steps: r.Float(), Updates: int(r.Uint64()), Lag: r.Float()}
	}
	if a.progress = a.run.Progress(); !a.terms.isTracked {
		return
	}
	for _, v := range a.storedFloats() {
		*v = r.Float()
	}
	a.terms.longestAbsenceVersions = r.Uint64()
	a.terms.byClient = make([]term, a.progress.Clients)
	for id := range uint32(a.progress.Clients) {
		a.changeTerm(id, func(t *term) {
			t.sampleWeightAtLastChange, t.weight, t.emaWeight, t.lateUpdates = r.Float(), r.Float(), r.Float(), r.Uint64()
			bits := r.Uint64()
			t.absentSinceVersion, t.hasV3Worker, t.speed, t.isInMemory = bits>>4, bits>>3&1 != 0, speedClass(bits>>1&3), bits&1 != 0
		})
	}
}

func boolToUint(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}
