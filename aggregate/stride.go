package aggregate

import "math"

// Stride is how many full steps a model with MeanMemory makes in the time in which every client at
// work delivers once, if its Step is auto: docs/algorithms.md#update-memory. Too long a stride
// makes the model swing around its optimum. The memory H, which points there, then turns to its
// opposite within two such times; noise and slow progress turn it less.
type Stride struct {
	Steps   float64 // 0 before the first version
	Updates int     // since H was last compared
	// Lag is by how much slow clients make H older than it would be with equal speeds, as a share
	// of that age.
	Lag float64
}

// Gait has the constants by which a Stride adapts. They were chosen on the environments 0 to 549 of
// scripts/policybench.
type Gait struct {
	First    float64 // stride, if all clients work
	Shortest float64
	Period   float64 // between comparisons of H, in units of sqrt(working clients) updates

	// A comparison changes the stride by the factor Base + Slope cos, at most Growth.
	Base, Slope, Growth float64

	// Widest times the root of the clients at work may exceed LongestStride. Where rounds move the
	// model little, H hardly turns, and longer steps are as safe as they are faster. The noise of H
	// falls with that root.
	Widest float64

	// Caution is how much Lag shortens the steps of one client at work. Among many, the old answers
	// of slow ones balance each other.
	Caution float64

	// Uptake is the part of the way from its memory h to its newest update that a client sends.
	// Below 1, h is a running mean of its updates, and H has less of their noise.
	Uptake float64
}

// The limits of all gaits.
const (
	LongestStride = 2
	steady        = 0.8    // beyond LongestStride, the cosine below which a stride shrinks
	widening      = 4. / 3 // there, the largest factor of a comparison
	widestStride  = 4      // with windows of a quarter of the clients at work, a whole step for each
	mostLag       = 3      // else a client that hangs would stop all
)

// Begin sets the stride of the first version, while working of clients are at work. The more of
// them rest, the less their answers swing together.
func (g Gait) Begin(s *Stride, working, clients int) {
	if s.Steps == 0 {
		s.Steps = LongestStride - float64((LongestStride-g.First)*float64(working))/float64(clients)
	}
}

// Add counts the updates of a version. It reports whether H is to be compared with what it was two
// comparisons before. The period lies between two numbers: a swing shows after as many updates as
// there are clients at work, and all clients' answers are new after as many as there are clients.
func (g Gait) Add(s *Stride, updates, working, clients int) bool {
	s.Updates += updates
	if float64(s.Updates)*float64(s.Updates) < float64(working)*float64(clients)*g.Period*g.Period {
		return false
	}
	s.Updates = 0
	return true
}

// Turn adapts the stride to the cosine of the compared H. NaN changes nothing.
func (g Gait) Turn(s *Stride, cosine float64, working int) {
	if math.IsNaN(cosine) {
		return
	}
	before := s.Steps
	s.Steps = min(LongestStride, max(g.Shortest, float64(before*min(g.Growth, g.Base+float64(g.Slope*cosine)))))
	if before >= LongestStride {
		change := min(widening, 1+float64(2*(cosine-steady)))
		widest := min(widestStride, g.Widest*math.Sqrt(float64(working)))
		s.Steps = max(s.Steps, min(widest, float64(before*change)))
	}
}

// Step is the length of the step to a version with the given number of updates. Overhang is that of
// Pace.Along.
func (g Gait) Step(s *Stride, updates, working int, overhang float64) float64 {
	stride := s.Steps / (1 + float64(g.Caution*min(mostLag, s.Lag))/math.Sqrt(float64(working)))
	return Pace(0).Along(stride, updates, working, overhang)
}
