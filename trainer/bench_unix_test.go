//go:build unix

package trainer

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"weir/problem"
)

// BenchmarkHandOver is a round of a trainer that does nothing: the model in, and the difference
// out. Its cost is compared with one copy of the vector.
func BenchmarkHandOver(b *testing.B) {
	const dim = 25_000_000
	p := mustOpenPool(b, Config{Processes: 1}, "big", fmt.Sprint(dim))
	x, delta := filled(dim), filled(dim)
	b.Run("copy", func(b *testing.B) {
		b.SetBytes(4 * dim)
		for b.Loop() {
			copy(delta, x)
		}
	})
	b.Run("round", func(b *testing.B) {
		b.SetBytes(4 * dim)
		for b.Loop() {
			if _, err := p.Work(context.Background(), problem.Round{}, x, delta); err != nil {
				b.Fatal(err)
			}
		}
	})
}

// BenchmarkRounds has the rounds a second of one trainer that does nothing, with models of the
// sizes of a logistic regression and a small network.
func BenchmarkRounds(b *testing.B) {
	for _, dim := range []int{7850, 159010} {
		b.Run(fmt.Sprint(dim), func(b *testing.B) {
			p := mustOpenPool(b, Config{Processes: 1}, "big", fmt.Sprint(dim))
			x := filled(dim)
			next := make(chan struct{})
			var all sync.WaitGroup
			for range slotsPerProcess {
				all.Go(func() {
					delta := filled(dim)
					for range next {
						if _, err := p.Work(context.Background(), problem.Round{}, x, delta); err != nil {
							b.Error(err)
						}
					}
				})
			}
			for b.Loop() {
				next <- struct{}{}
			}
			close(next)
			all.Wait()
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "rounds/s")
		})
	}
}

// filled returns a vector whose memory exists: pages that were never written are all the same one.
func filled(dim int) []float32 {
	x := make([]float32, dim)
	for i := range x {
		x[i] = float32(i % 7)
	}
	return x
}
