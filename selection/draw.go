package selection

import "math/rand/v2"

// sumTree implements weighted sampling without replacement, in O(n) to build and O(log n) per draw.
// Every inner node is recomputed from its two children, never by subtraction, so removing a weight
// leaves no rounding error.
type sumTree struct {
	sums      []float64 // heap layout: the root is at 1, node i has children 2i and 2i+1, leaves start at leafCount
	leafCount int
	itemCount int
}

// setWeights builds the tree. No weight may be negative.
func (u *sumTree) setWeights(weights []float64) {
	u.itemCount, u.leafCount = len(weights), 1
	for u.leafCount < u.itemCount {
		u.leafCount *= 2
	}
	if cap(u.sums) < 2*u.leafCount {
		u.sums = make([]float64, 2*u.leafCount)
	}
	u.sums = u.sums[:2*u.leafCount]
	copy(u.sums[u.leafCount:], weights)
	clear(u.sums[u.leafCount+u.itemCount:])
	for i := u.leafCount - 1; i >= 1; i-- {
		u.sums[i] = u.sums[2*i] + u.sums[2*i+1]
	}
}

// totalWeight returns the sum of the remaining weights.
func (u *sumTree) totalWeight() float64 { return u.sums[1] }

// draw samples an index with positive weight, and removes it. The total weight must be positive.
func (u *sumTree) draw(random *rand.Rand) int {
	level := float64(random.Float64() * u.totalWeight())
	at := 1
	for at < u.leafCount {
		at *= 2
		if left := u.sums[at]; level >= left && u.sums[at+1] > 0 {
			level -= left
			at++
		}
	}
	u.removeLeaf(at)
	return at - u.leafCount
}

// removeLeaf sets a leaf's weight to 0 and updates its ancestors.
func (u *sumTree) removeLeaf(at int) {
	u.sums[at] = 0
	for at /= 2; at >= 1; at /= 2 {
		u.sums[at] = u.sums[2*at] + u.sums[2*at+1]
	}
}

// selectedSet lists the selected clients, as indices into the idle list, in order of selection.
type selectedSet struct {
	indices    []int
	isSelected []bool
	clientIDs  []uint32
}

// reset empties the set, for an idle list of n clients.
func (p *selectedSet) reset(n int) {
	p.indices = p.indices[:0]
	if cap(p.isSelected) < n {
		p.isSelected = make([]bool, n)
	}
	p.isSelected = p.isSelected[:n]
	clear(p.isSelected)
}

func (p *selectedSet) add(index int) {
	p.indices = append(p.indices, index)
	p.isSelected[index] = true
}

// moveToEnd moves the selected clients to the end of free, in order of selection. The other clients
// keep their order.
func (p *selectedSet) moveToEnd(free []uint32) {
	p.clientIDs = p.clientIDs[:0]
	for _, at := range p.indices {
		p.clientIDs = append(p.clientIDs, free[at])
	}
	kept := 0
	for at, id := range free {
		if !p.isSelected[at] {
			free[kept] = id
			kept++
		}
	}
	copy(free[kept:], p.clientIDs)
}

// quickselect returns the k-th smallest of values, counting from 0, in O(n) on average (Hoare
// 1961). It reorders values, which must not contain NaN.
func quickselect(values []float64, k int) float64 {
	lo, hi := 0, len(values)-1
	for lo < hi {
		pivot := medianOfThree(values[lo], values[lo+(hi-lo)/2], values[hi])
		i, j := lo, hi
		for i <= j {
			for values[i] < pivot {
				i++
			}
			for values[j] > pivot {
				j--
			}
			if i <= j {
				values[i], values[j] = values[j], values[i]
				i++
				j--
			}
		}
		switch {
		case k <= j:
			hi = j
		case k >= i:
			lo = i
		default:
			return values[k]
		}
	}
	return values[k]
}

func medianOfThree(a, b, c float64) float64 { return max(min(a, b), min(max(a, b), c)) }
