package learn

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gonum.org/v1/gonum/stat"

	"weir/problem"
	"weir/problem/learn/dataset"
	"weir/problem/learn/network"
	"weir/problem/learn/partition"
)

// regressionRun returns a run on a noisy line, and the line's points.
func regressionRun(t *testing.T) (c setup, x, y []float64) {
	t.Helper()
	random, text := rand.New(rand.NewPCG(1, 2)), "dose,days\n"
	for range 200 {
		dose := random.NormFloat64()
		x, y = append(x, dose), append(y, 100+30*dose+10*random.NormFloat64())
		text += fmt.Sprintf("%v,%v\n", dose, y[len(y)-1])
	}
	path := filepath.Join(t.TempDir(), "doses.csv")
	if err := os.WriteFile(path, []byte(text), 0o666); err != nil {
		t.Fatal(err)
	}
	c = small()
	c.Dataset, c.Model.Model, c.Partition.Rule = dataset.Name("csv:"+path), network.Logistic{Intercept: true}, partition.Sorted{}
	return c, x, y
}

// With one standardised feature the curvature is 1, so one full step of size 1 reaches the optimum.
func TestLinearRegressionIsLeastSquares(t *testing.T) {
	c, x, y := regressionRun(t)
	c.Clients, c.Local = 1, problem.Local{LR: 1, Epochs: 1}
	p := open(t, c, "")
	w, delta := make([]float32, p.Dim), make([]float32, p.Dim)
	if _, err := p.Operator().Work(t.Context(), problem.Round{}, w, delta); err != nil {
		t.Fatal(err)
	}
	metrics, err := p.Evaluate(t.Context(), []float32{-delta[0], -delta[1]}, func(n int, do func(int)) {
		for i := range n {
			do(i)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	intercept, slope := stat.LinearRegression(x, y, nil, false)
	r2 := stat.RSquared(x, y, nil, intercept, slope)
	rmse := math.Sqrt((1 - r2) * stat.PopVariance(y, nil))
	for name, want := range map[string]float64{"train_r2": r2, "train_rmse": rmse, "grad_norm": 0} {
		if got, found := metrics.Get(name); !found || math.Abs(got-want) > 1e-5 {
			t.Errorf("%s is %g, want %g", name, got, want)
		}
	}
	if got := p.Smoothness(); math.Abs(got-1) > 1e-5 {
		t.Errorf("the smoothness is %g, want 1", got)
	}
}

func TestSortedPartitionOrdersTargets(t *testing.T) {
	c, _, y := regressionRun(t)
	c.Clients = 7
	all := open(t, c, "").partition.All()
	for i := 1; i < len(all); i++ {
		if y[all[i]] < y[all[i-1]] {
			t.Fatalf("target %g follows %g", y[all[i]], y[all[i-1]])
		}
	}
}

func TestKeysMustMatchTheTask(t *testing.T) {
	for want, change := range map[string]func(*setup){
		"must be train_r2 or train_rmse":       func(c *setup) { c.Target = "train_accuracy" },
		"has no test part: must be train_rmse": func(c *setup) { c.Best = "test_rmse" },
		"problem.class_weights":                func(c *setup) { c.ClassWeights = balancedWeights },
		"is read as classes":                   func(c *setup) { c.Dataset, c.Target = "synthetic", "test_r2" },
		"is not a table":                       func(c *setup) { c.Dataset, c.Task = "synthetic", dataset.Regression },
	} {
		c, _, _ := regressionRun(t)
		change(&c)
		if _, err := c.in(""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
