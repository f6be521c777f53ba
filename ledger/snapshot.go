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
	"weir/internal/semantics"
	"weir/internal/updatememory"
	"weir/internal/wire"
)

// baseSnapshotFormat is the first byte of a snapshot under FirstRules; later semantics versions add
// their number to it. Every change of the encoding needs a new semantics version, so that an
// existing run keeps its format and stays readable by the build that started it.
const baseSnapshotFormat = 8

// ErrSnapshot is returned for bytes that are not a snapshot of a ledger or model with the same
// configuration.
var ErrSnapshot = errors.New("ledger: snapshot does not match this config")

// openSnapshot checks a snapshot's format byte, and returns a reader for the rest and the run's
// semantics version.
func openSnapshot(b []byte) (wire.Reader, Rules, error) {
	const newest = baseSnapshotFormat + byte(NewestRules)
	switch {
	case len(b) == 0:
		return wire.Reader{}, 0, fmt.Errorf("%w: the snapshot is empty", ErrSnapshot)
	case b[0] < baseSnapshotFormat || b[0] > newest:
		return wire.Reader{}, 0, fmt.Errorf("%w: snapshot format %d is not supported; this build reads formats %d to %d",
			ErrSnapshot, b[0], baseSnapshotFormat, newest)
	case !Rules(b[0] - baseSnapshotFormat).IsSupported():
		return wire.Reader{}, 0, fmt.Errorf("%w: snapshot format %d comes from an unreleased build: use that build", ErrSnapshot, b[0])
	}
	return wire.Reader{Rest: b[1:]}, Rules(b[0] - baseSnapshotFormat), nil
}

// AppendSnapshot appends the ledger's encoded state to dst. Equal ledgers produce equal bytes.
func (l *Ledger) AppendSnapshot(dst []byte) []byte {
	w := snapshotWriter(append(dst, baseSnapshotFormat+byte(l.config.Rules)))
	w.putBytes(must(l.rngSource.MarshalBinary()))
	w.putUints(l.version, l.windowCount, uint64(l.windowOpenTime), uint64(l.commitPeriod), l.nextPeriodEstimateWindow,
		boolToUint(l.started), l.totalSamples, uint64(l.activeClientCount), boolToUint(l.populationChanged))
	w.putBytes([]byte(l.stopReason))
	w.putUints(uint64(len(l.clients)))
	for i := range l.clients {
		k := &l.clients[i]
		w.putUints(k.sampleCount, uint64(k.declaredCycleTime), uint64(k.measuredCycleTime), k.seq, k.lastDecodedSeq,
			k.committedUpdates, k.refusedUpdates, k.windowsInEarlierConnections, k.connectedSinceWindow,
			math.Float64bits(k.committedWeight),
			uint64(k.normHistory.Usual)<<48|uint64(k.normHistory.Newest)<<32|uint64(k.normHistory.Largest)<<16|
				uint64(k.probationRounds)<<9|boolToUint(k.isTainted)<<8|uint64(k.phase)<<1|boolToUint(k.inIdleList))
	}
	l.appendSelection(&w)
	w.putIDs(l.idleClients)
	w.putIDs(l.roundClients)
	w.putUints(uint64(len(l.windowUpdates)))
	for _, e := range l.windowUpdates {
		w.putUints(uint64(e.Client), e.Seq, e.Staleness, math.Float64bits(e.Weight), math.Float64bits(e.Loss), math.Float64bits(e.Norm))
		if l.config.WeighsSteps {
			w.putUints(e.Steps)
		}
	}
	w.putUints(math.Float64bits(l.weightNormaliser), uint64(len(l.recentTargetMetrics)))
	w.putFloats(l.recentTargetMetrics)
	w.putUints(l.verdictCounts.Admitted, l.verdictCounts.Committed, l.verdictCounts.Late, l.verdictCounts.Duplicate,
		l.verdictCounts.Refused)
	w.putUints(l.stalenessHistogram.Sum, l.stalenessHistogram.Max)
	w.putUints(l.stalenessHistogram.Counts[:]...)
	median, stale := l.weigher.State()
	w.putUints(math.Float64bits(median), uint64(stale))
	if p := l.modelPath; p != nil {
		w.putUints(p.Version, math.Float64bits(p.Power))
		w.putFloats(p.Covered[:])
	}
	if l.config.SizedLater {
		w.putUints(l.windowTotalSamples)
	}
	if l.quorum > 0 || l.config.groupsArrivals() {
		w.putUints(uint64(l.graceDeadline))
	}
	if l.autoWindow != nil {
		l.autoWindow.appendSnapshot(&w)
	}
	if l.budget != nil {
		l.budget.appendSnapshot(&w)
	}
	l.appendScriptWindow(&w)
	l.appendGuard(&w)
	if l.config.HasProbes {
		w.putUints(boolToUint(l.hasFullRounds))
	}
	if l.discountsLearningRate() {
		w.putUints(math.Float64bits(l.undiscountedWeight))
	}
	if l.config.Staleness.Cutoff > 0 {
		l.appendCancellableRounds(&w)
	}
	w = l.memory.AppendSnapshot(w)
	l.appendSeparation(&w)
	l.appendMedianNorms(&w)
	if semantics.Has(l.config.Rules, semantics.NormBoundAllowsSize) && l.config.Aggregate.MaxNorm.Medians {
		for i := range l.clients {
			w = binary.LittleEndian.AppendUint16(w, uint16(l.clients[i].normHistory.Samples))
			w = binary.LittleEndian.AppendUint16(w, uint16(l.clients[i].normHistory.Undiscounted))
		}
	}
	if l.allowsForOvershoot() {
		o := &l.overshoot
		w.putUints(uint64(o.Client), math.Float64bits(o.Distance), o.FirstVersion, o.LastVersion, math.Float64bits(o.CorrectionWeight))
	}
	if l.hasFrozenTotal() { // last, because most snapshots lack it
		w.putUints(l.windowTotalSamples)
	}
	return w
}

