package ledger

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"math"

	"weir/aggregate"
	"weir/compress"
	"weir/outer"
	"weir/privacy"
	"weir/vec"
)

// Version is one published version of the global model. X does not change while the version is held
// (see Model.Hold), unless the model has a VersionStore.
type Version[T vec.Float] struct {
	Number   uint64
	X        []T
	Bytes    int // download size: the encoded difference from the previous version, or the full model
	refCount int
	isStored bool // the VersionStore has the parameters, and X is nil
}

// VersionStore keeps held versions outside the Model, so that every commit can update the newest
// version's vector in place.
type VersionStore[T vec.Float] interface {
	// SaveVersion copies v.X, which a commit is about to overwrite. Afterwards the holders of v must
	// read the copy. If SaveVersion returns false, v keeps its vector.
	SaveVersion(v *Version[T]) bool
	// DeleteVersion drops the copy of a version that is no longer held.
	DeleteVersion(v *Version[T])
}

// StoreHeldVersions makes the model move a held version to store when a commit replaces it.
func (m *Model[T]) StoreHeldVersions(store VersionStore[T]) { m.versionStore = store }

// Model holds the state machine's vectors: the newest version, the window's weighted sum and the
// server optimiser's state. The function Vectors returns how many there are.
type Model[T vec.Float] struct {
	codec              *compress.Codec[T]
	versionCodec       *compress.VersionCodec[T]
	optimiser          outer.Optimiser
	optimiserState     *outer.Memory[T] // momentum buffers and other optimiser state
	newestVersion      *Version[T]
	sum                windowSum[T]
	spareVersions      []*Version[T]   // released versions, for reuse
	versionStore       VersionStore[T] // nil if held versions stay in memory
	downlink           *downlink[T]    // nil if versions are sent in full
	denseVersionBytes  int             // encoded size of an uncompressed version
	numTrainableParams int             // number of trainable parameters; the statistics follow them in the vector

	feedbackCursors []compress.Cursor // error feedback positions, indexed by client; empty unless the codec is Ordered
	mirrors         Mirrors[T]
	scratch         []T // buffer for computing norms
	frames          []compress.Frame

	sharedWithSnapshot bool // a snapshot shares the vectors, so a commit must copy them before writing

	restoresGood bool // the commit in progress: see followGuard
	diverged     bool // the last step produced a NaN or infinite value

	semanticsVersion Rules
	updateMemory     *updateMemory[T] // nil unless aggregate.memory is mean

	statistics statisticsState[T]

	updateBuffer *updateBuffer[T] // nil unless an external program aggregates the updates

	noise *privacy.Mechanism[T] // nil unless Config.ClientPrivacy is set

	tracksStepNorm   bool    // whether to compute lastStepNorm at every commit
	paramsBeforeStep []T     // copy of the model before the step, for computing lastStepNorm
	lastStepNorm     float64 // L2 distance between the last two published versions

	motion              Motion
	sampledParamIndices []int     // indices of the parameters on which motion is measured
	sampledParams       []T       // values of the sampled parameters before the step
	sampledGradient     []float32 // pseudo-gradient at the sampled parameters
	gradientScale       T         // factor that turns the window's sum into the pseudo-gradient

	lanes lanes[T]
	step  tiledStep[T] // of the commit in progress
}

