package main

import (
	"cmp"
	"slices"
	"strings"
)

// axis is one choice that a generated program makes. The program finds its value in the variable of that name.
type axis struct {
	name   string
	values []string // "" stands for a hook that is not overridden, or an option that is not given
}

// cell has one value for each axis.
type cell []string

func (c cell) String() string {
	return cmp.Or(strings.Join(slices.DeleteFunc(slices.Clone(c), func(value string) bool { return value == "" }), "+"), "plain")
}

// hasAny reports whether the cell has one of the values, which are separated by spaces.
func (c cell) hasAny(values string) bool {
	return slices.ContainsFunc(strings.Fields(values), func(value string) bool { return slices.Contains(c, value) })
}

// listCombinations returns every cell of the axes.
func listCombinations(axes []axis) []cell {
	cells := []cell{nil}
	for _, a := range axes {
		var longer []cell
		for _, c := range cells {
			for _, value := range a.values {
				longer = append(longer, append(slices.Clip(c), value))
			}
		}
		cells = longer
	}
	return cells
}

// pairCover builds a covering array of strength 2: few cells, in which any two values meet. It is greedy,
// and deterministic.
type pairCover struct {
	cells   []cell
	numbers map[valuePair]int
	counts  []int // by the number of a pair: the cells that have it
}

type valuePair struct {
	axes   [2]int
	values [2]string
}

// coverPairs adds candidates until every pair that occurs among them is covered.
func (p *pairCover) coverPairs(candidates []cell) {
	pairs := make([][]int, len(candidates))
	for i, c := range candidates {
		pairs[i] = p.numberPairs(c)
	}
	for {
		best, bestGain, bestRepeats := -1, 0, 0
		for i := range candidates {
			// Among equal gains the rarest pairs win, or the first value of each axis would fill most cells.
			if gain, repeats := p.countPairs(pairs[i]); gain > bestGain || gain == bestGain && repeats < bestRepeats {
				best, bestGain, bestRepeats = i, gain, repeats
			}
		}
		if best < 0 {
			return
		}
		p.cells = append(p.cells, candidates[best])
		for _, number := range pairs[best] {
			p.counts[number]++
		}
	}
}

// countPairs returns how many of the pairs no cell has, and how often the cells have the others.
func (p *pairCover) countPairs(numbers []int) (uncovered, repeats int) {
	for _, number := range numbers {
		repeats += p.counts[number]
		if p.counts[number] == 0 {
			uncovered++
		}
	}
	return uncovered, repeats
}

func (p *pairCover) numberPairs(c cell) (numbers []int) {
	if p.numbers == nil {
		p.numbers = map[valuePair]int{}
	}
	for i := range c {
		for k := range i {
			pair := valuePair{[2]int{k, i}, [2]string{c[k], c[i]}}
			if _, isKnown := p.numbers[pair]; !isKnown {
				p.numbers[pair], p.counts = len(p.counts), append(p.counts, 0)
			}
			numbers = append(numbers, p.numbers[pair])
		}
	}
	return numbers
}