// Restore loads a snapshot of a ledger with the same configuration. After ErrSnapshot the ledger is
// unusable.
func (l *Ledger) Restore(snapshot []byte) error {
	r, rules, err := openSnapshot(snapshot)
	if err != nil {
		return err
	}
	l.config.Rules = rules
	if err := l.rngSource.UnmarshalBinary(r.Take(r.Count(1))); err != nil {
		return fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	l.version, l.windowCount, l.windowOpenTime = r.Uint64(), r.Uint64(), int64(r.Uint64())
	l.setCommitPeriod(int64(r.Uint64()))
	l.nextPeriodEstimateWindow = r.Uint64()
	l.started, l.totalSamples, l.activeClientCount, l.populationChanged = r.Uint64() != 0, r.Uint64(), int(r.Uint64()), r.Uint64() != 0
	l.dominantClientKnown = false
	l.stopReason = string(r.Take(r.Count(1)))
	l.updateNorms = aggregate.Norms{Differences: l.updateNorms.Differences, Lenient: semantics.Has(rules, semantics.NormBoundAllowsSize)}
	l.clients = make([]clientState, r.Count(11*8))
	for i := range l.clients {
		k := &l.clients[i]
		k.sampleCount, k.declaredCycleTime, k.measuredCycleTime = r.Uint64(), int64(r.Uint64()), int64(r.Uint64())
		k.seq, k.lastDecodedSeq, k.committedUpdates = r.Uint64(), r.Uint64(), r.Uint64()
		k.refusedUpdates, k.windowsInEarlierConnections, k.connectedSinceWindow = r.Uint64(), r.Uint64(), r.Uint64()
		k.committedWeight = r.Float()
		bits := r.Uint64()
		k.normHistory = aggregate.Sizes{
			Usual: aggregate.NormCode(bits >> 48), Newest: aggregate.NormCode(bits >> 32),
			Largest: aggregate.NormCode(bits >> 16),
		}
		k.probationRounds, k.isTainted = uint8(bits>>9&0x7f), bits>>8&1 != 0
		k.phase, k.inIdleList = clientPhase(bits>>1&0x7f), bits&1 != 0
	}
	l.restoreSelection(&r)
	l.idleClients, l.roundClients = readIDs(&r, len(l.clients)), readIDs(&r, len(l.clients))
	l.windowUpdates, l.carriedOverUpdateCount = make([]Update, r.Count(6*8)), 0
	for i := range l.windowUpdates {
		l.windowUpdates[i] = Update{
			Client: uint32(r.Uint64()), Seq: r.Uint64(), Staleness: r.Uint64(), Weight: r.Float(),
			Loss: r.Float(), Norm: r.Float(),
		}
		if l.config.WeighsSteps {
			l.windowUpdates[i].Steps = r.Uint64()
		}
		if int(l.windowUpdates[i].Client) >= len(l.clients) {
			return fmt.Errorf("%w: a buffered update belongs to unknown client %d", ErrSnapshot, l.windowUpdates[i].Client)
		}
		carriesOver := l.clientsOwnBlocks() || l.config.IsAsynchronous
		if l.synchronous && carriesOver && !slices.Contains(l.roundClients, l.windowUpdates[i].Client) {
			l.carriedOverUpdateCount++
		}
	}
	l.weightNormaliser = r.Float()
	l.recentTargetMetrics = make([]float64, r.Count(8))
	r.Floats(l.recentTargetMetrics)
	l.verdictCounts = Counts{Admitted: r.Uint64(), Committed: r.Uint64(), Late: r.Uint64(), Duplicate: r.Uint64(), Refused: r.Uint64()}
	l.stalenessHistogram.Sum, l.stalenessHistogram.Max = r.Uint64(), r.Uint64()
	for i := range l.stalenessHistogram.Counts {
		l.stalenessHistogram.Counts[i] = r.Uint64()
	}
	median, stale := r.Float(), int(r.Uint64())
	if p := l.modelPath; p != nil {
		p.Version, p.Power = r.Uint64(), r.Float()
		r.Floats(p.Covered[:])
	}
	if l.windowTotalSamples = 0; l.config.SizedLater {
		l.windowTotalSamples = r.Uint64()
	}
	if l.quorum > 0 || l.config.groupsArrivals() {
		l.graceDeadline = int64(r.Uint64())
	}
	if l.autoWindow != nil {
		l.autoWindow.restoreSnapshot(&r, len(l.clients))
	}
	if l.budget != nil {
		l.budget.restoreSnapshot(&r, l.clients)
	}
	l.restoreScriptWindow(&r)
	l.restoreGuard(&r)
	l.hasFullRounds = l.config.HasProbes && r.Uint64() != 0
	l.undiscountedWeight = 0
	if l.discountsLearningRate() {
		l.undiscountedWeight = r.Float()
	}
	if l.config.Staleness.Cutoff > 0 {
		l.cancellableRounds = make([]startedRound, r.Count(3*8))
		for i := range l.cancellableRounds {
			l.cancellableRounds[i] = startedRound{uint32(r.Uint64()), r.Uint64(), r.Uint64()}
			if int(l.cancellableRounds[i].client) >= len(l.clients) {
				return fmt.Errorf("%w: a round in progress belongs to unknown client %d", ErrSnapshot, l.cancellableRounds[i].client)
			}
		}
	}
	l.memory = updatememory.New(l.config.memorySettings(), (*memoryView)(l))
	l.memory.Restore(&r)
	l.restoreSeparation(&r)
	l.restoreMedianNorms(&r)
	for i := range l.clients {
		history := &l.clients[i].normHistory
		if semantics.Has(rules, semantics.NormBoundAllowsSize) && l.config.Aggregate.MaxNorm.Medians {
			history.Samples = aggregate.NormCode(r.Byte()) | aggregate.NormCode(r.Byte())<<8
			history.Undiscounted = aggregate.NormCode(r.Byte()) | aggregate.NormCode(r.Byte())<<8
		}
		if !l.updateNorms.Restore(*history) {
			return fmt.Errorf("%w: the stored update norms of client %d are invalid", ErrSnapshot, i)
		}
	}
	if l.allowsForOvershoot() {
		l.overshoot = aggregate.Overshoot{
			Client: uint32(r.Uint64()), Distance: r.Float(), FirstVersion: r.Uint64(), LastVersion: r.Uint64(), CorrectionWeight: r.Float(),
		}
	}
	if len(r.Rest) > 0 && !l.config.SizedLater && semantics.Has(rules, semantics.LateClientShares) {
		l.windowTotalSamples = r.Uint64()
		r.Failed = r.Failed || l.windowTotalSamples == 0
	}
	if r.Failed || len(r.Rest) > 0 {
		return fmt.Errorf("%w: the ledger state is truncated or corrupt", ErrSnapshot)
	}
	if l.weigher.Unbiased() && len(l.clients) > 0 && !l.populationChanged {
		l.weigher.Reset(len(l.clients), l.population())
	}
	l.weigher.SetState(median, stale)
	return nil
}

// Digest returns the SHA-256 of the ledger's state, in hexadecimal.
func (l *Ledger) Digest() string {
	sum := sha256.Sum256(l.AppendSnapshot(nil))
	return hex.EncodeToString(sum[:])
}

// snapshotWriter appends little-endian values to a byte slice.
type snapshotWriter []byte

func (w *snapshotWriter) putUints(values ...uint64) {
	for _, v := range values {
		*w = binary.LittleEndian.AppendUint64(*w, v)
	}
}

func (w *snapshotWriter) putFloats(values []float64) {
	for _, v := range values {
		w.putUints(math.Float64bits(v))
	}
}

func (w *snapshotWriter) putBytes(b []byte) {
	w.putUints(uint64(len(b)))
	*w = append(*w, b...)
}

func (w *snapshotWriter) putIDs(ids []uint32) {
	w.putUints(uint64(len(ids)))
	for _, id := range ids {
		*w = binary.LittleEndian.AppendUint32(*w, id)
	}
}

// readIDs decodes the output of snapshotWriter.putIDs. It marks r as failed if an ID is not below
// limit.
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

func boolToUint(b bool) uint64 {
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

// must2 is like must, for calls that return two values and an error.
func must2[A, B any](a A, b B, err error) (A, B) {
	if err != nil {
		panic(err)
	}
	return a, b
}