// NewModel returns a model at version 0 with the initial parameters start. The config c selects the
// compression of updates and of downloaded versions.
func NewModel[T vec.Float](c compress.Config, seed uint64, optimiser outer.Optimiser, start []T) (*Model[T], error) {
	d := len(start)
	c = c.ForModel(d)
	codec, err := compress.NewCodec[T](c, d, seed)
	if err != nil {
		return nil, err
	}
	m := &Model[T]{
		codec: codec, optimiser: optimiser, optimiserState: outer.NewMemory[T](optimiser, d-c.Means), numTrainableParams: d - c.Means,
		sum: windowSum[T]{codec: codec}, mirrors: &inMemoryMirrors[T]{codec: codec},
	}
	m.newestVersion = &Version[T]{X: vec.Clone(start), refCount: 1}
	whole, err := compress.NewWhole[T](d)
	if err != nil {
		return nil, err
	}
	m.denseVersionBytes = whole.Fragments()*compress.HeaderSize + d*vec.Size[T]()
	if m.versionCodec, err = compress.NewVersionCodec[T](c, d, seed); err != nil {
		return nil, err
	}
	m.UseCores(1, nil)
	m.versionCodec.RoundVersion(m.newestVersion.X)
	if c.Down.IsLossless() && !hasSparseSteps(c, optimiser) {
		return m, nil
	}
	m.downlink = new(downlink[T])
	if !c.Down.IsLossless() {
		m.downlink.exactModel, m.downlink.beta = vec.Clone(start), T(c.FindDownBeta())
	}
	return m, nil
}

// Vectors returns the maximum number of model-sized vectors that a Model with this configuration
// holds, excluding mirrors: its state, a copy of the state while a snapshot is written, and scratch
// buffers. Each older version that is held, other than the snapshot's, adds one vector.
func Vectors(cfg Config, c compress.Config, o outer.Optimiser) int {
	state, scratch := CountVectors(cfg, c, o)
	return 2*state + scratch
}

// CountVectors returns the number of model-sized vectors in a Model's state, excluding mirrors, and
// the number of its scratch buffers.
func CountVectors(cfg Config, c compress.Config, o outer.Optimiser) (state, scratch int) {
	state, _ = o.Memory()
	state += 2 // the newest version and the window's sum
	if keepsGoodVersion(o, cfg.Rules) {
		state++
	}
	if !c.Down.IsLossless() {
		state++ // the downlink's exact model
	}
	if _, ok := cfg.Aggregate.Memory.(aggregate.MeanMemory); ok {
		state++
	}
	if cfg.memorySettings().SeparatesSlowClients() {
		state++ // the slow clients' part of the update memory
	}
	if cfg.Aggregate.UsesProgram() { // a snapshot shares the updates
		scratch += 1 + cmp.Or(aggregate.Quota(cfg.Aggregate.Policy), cfg.Concurrency)
	}
	if cfg.Staleness.UsesGap() && c.Down.IsLossless() {
		scratch++
	}
	if cfg.ClientPrivacy {
		state, scratch = state+noiseStateVectors, scratch+noiseScratchVectors
	}
	return state, scratch
}

// Codec returns the codec that decodes updates.
func (m *Model[T]) Codec() *compress.Codec[T] { return m.codec }

// VersionCodec returns the codec of the downloads.
func (m *Model[T]) VersionCodec() *compress.VersionCodec[T] { return m.versionCodec }

// Dense returns the size in bytes of an uncompressed version.
func (m *Model[T]) Dense() int { return m.denseVersionBytes }

// Check verifies an update before the ledger decides on it: the frames must be valid, match the
// command, and be next in the client's error feedback sequence. The returned frames are valid until
// the next call.
func (m *Model[T]) Check(c Command, update ...[]byte) ([]compress.Frame, Reason) {
	read := m.codec.Frames
	if c.Verified {
		read = m.codec.Reopen
	}
	frames, err := read(m.frames[:0], update...)
	m.frames = frames
	switch {
	case errors.Is(err, compress.ErrNotFinite):
		return nil, NotFinite
	case err != nil:
		return nil, BadFrame
	}
	return frames, m.checkVerifiedFrames(c, frames)
}

// checkVerifiedFrames performs the rest of Check on frames that are already parsed and verified.
func (m *Model[T]) checkVerifiedFrames(c Command, frames []compress.Frame) Reason {
	return cmp.Or(m.checkHeader(c, frames[0].Header), m.checkStatistics(frames))
}

