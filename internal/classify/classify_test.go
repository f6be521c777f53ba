package classify

import (
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"testing"
)

func exp(x float32) float32 { return float32(math.Exp(float64(x))) }

// sample draws labels and log-odds that lie within spread of offset.
func sample(seed uint64, n int, offset, spread float64) (labels []int, scores []float32) {
	r := rand.New(rand.NewPCG(seed, 64))
	for range n {
		label := max(0, r.IntN(10)-8)
		labels, scores = append(labels, label), append(scores, float32(offset+spread*(r.NormFloat64()+float64(label))))
	}
	return labels, scores
}

func count(labels []int, scores []float32) *Counts {
	c := NewCounter(2, len(labels))
	for i, label := range labels {
		c.Record(i, label, scores[i:i+1], exp)
	}
	return c.Counts("test")
}

func TestAUCIsExactWhereverTheScoresLie(t *testing.T) {
	for i, c := range [][2]float64{{0, 1}, {0, .001}, {-3.5, .05}, {0, 40}, {12, 1}} {
		labels, scores := sample(uint64(i), 1000, c[0], c[1])
		var ordered, pairs float64
		for a := range labels {
			for b := range labels {
				if labels[a] > labels[b] {
					if pairs++; scores[a] > scores[b] {
						ordered++
					}
				}
			}
		}
		if got := maps.Collect(count(labels, scores).Metrics())["test_roc_auc"]; !(math.Abs(got-ordered/pairs) < .002) {
			t.Errorf("scores within %g of %g: AUC %.4f, want %.4f", c[1], c[0], got, ordered/pairs)
		}
	}
}

func TestPooledCountsAreThoseOfTheJoinedSamples(t *testing.T) {
	labels, scores := sample(1, 900, 0, 1)
	parts := []*Counts{count(labels[:5], scores[:5]), count(nil, nil), count(labels[5:], scores[5:])}
	if got, want := Pool(parts), count(labels, scores); !reflect.DeepEqual(got, want) || got.Check() != nil {
		t.Errorf("the pooled counts differ: %v, want %v", got.Confusion, want.Confusion)
	}
	if Pool(append(parts, nil)) != nil || Pool(append(parts, NewCounter(3, 0).Counts("test"))) != nil {
		t.Error("counts were pooled with a site that has none, or has other classes")
	}
}

func TestUndefinedMetricsAreAbsent(t *testing.T) {
	got := maps.Collect(count([]int{0, 0, 0}, []float32{-1, -2, -3}).Metrics())
	if len(got) > 0 {
		t.Errorf("without positive labels or predictions: %v", got)
	}
	got = maps.Collect(count([]int{0, 0, 1}, []float32{-3, -2, -1}).Metrics())
	want := map[string]float64{"test_roc_auc": 1, "test_average_precision": 1, "test_recall": 0, "test_f1": 0, "test_balanced_accuracy": .5}
	if !maps.Equal(got, want) {
		t.Errorf("without positive predictions: %v, want %v", got, want)
	}
}

func TestDisclosedBinsHaveEnoughSamples(t *testing.T) {
	for _, n := range []int{19, 20, 39, 40, 41, 500} {
		c := count(sample(2, n, 0, 1)).Disclose(20)
		if (c == nil) != (n < 20) {
			t.Fatalf("%d samples: disclosed %v", n, c)
		} else if c == nil {
			continue
		}
		total := 0
		for _, b := range c.Scores[0] {
			if total += b.positives() + b.negatives(); b.positives()+b.negatives() < 20 {
				t.Errorf("%d samples: the bin %v is disclosed", n, b)
			}
		}
		if total != n || c.Check() != nil {
			t.Errorf("%d samples: the bins hold %d: %v", n, total, c.Check())
		}
	}
}

func TestInvalidCountsAreRefused(t *testing.T) {
	for name, damage := range map[string]func(*Counts){
		"split":        func(c *Counts) { c.Split = "a,b" },
		"ragged":       func(c *Counts) { c.Confusion[1] = nil },
		"negative":     func(c *Counts) { c.Confusion[0][0] = -1 },
		"no histogram": func(c *Counts) { c.Scores = nil },
		"unordered":    func(c *Counts) { c.Scores[0][1][0] = 0 },
	} {
		c := count(sample(3, 50, 0, 1))
		if damage(c); c.Check() == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

// The values are those of scikit-learn's macro averages, with its default of 0 for 0/0.
func TestMacroAveragesCountEveryClassThatOccursOrIsPredicted(t *testing.T) {
	c := &Counts{Split: "test", Confusion: [][]int{{3, 0, 0, 1, 0}, {0, 4, 0, 0, 0}, {0, 2, 0, 0, 0}, {0, 0, 0, 0, 0}, {0, 0, 0, 0, 0}}}
	for name, want := range map[string]float64{
		"test_precision": (1 + 4./6) / 4, "test_recall": 1.75 / 4, "test_balanced_accuracy": 1.75 / 3,
	} {
		if got := maps.Collect(c.Metrics())[name]; math.Abs(got-want) > 1e-12 {
			t.Errorf("%s is %v, want %v", name, got, want)
		}
	}
}

func TestFirstClassAsPositiveEqualsSwappedLabels(t *testing.T) {
	labels, scores := sample(1, 500, -1, 1)
	first := count(labels, scores)
	first.IsFirstPositive = true
	for i := range labels {
		labels[i], scores[i] = 1-labels[i], -scores[i]
	}
	if got, want := maps.Collect(first.Metrics()), maps.Collect(count(labels, scores).Metrics()); !maps.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestMergedBinsKeepASitesOwnAreas(t *testing.T) {
	exact := count(sample(2, 80, 0, 1))
	merged := exact.Disclose(50)
	if got, want := maps.Collect(merged.Metrics()), maps.Collect(exact.Metrics()); len(merged.Scores[0]) != 1 || !maps.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	if tied := Pool([]*Counts{merged, merged}).Report(1).TiedAUC; tied != 0.5 {
		t.Errorf("one bin leaves the pooled AUC open by %v", tied)
	}
	if tied := Pool([]*Counts{exact, exact}).Report(1).TiedAUC; tied != 0 {
		t.Errorf("bins that nobody merged leave it open by %v", tied)
	}
}
