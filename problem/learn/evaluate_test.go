package learn

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"weir/internal/suite"
	"weir/problem"
	"weir/problem/learn/dataset"
	"weir/problem/learn/network"
	"weir/problem/learn/partition"
)

// eachInReverse runs the parts in reverse order, all at the same time.
func eachInReverse(parts int, do func(part int)) {
	var all sync.WaitGroup
	for i := parts - 1; i >= 0; i-- {
		all.Go(func() { do(i) })
	}
	all.Wait()
}

func TestEvaluationDoesNotDependOnTheOrderOfItsParts(t *testing.T) {
	for _, model := range []network.Model{network.Logistic{}, small().Model.Model} {
		c := small()
		c.Model.Model = model
		p := open(t, c, "")
		x := randomModel(p, 1)
		if one, other := evaluate(p, x, problem.Sequential), evaluate(p, x, eachInReverse); !slices.Equal(one, other) {
			t.Errorf("%T: %v and %v", model, one, other)
		}
	}
}

// Accuracy and loss are those of a plain count, one sample at a time.
func TestEvaluationByAPlainProgram(t *testing.T) {
	p := open(t, small(), "")
	x := randomModel(p, 1)
	pass := p.network.NewPass(1)
	loss, right := 0.0, 0
	for i := range p.dataSet.Test.Len() {
		p.dataSet.Test.Read(pass.X, i)
		pass.Y[0] = int32(p.dataSet.Test.Label(i))
		l, r := pass.Forward(x, 1)
		loss += l
		right += r
	}
	n := float64(p.dataSet.Test.Len())
	m := evaluate(p, x, problem.Sequential)
	gotLoss, _ := m.Get("loss")
	gotAccuracy, _ := m.Get("test_accuracy")
	if math.Abs(gotLoss-loss/n) > 1e-9 || gotAccuracy != float64(right)/n {
		t.Errorf("got %v, want loss %v and accuracy %v", m, loss/n, float64(right)/n)
	}
	if _, ok := m.Get("grad_norm"); ok {
		t.Error("grad_norm of a model that is not convex")
	}
}

// plainGradientNorm is the norm of the full gradient of softmax or logistic regression, in float64
// throughout.
func plainGradientNorm(p *Problem, x []float32) float64 {
	features, outputs := p.dataSet.Features, p.network.Outputs
	g, row, z := make([]float64, len(x)), make([]float32, features), make([]float64, outputs)
	for _, s := range p.partition.All() {
		p.dataSet.Train.Read(row, int(s))
		y := p.dataSet.Train.Label(int(s))
		for k := range z {
			z[k] = 0
			if len(x) > features*outputs { // there are constants
				z[k] = float64(x[features*outputs+k])
			}
			for j, v := range row {
				z[k] += float64(v) * float64(x[j*outputs+k])
			}
		}
		for k := range z {
			r := 1/(1+math.Exp(-z[0])) - float64(y)
			if outputs > 1 {
				sum := 0.0
				for _, other := range z {
					sum += math.Exp(other - z[k])
				}
				r = 1 / sum
				if k == y {
					r--
				}
			}
			if len(x) > features*outputs {
				g[features*outputs+k] += r
			}
			for j, v := range row {
				g[j*outputs+k] += r * float64(v)
			}
		}
	}
	squares := 0.0
	for i := range g {
		v := g[i]/float64(len(p.partition.All())) + p.l2*float64(x[i])
		squares += v * v
	}
	return math.Sqrt(squares)
}

func TestGradientNormByAPlainProgram(t *testing.T) {
	c := small()
	c.Model.Model, c.L2 = network.Logistic{}, 1e-3
	p := open(t, c, "")
	x := randomModel(p, 1)
	got, _ := evaluate(p, x, problem.Sequential).Get("grad_norm")
	if want := plainGradientNorm(p, x); math.Abs(got/want-1) > 1e-6 {
		t.Errorf("got %v, want %v", got, want)
	}
}

// openImbalanced has two classes, of which one has a tenth of the samples, and a feature that hardly tells
// them apart.
func openImbalanced(t *testing.T, change func(*setup)) *Problem {
	t.Helper()
	var text strings.Builder
	text.WriteString("client,a,label\n")
	for i := range 200 {
		fmt.Fprintf(&text, "%d,%d,%d\n", i%4, i*7%13+i%10/9, i%10/9)
	}
	path := filepath.Join(t.TempDir(), "rare.csv")
	if err := os.WriteFile(path, []byte(text.String()), 0o644); err != nil {
		t.Fatal(err)
	}
	c := defaults()
	c.Dataset, c.Model.Model, c.Partition.Rule = dataset.Name("csv:"+path), network.Logistic{Intercept: true}, partition.IID{}
	c.Clients, c.Local.Batch, c.Local.LR = 4, 0, 0.5
	change(&c)
	return open(t, c, "")
}

