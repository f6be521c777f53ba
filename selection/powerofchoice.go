package selection

import (
	"math"
	"math/rand/v2"
	"slices"

	"weir/kind"
)

// PowerOfChoice samples candidates in proportion to their dataset size, and keeps those with the
// highest last loss; clients without a known loss come first. This is rpow-d of Cho, Wang and
// Joshi, arXiv 2010.01243. It takes O(n).
type PowerOfChoice struct {
	Candidates int `yaml:"candidates" range:"[1,1048576]" doc:"number of candidates sampled per selected client"`
}

var powerOfChoiceKind = kind.Kind[Rule]{
	Name: "powerofchoice", Doc: "Power-of-Choice: samples candidates by dataset size, and keeps those with the highest last loss (arXiv 2010.01243)",
	Default: PowerOfChoice{Candidates: 2},
}

// New implements Rule.
func (p PowerOfChoice) New() Selector { return &powerOfChoiceSelector{PowerOfChoice: p} }

// UsesClients implements Informed.
func (PowerOfChoice) UsesClients() {}

type powerOfChoiceSelector struct {
	PowerOfChoice
	candidateSampler sizeSelector
	selected         selectedSet
	choices          []Choice
}

func (p *powerOfChoiceSelector) Choose(s Situation, free []uint32, m int, random *rand.Rand) []Choice {
	m = min(m, len(free))
	p.candidateSampler.sampleBySize(s, free, min(m*p.Candidates, len(free)), random)
	candidates := p.candidateSampler.selected.indices
	loss := func(index int) float64 {
		if l := s.Clients[free[index]].Loss; isFinite(l) {
			return l
		}
		return math.Inf(1)
	}
	slices.SortStableFunc(candidates, func(a, b int) int { // ties go to the client drawn first
		switch x, y := loss(a), loss(b); {
		case x > y:
			return -1
		case x < y:
			return 1
		}
		return 0
	})
	p.selected.reset(len(free))
	p.choices = p.choices[:0]
	for _, at := range candidates[:m] {
		p.selected.add(at)
		p.choices = append(p.choices, NewChoice(s.Clients[free[at]].Loss, Unknown()))
	}
	p.selected.moveToEnd(free)
	return p.choices
}