// checkHeader checks that an update's header matches its command, and that the update is next in
// the client's error feedback sequence.
func (m *Model[T]) checkHeader(c Command, first compress.Header) Reason {
	if first.Client != c.Client || first.Seq != c.Seq || first.Base != c.Base {
		return BadFrame
	}
	if m.codec.Ordered() {
		if _, err := m.mutableFeedbackCursor(c.Client).Next(first); err != nil {
			return OutOfStep
		}
	}
	return None
}

// Norm returns the L2 norm of the decoded update, as it would enter the window's sum with weight 1.
// Statistics that are sent as values are excluded.
func (m *Model[T]) Norm(frames []compress.Frame) float64 {
	frames, _ = m.splitFrames(frames)
	var mirror *compress.Mirror[T]
	if client := frames[0].Client; m.codec.Mirrored() && m.mirrors.Has(client) {
		mirror = m.mirrors.Get(client)
	}
	squares, scratch := m.codec.Norm2(mirror, frames, m.scratch)
	m.scratch = scratch
	return math.Sqrt(squares)
}

// mutableFeedbackCursor returns the server's position in a client's error feedback sequence,
// creating it if necessary. Use it only if the codec is Ordered.
func (m *Model[T]) mutableFeedbackCursor(client uint32) *compress.Cursor {
	for int(client) >= len(m.feedbackCursors) {
		m.feedbackCursors = append(m.feedbackCursors, compress.Cursor{})
	}
	return &m.feedbackCursors[client]
}

// Cursor returns the server's position in a client's error feedback sequence. It is zero if the
// codec is not Ordered, or if the client has never sent an update.
func (m *Model[T]) Cursor(client uint32) compress.Cursor {
	if int(client) >= len(m.feedbackCursors) {
		return compress.Cursor{}
	}
	return m.feedbackCursors[client]
}

// Decode adds an update to the window's sum, and advances the server's copy of the client's error
// feedback state. The frames must come from Check. The update is multiplied by weight or, with an
// update memory, by the client's sample count.
func (m *Model[T]) Decode(frames []compress.Frame, weight, samples float64) {
	m.advanceFeedbackCursor(frames[0])
	frames, values := m.splitFrames(frames)
	if m.codec.Mirrored() {
		mirror, sum := m.mirrors.Get(frames[0].Client), m.sum.materialise()
		for _, f := range frames {
			m.codec.Advance(mirror, sum, T(weight), f)
		}
		m.addStatistics(values, weight)
		return
	}
	if u := m.updateMemory; u != nil {
		if weight == 0 { // a late update enters only the update memory, not the window's sum
			m.copyOnWrite()
			for _, f := range frames {
				m.codec.Add(u.weightedEstimateSum, T(samples), f)
			}
			return
		}
		u.windowSampleCount += samples
		weight = samples
	}
	m.sum.add(frames, T(weight))
	m.addStatistics(values, weight)
}

// advanceFeedbackCursor moves a client's cursor past the update whose first frame is f.
func (m *Model[T]) advanceFeedbackCursor(f compress.Frame) {
	if !m.codec.Ordered() {
		return
	}
	at := m.mutableFeedbackCursor(f.Client)
	next := must(at.Next(f.Header)) // cannot fail: Check has accepted the header
	if m.updateMemory != nil && next.Epoch > at.Epoch && at.Step > 0 {
		m.updateMemory.resetPending = true
	}
	*at = next
}

