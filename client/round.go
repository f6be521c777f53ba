package client

import (
	"errors"
	"math"

	"weir/compress"
	"weir/fleet"
	"weir/ledger"
	"weir/outer"
	"weir/problem"
	"weir/protocol"
	"weir/selection"
	"weir/vec"
)

// This file holds every decision between a round's base and its admission: the round's inputs, whether
// its result counts, how it is encoded, and what the ledger learns of it. A simulation and a worker
// only decide when these steps run. Encoding touches no Client, so it may run on another goroutine.

// Rules are the settings that all rounds of a run share.
type Rules struct {
	seed               uint64
	emaCoefficient     float64
	sendsFirstInFull   bool
	statisticsAsValues bool
	stepsKey           string // the config key that needs the steps of each round; empty if none does
	stepRule           fleet.StepRule
}

// NewRules returns the rules of a run with the given seed.
func NewRules(run ledger.Config, seed uint64, steps fleet.StepRule) Rules {
	return Rules{seed, run.Uptake(), run.SendsFirstInFull(), run.Rules.AveragesValues(), findStepsKey(run, steps), steps}
}

// findStepsKey returns a config key that needs the steps of each round, or "".
func findStepsKey(run ledger.Config, steps fleet.StepRule) string {
	switch {
	case run.Stop.Steps > 0:
		return "stop.steps"
	case steps.ShortensSlowRounds:
		return "local.shorten_slow_rounds"
	case run.WeighsSteps:
		return "outer.kind: pooled or aggregate.weights: steps"
	}
	return ""
}

// NewRound returns what a trainer learns of round seq, apart from the amount of work.
func (r Rules) NewRound(client uint32, seq, base uint64, state []byte) problem.Round {
	return problem.Round{Client: int(client), Number: seq, Version: base, Seed: fleet.Round(r.seed, client, seq), State: state}
}

// PredictStart is Prediction for the start of a round.
func (c *Client[T]) PredictStart(r Rules, o outer.Optimiser, newest, before *ledger.Version[T]) (write func(start []T)) {
	predict, codec := c.Prediction(o, newest, before), c.Codec
	return func(start []T) {
		predict(start)
		if r.statisticsAsValues { // a predicted variance could be negative
			copy(codec.Statistics(start), codec.Statistics(newest.X))
		}
	}
}

// CompleteRound scales the update of a shortened round. The round fails if the run depends on its
// steps, and its report has none. A prepared script reports none where its update must not count.
func CompleteRound[T vec.Float](r Rules, codec *compress.Codec[T], round *problem.Round, report *problem.Report, delta []T) error {
	if _, isScript := report.Metrics.Get(problem.EndMetric); report.Steps == 0 && r.stepsKey != "" && !isScript {
		what := r.stepsKey + " needs the optimiser steps of each round, but the trainer reports none: return weir.TrainResult(loss, samples, steps)"
		return &problem.Failure{What: what, Err: errors.New(what)}
	}
	// A round that ends early of its own accord, as a script's last does, is not scaled for that.
	if scale := r.stepRule.ScaleUpdate(max(round.Steps, report.Steps)); scale != 1 {
		vec.Scale(delta[:len(delta)-len(codec.Statistics(delta))], T(scale))
	}
	return nil
}

// Validate returns compress.ErrNotFinite if a trained round must not be encoded, because its loss or
// its update is not finite, or is too large for the run's float type. Encoding such an update would
// destroy the client's feedback memory m, which may be nil.
func Validate[T vec.Float](report *problem.Report, m *compress.Memory[T], delta []T) error {
	norm := math.Sqrt(vec.Norm2(delta))
	if m != nil {
		norm += m.MeasureNorms()
	}
	const headroom = 4 // for what the encoding itself adds
	for _, v := range []float64{report.Loss, report.RMS, float64(T(headroom * norm * norm))} {
		if v-v != 0 {
			return compress.ErrNotFinite
		}
	}
	return nil
}

// IsVoid reports whether an error of training, Validate or encoding only makes its round void. Any
// other error ends the process. The failure is nil unless the trainer has reported one.
func IsVoid(err error) (failure *problem.Failure, isVoid bool) {
	if err == nil {
		return nil, false
	}
	isVoid = errors.As(err, &failure) || errors.Is(err, compress.ErrNotFinite)
	return failure, isVoid
}

// Plan is a round that has its base.
type Plan[T vec.Float] struct {
	Round     problem.Round
	Base      *ledger.Version[T]
	Direction selection.Direction[T] // the model's direction at Base; nil if selection needs none
	Density   float64                // sparsification density chosen by the ledger; 0 uses the config's
}

// Measures describe an encoded update.
type Measures struct {
	compress.Stats
	Cosine float64 // with Plan.Direction, or selection.Unknown
}

// Encode appends the frames of a valid round's delta to dst, and advances the feedback memory m.
func (p *Plan[T]) Encode(r Rules, enc *compress.Encoder[T], dst []byte, m *compress.Memory[T], delta []T) ([]byte, Measures, error) {
	id, cosine := p.prepareEncoder(r, enc, m, delta)
	frames, stats, err := enc.Encode(dst, id, m, delta)
	return frames, Measures{stats, cosine}, err
}

// EncodeInPlace is Encode for an update that is decoded in this process: compress.Encoder.Make.
func (p *Plan[T]) EncodeInPlace(r Rules, enc *compress.Encoder[T], u *compress.Update, m *compress.Memory[T], delta []T) (Measures, error) {
	id, cosine := p.prepareEncoder(r, enc, m, delta)
	stats, err := enc.Make(u, id, m, delta)
	return Measures{stats, cosine}, err
}

// prepareEncoder also measures the cosine, because encoding may modify delta.
func (p *Plan[T]) prepareEncoder(r Rules, enc *compress.Encoder[T], m *compress.Memory[T], delta []T) (id compress.ID, cosine float64) {
	if p.Round.Budget.IsTainted && m != nil { // error feedback would send the harmful round again
		m.DropResidual()
	}
	enc.Density, enc.Uptake, enc.FirstInFull = p.Density, r.emaCoefficient, r.sendsFirstInFull
	if r.statisticsAsValues {
		enc.Base = p.Base.X
	}
	return compress.ID{Client: uint32(p.Round.Client), Seq: p.Round.Number, Base: p.Base.Number}, p.Direction.Cosine(delta)
}

// AddTo writes the measures into a report, which then refers to m.
func (m *Measures) AddTo(r *protocol.Report) {
	r.Norm, r.Contraction, r.ErrorNorm, r.Eta = m.Norm, m.Contraction, m.ErrorNorm, m.Eta
	if !math.IsNaN(m.Cosine) {
		r.Cosine = &m.Cosine
	}
}

// NewAdmission returns the command that asks the ledger to admit a reported update. Only the
// commands of a run that counts steps have them.
func NewAdmission(now int64, id compress.ID, r *protocol.Report, countsSteps bool) ledger.Command {
	cosine := selection.Unknown()
	if r.Cosine != nil {
		cosine = *r.Cosine
	}
	c := ledger.Command{
		Kind: ledger.Admit, Time: now, Client: id.Client, Seq: id.Seq, Base: id.Base, Samples: uint64(r.Samples),
		Loss: r.TrainLoss(), RMS: r.RMS, Cosine: cosine, Norm: r.Norm, Value: r.Effective(), Size: uint64(r.Size),
	}
	if countsSteps {
		c.Steps = uint64(r.Steps)
	}
	if _, isScript := r.Metrics.Get(problem.EndMetric); isScript {
		c.RMS, _ = r.Metrics.Get(problem.GradientRMSMetric)
	}
	return c
}
