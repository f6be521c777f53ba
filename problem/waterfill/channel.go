package waterfill

import (
	"fmt"
	"math"
	"math/cmplx"
	"math/rand/v2"
	"slices"
	"strings"

	"gonum.org/v1/gonum/dsp/fourier"
)

// Generator draws random channels. Direct gains have the mean 1, noise is 0.1, and every user has a
// budget of 1 for each carrier.
type Generator struct {
	Kind            string
	Users, Carriers int
	Cross           float64 // for rayleigh and taps: mean cross gain from an interfering transmitter
	Neighbours      int     // number of nearest transmitters that interfere with a receiver; 0 means all
	Seed            uint64
}

// The kinds of channel.
const (
	Rayleigh = "rayleigh" // every gain of every carrier fades independently: exponentially distributed
	Cells    = "cells"    // a square of cells: gains fall with distance, and fade as in rayleigh
	Taps     = "taps"     // multipath: gains are the squared Fourier transform of a few random taps, so they vary smoothly
)

// GeneratorKinds are the names that Generator.Kind may have.
func GeneratorKinds() []string { return []string{Rayleigh, Cells, Taps} }

const (
	generatedNoisePower = 0.1
	pathLossExponent    = 3.7 // urban macro cells
	numMultipathTaps    = 8   // taps in a multipath channel
	tapDecayLength      = 3.0 // delay in taps at which the mean power has fallen to 1/e
)

// Draw returns a game on a random channel. Equal generators draw equal channels.
func (c Generator) Draw() (*Game, error) {
	if !slices.Contains(GeneratorKinds(), c.Kind) {
		return nil, fmt.Errorf("%q: must be one of %s", c.Kind, strings.Join(GeneratorKinds(), ", "))
	}
	if c.Users < 1 || c.Carriers < 1 || c.Users > maxUserCarrierPairs/max(c.Carriers, 1) {
		return nil, fmt.Errorf("%d users on %d carriers: each must be at least 1, and their product at most %d", c.Users, c.Carriers, maxUserCarrierPairs)
	}
	if err := checkNonNegative(c.Cross); err != nil {
		return nil, fmt.Errorf("cross gain %w", err)
	}
	if c.Neighbours < 0 || c.Neighbours >= c.Users && c.Neighbours > 0 {
		return nil, fmt.Errorf("%d neighbours: must be between 0, for all others, and %d", c.Neighbours, c.Users-1)
	}
	channel := Channel{Users: c.Users, Carriers: c.Carriers, Gain: c.gainFunc()}
	for range c.Users {
		channel.Noise = append(channel.Noise, slices.Repeat([]float64{generatedNoisePower}, c.Carriers))
		channel.Budget = append(channel.Budget, float64(c.Carriers))
	}
	return New(channel)
}

// gainFunc returns the function that draws a link's gains. Each link has its own random source.
func (c Generator) gainFunc() func(receiver, transmitter int) []float64 {
	meanGain := func(receiver, transmitter int) float64 {
		if receiver == transmitter {
			return 1
		}
		return c.Cross
	}
	fade := drawRayleighFading
	switch c.Kind {
	case Cells:
		meanGain = c.pathLossFunc()
	case Taps:
		fade = drawSelectiveFading
	}
	return func(receiver, transmitter int) []float64 {
		if c.Neighbours > 0 && c.distanceRank(receiver, transmitter) > c.Neighbours {
			return nil
		}
		source := rand.New(rand.NewPCG(c.Seed, uint64(receiver)*uint64(c.Users)+uint64(transmitter)))
		gain := make([]float64, c.Carriers)
		fade(gain, source)
		mean := meanGain(receiver, transmitter)
		for k := range gain {
			gain[k] *= mean
		}
		return gain
	}
}

// distanceRank ranks the other transmitters by their distance from a receiver on a ring of users:
// ranks 1 and 2 are its neighbours.
func (c Generator) distanceRank(receiver, transmitter int) int {
	ahead := (transmitter - receiver + c.Users) % c.Users
	return min(2*ahead-1, 2*(c.Users-ahead))
}

// drawRayleighFading draws every carrier's gain from an exponential distribution with mean 1.
func drawRayleighFading(gain []float64, r *rand.Rand) {
	for k := range gain {
		gain[k] = r.ExpFloat64()
	}
}

// drawSelectiveFading draws a frequency-selective channel: the FFT of complex Gaussian taps whose
// mean power decays exponentially.
func drawSelectiveFading(gain []float64, r *rand.Rand) {
	taps := make([]complex128, len(gain))
	power := 0.0
	for l := range min(numMultipathTaps, len(taps)) {
		power += math.Exp(-float64(l) / tapDecayLength)
	}
	for l := range min(numMultipathTaps, len(taps)) {
		size := math.Sqrt(math.Exp(-float64(l)/tapDecayLength) / power / 2)
		taps[l] = complex(size*r.NormFloat64(), size*r.NormFloat64())
	}
	for k, h := range fourier.NewCmplxFFT(len(taps)).Coefficients(nil, taps) {
		size := cmplx.Abs(h)
		gain[k] = max(size*size, 1e-12) // a perfect notch would disable the carrier
	}
}

// pathLossFunc places a transmitter at the centre of every cell of a square grid, and its receiver
// at a random point nearby. The returned function gives a link's mean gain: its distance, relative
// to the receiver's direct link, to the power of -3.7.
func (c Generator) pathLossFunc() func(receiver, transmitter int) float64 {
	side := int(math.Ceil(math.Sqrt(float64(c.Users))))
	r := rand.New(rand.NewPCG(c.Seed, math.MaxUint64))
	centre, place := make([]complex128, c.Users), make([]complex128, c.Users)
	for q := range c.Users {
		centre[q] = complex(float64(q%side), float64(q/side))
		place[q] = centre[q] + cmplx.Rect(0.05+0.3*math.Sqrt(r.Float64()), 2*math.Pi*r.Float64())
	}
	return func(receiver, transmitter int) float64 {
		far, near := cmplx.Abs(place[receiver]-centre[transmitter]), cmplx.Abs(place[receiver]-centre[receiver])
		return math.Pow(far/near, -pathLossExponent)
	}
}
