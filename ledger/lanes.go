package ledger

import (
	"weir/compress"
	"weir/vec"
)

const (
	minLaneLen = 1 << 19 // fewer coordinates do not repay waking a core
	maxLanes   = 16      // bounds the encoders' buffers, which take about 3 MB in each lane
)

// lane is one core's share of a commit, with its buffers. Lanes write disjoint coordinates, and no
// sum runs across lanes, so their number changes no bit of the result.
type lane[T vec.Float] struct {
	index    int
	lo, hi   int // the lane's coordinates; lo is a multiple of tileLen
	cursor   sumCursor[T]
	scratch  []T  // one tile
	isFinite bool // the newest step has left the lane's coordinates finite

	encoder *compress.Encoder[T] // of the differences between versions
	frame   []byte               // the fragment that the lane has encoded last
	squares float64              // the second result of EncodeFragment for that fragment
	parsed  [1]compress.Frame
	reader  compress.Reader[T]
}

// lanes divides the passes of a commit among cores.
type lanes[T vec.Float] struct {
	all    []lane[T]
	runAll func(parts int, do func(part int))
}

// UseCores lets the commits of a large model use several cores. The function runAll must call do(0)
// to do(parts-1), possibly concurrently, and return after them. Results do not depend on the cores.
func (m *Model[T]) UseCores(cores int, runAll func(parts int, do func(part int))) {
	m.divideIntoLanes(max(1, min(cores, maxLanes, m.codec.Dim()/minLaneLen)), runAll)
}

func (m *Model[T]) divideIntoLanes(count int, runAll func(parts int, do func(part int))) {
	dim := m.codec.Dim()
	tiles := (dim + tileLen - 1) / tileLen
	m.lanes = lanes[T]{make([]lane[T], count), runAll}
	for i := range count {
		m.lanes.all[i] = lane[T]{
			index: i, lo: i * tiles / count * tileLen, hi: min((i+1)*tiles/count*tileLen, dim),
			scratch: make([]T, min(tileLen, dim)), encoder: m.versionCodec.Delta.NewEncoder(),
		}
	}
}

// pass is a part of a commit that every lane performs. Unlike a closure, it needs no allocation.
type pass[T vec.Float] interface{ runLane(m *Model[T], l *lane[T]) }

// runPass performs a pass in all lanes, and waits for them.
func (m *Model[T]) runPass(p pass[T]) {
	if len(m.lanes.all) == 1 {
		p.runLane(m, &m.lanes.all[0])
		return
	}
	m.lanes.runAll(len(m.lanes.all), func(i int) { p.runLane(m, &m.lanes.all[i]) })
}

// findTileEnd returns the end of the tile that starts at lo, in a range that ends at end. No tile
// contains both trainable parameters and statistics.
func (m *Model[T]) findTileEnd(lo, end int) int {
	if lo < m.numTrainableParams {
		end = min(end, m.numTrainableParams)
	}
	return min(lo+tileLen, end)
}