// Commit applies the server optimiser to the window's sum and publishes the next version. The rate
// multiplies the optimiser's learning rate. The update memory needs samples, the sum of all
// clients' dataset sizes.
func (m *Model[T]) Commit(scale, rate, samples float64) {
	m.copyOnWrite()
	last := m.newestVersion
	m.rememberParams()
	next := m.allocateVersion()
	m.sampleParamsBeforeStep(T(scale))
	if m.updateMemory != nil {
		m.updateMemory.prepareCommit(samples)
	}
	next.Number, next.Bytes = last.Number+1, m.denseVersionBytes
	statisticsRate := T(scale) // step size for the statistics
	if m.averagesStatistics() {
		statisticsRate = m.finishStatistics(scale)
	}
	if m.sum.hasDenseSum || m.compressesVersions() {
		m.sum.ensureWritable()
	}
	var finite bool
	switch {
	case m.downlink == nil:
		finite = m.applyOptimiser(next.X, m.chooseOrigin(last.X), T(scale), T(rate), statisticsRate)
	case m.downlink.exactModel == nil:
		factor := outer.Factor(m.optimiser.(outer.Linear), T(scale), T(rate)) // hasSparseSteps has checked the type
		next.Bytes, finite = m.applySparseStep(next, last, -factor, -statisticsRate)
	default:
		finite = m.applyOptimiser(m.downlink.exactModel, m.chooseOrigin(m.downlink.exactModel), T(scale), T(rate), statisticsRate)
		next.Bytes = m.publishCompressed(next, last, finite && !m.restoresGood) // an approximation would keep a part of the harm
	}
	m.sum.clear()
	if m.updateMemory != nil {
		m.finishMemoryWindow()
	}
	m.publishVersion(next, last, finite)
}

// publishVersion makes next the newest version, and measures the step that led to it.
func (m *Model[T]) publishVersion(next, last *Version[T], finite bool) {
	if next != last {
		if next.refCount = 1; last.isStored {
			last.X = nil
		}
		m.Release(last)
	}
	m.newestVersion = next
	m.measureStep()
	m.diverged = !finite
	if m.tracksStepNorm && !m.compressesVersions() { // otherwise publishCompressed has measured the norm
		vec.Sub(m.paramsBeforeStep, next.X, m.paramsBeforeStep)
		m.lastStepNorm = math.Sqrt(vec.Norm2(m.paramsBeforeStep[:len(m.paramsBeforeStep)-len(m.Statistics())]))
	}
}

// rememberParams copies the newest version if publishVersion will need it for the step's norm.
func (m *Model[T]) rememberParams() {
	if m.tracksStepNorm && !m.compressesVersions() {
		m.paramsBeforeStep = append(m.paramsBeforeStep[:0], m.newestVersion.X...)
	}
}

// allocateVersion returns storage for the next version. If nothing else holds the newest version,
// that version is updated in place.
func (m *Model[T]) allocateVersion() *Version[T] {
	if m.newestVersion.refCount == 1 {
		return m.newestVersion
	}
	if last := m.newestVersion; m.versionStore != nil && m.versionStore.SaveVersion(last) {
		last.isStored = true
		return &Version[T]{X: last.X}
	}
	if n := len(m.spareVersions); n > 0 {
		next := m.spareVersions[n-1]
		m.spareVersions = m.spareVersions[:n-1]
		return next
	}
	return &Version[T]{X: make([]T, m.codec.Dim())}
}

// Newest returns the newest version. The next commit may overwrite it; use Hold to keep it.
func (m *Model[T]) Newest() *Version[T] { return m.newestVersion }

// Hold increments the reference count of v and returns v. A held version does not change until
// every Hold is matched by a Release.
func (m *Model[T]) Hold(v *Version[T]) *Version[T] {
	v.refCount++
	return v
}

// Release decrements the reference count of v, and recycles v when the count reaches 0.
func (m *Model[T]) Release(v *Version[T]) {
	switch v.refCount--; {
	case v.refCount > 0:
	case m.versionStore != nil:
		m.versionStore.DeleteVersion(v)
	case v.refCount == 0 && len(v.X) == m.codec.Dim():
		m.spareVersions = append(m.spareVersions, v)
	}
}

// Digest returns the SHA-256 of the newest version's parameters, in hexadecimal.
func (m *Model[T]) Digest() string { return Digest(m.newestVersion.X) }

// Digest returns the SHA-256 of a vector's little-endian encoding, in hexadecimal.
func Digest[T vec.Float](x []T) string {
	h := sha256.New()
	must(0, vec.Write(h, x))
	return hex.EncodeToString(h.Sum(nil))
}
