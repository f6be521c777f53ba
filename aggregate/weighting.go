package aggregate

import "weir/kind"

// Weighting computes the aggregation weight of each update:
// docs/aggregation.md#aggregation-weights.
type Weighting interface {
	// Weight returns an update's unnormalised weight, including the staleness factor, and its
	// contribution (part) to the normaliser. The window's sum is divided by the sum of the parts,
	// unless that sum is 0.
	Weight(u Update) (weight, part float64)
}

// Weightings is the table of all weightings.
var Weightings = kind.NewTable("weighting",
	shareWeightingKind, identicalWeightingKind, unbiasedWeightingKind, scoreWeightingKind, blockWeightingKind, samplesWeightingKind,
	stepsWeightingKind)

// ByParticipation marks a Weighting that needs participation rates: Update.Inverse and
// Update.Median.
type ByParticipation interface{ UsesParticipation() }

// Update holds the inputs from which a Weighting computes an update's weight.
type Update struct {
	Client    int
	Share     float64 // the client's fraction p_i of all samples
	Clients   int     // total number of clients, n
	Committed float64 // number of windows in which the client participated, including the open window
	Windows   float64 // number of windows in which it could have participated, including the open window
	Factor    float64 // staleness discount, in (0, 1]
	Score     float64 // the client's selection score; see selectionScoreOffset
	Samples   float64 // number of samples that the client reported with this update

	// Weigher.Weight fills in the remaining fields.
	Quota   int     // the policy's fixed buffer size, or 0
	Inverse float64 // 1 / the client's participation rate (its expected updates per window)
	Median  float64 // median of Inverse over all clients

	Steps float64 // optimiser steps of the update's round; 0 unless the run counts them
}

// Share weights updates by the client's fraction of all samples.
type Share struct{}

var shareWeightingKind = kind.Kind[Weighting]{
	Name: "share", Doc: "proportional to the client's number of samples, normalised", Default: Share{},
}

// Weight implements Weighting.
func (Share) Weight(u Update) (weight, part float64) {
	if u.Quota == 1 { // normalising a single update would cancel its weight, so scale to mean 1 over the clients
		return float64(float64(u.Share*float64(u.Clients)) * u.Factor), 0
	}
	return float64(u.Share * u.Factor), u.Share
}

// Samples weights updates by the number of samples that each one reports, which may change from
// round to round.
type Samples struct{}

var samplesWeightingKind = kind.Kind[Weighting]{
	Name: "samples", Doc: "proportional to the samples reported with each update, normalised", Default: Samples{},
}

// Weight implements Weighting.
func (Samples) Weight(u Update) (weight, part float64) {
	return float64(u.Samples * u.Factor), u.Samples
}

// Steps weights updates by the optimiser steps of their rounds.
type Steps struct{}

var stepsWeightingKind = kind.Kind[Weighting]{
	Name: "steps", Doc: "proportional to the optimiser steps of each update, normalised; for machines that share a data set", Default: Steps{},
}

// Weight implements Weighting.
func (Steps) Weight(u Update) (weight, part float64) { return float64(u.Steps * u.Factor), u.Steps }

// Identical gives all updates the same weight.
type Identical struct{}

var identicalWeightingKind = kind.Kind[Weighting]{Name: "identical", Doc: "uniform: equal weights for all updates", Default: Identical{}}

// Weight implements Weighting.
func (Identical) Weight(u Update) (weight, part float64) {
	if u.Quota > 0 {
		return u.Factor / float64(u.Quota), 0
	}
	return u.Factor, 1
}

// Unbiased is inverse participation weighting: data share divided by participation rate, so that
// slow clients contribute in proportion to their data.
type Unbiased struct {
	Cap float64 `yaml:"weight_cap" range:"[1,)" doc:"weight cap: maximum of weight / data share, as a multiple of its median over the clients"`
}

var unbiasedWeightingKind = kind.Kind[Weighting]{
	Name: "unbiased", Doc: "inverse participation weighting: data share / participation rate, so slow clients are not underrepresented", Default: Unbiased{Cap: 10},
}

// UsesParticipation implements ByParticipation.
func (Unbiased) UsesParticipation() {}

// Weight implements Weighting.
func (w Unbiased) Weight(u Update) (weight, part float64) {
	d := float64(u.Share * min(u.Inverse, float64(w.Cap*u.Median)))
	return float64(d * u.Factor), 0
}

// Score weights updates by the client's selection score.
type Score struct{}

var scoreWeightingKind = kind.Kind[Weighting]{Name: "score", Doc: "proportional to the client's selection score", Default: Score{}}

// selectionScoreOffset is added to every selection score, so that an update with score 0 still has
// some weight.
const selectionScoreOffset = 0.1

// Weight implements Weighting. A missing score counts as 1, the best score. With buffer size 1 the
// score cancels out in normalisation.
func (Score) Weight(u Update) (weight, part float64) {
	if u.Quota == 1 {
		return u.Factor, 0
	}
	s := u.Score
	if !(s >= 0 && s-s == 0) {
		s = 1
	}
	s += selectionScoreOffset
	return float64(s * u.Factor), s
}

// Block applies updates unweighted, for problems in which each client owns a block of the vector
// that no other client changes.
type Block struct{}

var blockWeightingKind = kind.Kind[Weighting]{Name: "block", Doc: "block coordinate updates, applied unweighted: each client owns a block of the vector, as in waterfill", Default: Block{}}

// Weight implements Weighting.
func (Block) Weight(u Update) (weight, part float64) { return u.Factor, 0 }