// With a constant in the score, a rare class is predicted rarely, unless it is to count as much as
// the other.
func TestInterceptAndClassWeights(t *testing.T) {
	for weights, least := range map[string]float64{"equal": 0.9, "balanced": 0.3} {
		p := openImbalanced(t, func(c *setup) { c.ClassWeights = weights })
		x := make([]float32, p.Dim)
		if want := plainGradientNorm(p, x); weights == "equal" {
			if got, _ := evaluate(p, x, problem.Sequential).Get("grad_norm"); p.Dim != 2 || math.Abs(got/want-1) > 1e-6 {
				t.Errorf("%d parameters, a gradient of %v, want 2 and %v", p.Dim, got, want)
			}
		}
		rounds(t, p, x, 200, 4, 1, func(int) {})
		if right, _ := evaluate(p, x, problem.Sequential).Get("train_accuracy"); right < least || weights == "balanced" && right > 0.8 {
			t.Errorf("%s weights: accuracy %v", weights, right)
		}
	}
}

// Where the clients are given, a sixth of each one's samples is held out.
func TestValidationOfGivenClients(t *testing.T) {
	p := openImbalanced(t, func(c *setup) { c.Partition.Rule, c.Validation = partition.Natural{}, true })
	held := p.dataSet.Test.Len()
	if !slices.Equal(p.Samples, []int{42, 42, 42, 42}) || held != 32 || p.metric != "validation_accuracy" ||
		len(p.partition.All()) != p.dataSet.Train.Len() {
		t.Errorf("clients have %v of %d samples, %d are held out for %s", p.Samples, p.dataSet.Train.Len(), held, p.metric)
	}
}

// Where the gradient is small, at the end of gradient descent on a9a, it is still measured well.
// The rate is one over the smoothness, as in the comparison of feedback rules.
func TestGradientDescentOnA9A_Data(t *testing.T) {
	c := defaults()
	c.Dataset, c.Model.Model = "a9a", network.Logistic{}
	c.Partition.Rule, c.L2 = partition.Sorted{}, 1e-3
	c.Clients = 10
	c.Local.Batch, c.Local.Epochs, c.Local.Steps = 0, 0, 1
	p := open(t, c, suite.Data(t, "a9a"))
	smoothness := p.Smoothness()
	if math.Abs(smoothness-1.57292) > 1e-5 {
		t.Errorf("the smoothness of a9a with l2 1e-3 is %.6f, want 1.57292", smoothness)
	}
	p.learningRate = (&problem.Run{Local: problem.Local{LR: 1 / smoothness}}).LearningRate()
	x := make([]float32, p.Dim)
	if err := p.Start(x); err != nil {
		t.Fatal(err)
	}
	norm := 0.0
	rounds(t, p, x, 60, 10, 1, func(int) {})
	norm, _ = evaluate(p, x, problem.Sequential).Get("grad_norm")
	if want := plainGradientNorm(p, x); math.Abs(norm/want-1) > 1e-4 || norm > .03 {
		t.Errorf("after 60 steps the gradient's norm is %v; in float64 it is %v", norm, want)
	}
}

// A set without a test part is measured on its training data.
// Training data that is held out is evaluated under a name of its own, and no client has it.
func TestEvaluationOfHeldOutData(t *testing.T) {
	c := small()
	whole := open(t, c, "")
	c.Validation = true
	p := open(t, c, "")
	metrics := evaluate(p, randomModel(p, 1), problem.Sequential)
	if _, is := metrics.Get("validation_accuracy"); !is || len(metrics) != len(evaluate(whole, randomModel(p, 1), problem.Sequential)) {
		t.Errorf("metrics %v", metrics)
	}
	if _, is := metrics.Get("test_accuracy"); is {
		t.Error("it is called a test accuracy")
	}
	if have, want := len(p.partition.All()), len(whole.partition.All())-p.dataSet.Test.Len(); have != want {
		t.Errorf("clients have %d samples, want %d", have, want)
	}
}

func TestEvaluationWithoutATestPart_Data(t *testing.T) {
	c := small()
	c.Dataset, c.Model.Model = "w8a", network.Logistic{}
	p := open(t, c, suite.Data(t, "w8a"))
	m := evaluate(p, make([]float32, p.Dim), problem.Sequential)
	if loss, _ := m.Get("loss"); math.Abs(loss-math.Ln2) > 1e-6 {
		t.Errorf("a model of zeros has the loss %v, want ln 2", loss)
	}
}

func evaluate(p *Problem, x []float32, each problem.Each) problem.Metrics {
	m, err := p.Evaluate(context.Background(), x, each)
	if err != nil {
		panic(err)
	}
	return m
}
