package partition

import (
	"container/heap"
	"math"
	"math/rand/v2"

	"weir/kind"
	"weir/problem/learn/dataset"
)

// Dirichlet is a non-IID partition that divides each class among the clients in proportions drawn
// from a symmetric Dirichlet distribution. This gives label skew and quantity skew, as in Yurochkin
// et al. 2019 and Li et al. 2022 (NIID-Bench). With smaller alpha fewer clients share a class. A
// client without samples receives one from the largest client.
type Dirichlet struct {
	Alpha float64 `yaml:"alpha" range:"(0,)" doc:"Dirichlet concentration, which sets the data heterogeneity: 0.1 is very skewed, 100 is nearly IID"`
}

// Default is a Dirichlet partition with moderate label skew.
var Default = Dirichlet{0.5}

var dirichletKind = kind.Kind[Rule]{
	Name: "dirichlet", Doc: "non-IID: label skew and quantity skew (Yurochkin et al. 2019)", Default: Default,
}

// Assign implements Rule.
func (d Dirichlet) Assign(set *dataset.Set, clients int, random *rand.Rand) (*Partition, error) {
	if err := checkEnoughSamples(set, clients, "clients"); err != nil {
		return nil, err
	}
	lists := make([][]int32, clients)
	share := make([]float64, clients)
	for _, class := range samplesByClass(set) {
		random.Shuffle(len(class), func(i, j int) { class[i], class[j] = class[j], class[i] })
		drawDirichlet(share, d.Alpha, random)
		sum, low := 0.0, 0
		for client, s := range share {
			sum += s
			high := min(len(class), int(math.Round(sum*float64(len(class)))))
			if client == clients-1 {
				high = len(class)
			}
			lists[client] = append(lists[client], class[low:high]...)
			low = high
		}
	}
	fillEmptyClients(lists)
	return New(lists), nil
}

// fillEmptyClients moves one sample from the largest client to each client that has none. Ties go
// to the lowest client index.
func fillEmptyClients(lists [][]int32) {
	var donors clientSizeHeap // clients with samples
	var empty []int
	for client, list := range lists {
		if len(list) == 0 {
			empty = append(empty, client)
		} else {
			donors = append(donors, clientSize{client, len(list)})
		}
	}
	heap.Init(&donors)
	for _, client := range empty {
		largest := &donors[0]
		from := lists[largest.client]
		largest.size--
		lists[client], lists[largest.client] = from[largest.size:], from[:largest.size]
		heap.Fix(&donors, 0)
	}
}

// clientSize is a client and its sample count.
type clientSize struct{ client, size int }

// clientSizeHeap is a fixed-size max-heap of clients, ordered by sample count.
type clientSizeHeap []clientSize

func (h clientSizeHeap) Len() int      { return len(h) }
func (h clientSizeHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h clientSizeHeap) Push(any)      {}
func (h clientSizeHeap) Pop() any      { return nil }
func (h clientSizeHeap) Less(i, j int) bool {
	if h[i].size != h[j].size {
		return h[i].size > h[j].size
	}
	return h[i].client < h[j].client
}

// drawDirichlet draws shares with the density proportional to the product of share^(alpha-1).
func drawDirichlet(share []float64, alpha float64, random *rand.Rand) {
	// Shares are Gamma(alpha) variables over their sum. For a small alpha the variables may be too
	// small to be represented, so their logarithms are drawn: Gamma(alpha) is Gamma(alpha+1)
	// U^(1/alpha) (Marsaglia and Tsang 2000, section 6).
	largest := math.Inf(-1)
	for i := range share {
		share[i] = math.Log(drawGamma(alpha+1, random)) - random.ExpFloat64()/alpha
		largest = max(largest, share[i])
	}
	sum := 0.0
	for i, logarithm := range share {
		share[i] = math.Exp(logarithm - largest)
		sum += share[i]
	}
	for i := range share {
		share[i] /= sum
	}
}

// drawGamma draws from the Gamma distribution of the given shape, at least 1, and scale 1
// (Marsaglia and Tsang 2000).
func drawGamma(shape float64, random *rand.Rand) float64 {
	d := shape - 1./3
	c := 1 / math.Sqrt(9*d)
	for {
		x := random.NormFloat64()
		v := 1 + c*x
		if v <= 0 {
			continue
		}
		v = v * v * v
		if -random.ExpFloat64() < x*x/2+d-d*v+d*math.Log(v) {
			return d * v
		}
	}
}
