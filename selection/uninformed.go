package selection

import (
	"math/rand/v2"

	"weir/kind"
)

// Random samples uniformly from the idle clients.
type Random struct{}

var randomKind = kind.Kind[Rule]{Name: "random", Doc: "uniform random sampling of the idle clients", Default: Random{}}

// New implements Rule.
func (Random) New() Selector { return &uniformSelector{} }

// All selects every idle client (full participation).
type All struct{}

var allKind = kind.Kind[Rule]{Name: "all", Doc: "full participation: every idle client is selected", Default: All{}}

// New implements Rule.
func (All) New() Selector { return &allSelector{} }

// ChoosesAll implements Everyone.
func (All) ChoosesAll() {}

// uniformSelector samples uniformly, in O(m), with a Fisher-Yates shuffle that stops after m steps.
type uniformSelector struct{ choices []Choice }

func (u *uniformSelector) Choose(_ Situation, free []uint32, m int, random *rand.Rand) []Choice {
	rest := len(free)
	m = min(m, rest)
	u.choices = uniformChoices(u.choices, m, rest)
	for range m {
		pick := random.IntN(rest)
		rest--
		free[pick], free[rest] = free[rest], free[pick]
	}
	return u.choices
}

// allSelector takes the idle clients in list order, for runs with full participation.
type allSelector struct{ choices []Choice }

func (e *allSelector) Choose(_ Situation, free []uint32, m int, _ *rand.Rand) []Choice {
	e.choices = uniformChoices(e.choices, min(m, len(free)), len(free))
	return e.choices
}

// uniformChoices returns the Choices of m clients that were sampled uniformly from n.
func uniformChoices(dst []Choice, m, n int) []Choice {
	dst = dst[:0]
	for range m {
		dst = append(dst, NewChoice(1, 1/float64(n)))
	}
	return dst
}
