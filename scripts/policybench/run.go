package main

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"weir/config"
	"weir/record"
	"weir/simulate"
)

const curvePoints = 50

// accuracyCurve samples the test accuracy at equal intervals of virtual time.
type accuracyCurve struct {
	horizon  float64
	accuracy [curvePoints + 1]float64
	filled   int
}

func (c *accuracyCurve) fill(until int, value float64) {
	for ; c.filled < min(until, len(c.accuracy)); c.filled++ {
		c.accuracy[c.filled] = value
	}
}

func (c *accuracyCurve) Update(record.UpdateRow) error { return nil }
func (c *accuracyCurve) Rewind(int, int) error         { return nil }

func (c *accuracyCurve) Version(v record.VersionRow) error {
	for _, m := range v.Metrics {
		if m.Name == "test_accuracy" {
			k := int(math.Ceil(v.Time/c.horizon*curvePoints - 1e-9)) // the first sample at or after this version
			if c.filled > 0 {
				c.fill(k, c.accuracy[c.filled-1])
			}
			if c.filled <= k {
				c.fill(k+1, m.Value)
			} else {
				c.accuracy[k] = m.Value
			}
		}
	}
	return nil
}

// Line is the result of a run.
type Line struct {
	Env
	Policy     string
	Draw       int     // trial index: different random seeds, same data
	Mean, Last float64 // mean accuracy over the second half, and over the last tenth, of the run
	Drop       float64 // worst drop from the best so far
	Diverged   bool
	Versions   uint64
	Wall       float64
	Curve      []float64
}

func (e Env) run(sets []string, policy, name string, draw int) Line {
	if policy != "" {
		sets = append(slices.Clone(sets), policy)
	}
	cfg := must(config.New(sets...))
	c := &accuracyCurve{horizon: e.Horizon}
	began := time.Now()
	r, err := simulate.Run(context.Background(), cfg, simulate.Options{Rows: c, Draw: uint64(draw)})
	l := Line{Env: e, Policy: name, Draw: draw, Versions: r.Summary.Versions, Wall: time.Since(began).Seconds()}
	if d := (*simulate.DivergedError)(nil); errors.As(err, &d) {
		l.Diverged = true
		c.fill(len(c.accuracy), 1./numClasses)
	} else if err != nil {
		panic(err)
	}
	c.fill(len(c.accuracy), c.accuracy[max(0, c.filled-1)])
	best := 0.
	for i, a := range c.accuracy {
		best = max(best, a)
		l.Drop = max(l.Drop, best-a)
		if i > curvePoints/2 {
			l.Mean += a / (curvePoints / 2)
		}
		if i > curvePoints*9/10 {
			l.Last += a / (curvePoints / 10)
		}
		l.Curve = append(l.Curve, math.Round(a*1000)/1000)
	}
	return l
}
