package learn

import (
	"context"
	"fmt"
	"testing"

	"weir/internal/suite"
	"weir/problem"
	"weir/problem/learn/network"
	"weir/problem/learn/partition"
)

// BenchmarkStep is one step on 20 images: a whole round of a client, from base model to difference.
func BenchmarkStep(b *testing.B) {
	dir := suite.Data(b, "fashion-mnist")
	for _, model := range []network.Model{network.Logistic{}, perceptron(200), network.CNN{Activation: network.ReLU}} {
		c := fashion(1)
		c.Model.Model, c.Partition.Rule = model, partition.IID{}
		c.Clients = 3000
		c.Local.Batch, c.Local.Epochs, c.Local.Steps = 0, 0, 1
		benchmarkWork(b, c, dir)
	}
}

// BenchmarkEpoch is a round of a client with 600 images in batches of 32.
func BenchmarkEpoch(b *testing.B) {
	c := fashion(1)
	c.Partition.Rule = partition.IID{}
	benchmarkWork(b, c, suite.Data(b, "fashion-mnist"))
}

func benchmarkWork(b *testing.B, c setup, dir string) {
	b.Helper()
	p, err := c.in(dir)
	if err != nil {
		b.Fatal(err)
	}
	b.Run(fmt.Sprintf("%s-%d", network.Models.NameOf(c.Model.Model), p.Dim), func(b *testing.B) {
		x, delta := make([]float32, p.Dim), make([]float32, p.Dim)
		if err := p.Start(x); err != nil {
			b.Fatal(err)
		}
		o := p.Operator()
		steps := 0
		b.ReportAllocs()
		for i := 0; b.Loop(); i++ {
			report, err := o.Work(context.Background(), problem.Round{Client: i % p.Clients(), Seed: uint64(i)}, x, delta)
			if err != nil {
				b.Fatal(err)
			}
			steps += report.Steps
		}
		b.ReportMetric(float64(steps)/b.Elapsed().Seconds(), "steps/s")
	})
}

// BenchmarkEvaluate measures a model on all 10,000 test images.
func BenchmarkEvaluate(b *testing.B) {
	p, err := fashion(1).in(suite.Data(b, "fashion-mnist"))
	if err != nil {
		b.Fatal(err)
	}
	x := make([]float32, p.Dim)
	if err := p.Start(x); err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		evaluate(p, x, problem.Sequential)
	}
}
