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

const points = 50

// curve is the accuracy at equal distances of time.
type curve struct {
	horizon float64
	at      [points + 1]float64
	filled  int
}

func (c *curve) fill(until int, value float64) {
	for ; c.filled < min(until, len(c.at)); c.filled++ {
		c.at[c.filled] = value
	}
}

func (c *curve) Update(record.UpdateRow) error { return nil }
func (c *curve) Rewind(int, int) error         { return nil }

func (c *curve) Version(v record.VersionRow) error {
	for _, m := range v.Metrics {
		if m.Name == "test_accuracy" {
			k := int(math.Ceil(v.Time/c.horizon*points - 1e-9)) // the first point that sees it
			if c.filled > 0 {
				c.fill(k, c.at[c.filled-1])
			}
			if c.filled <= k {
				c.fill(k+1, m.Value)
			} else {
				c.at[k] = m.Value
			}
		}
	}
	return nil
}

// Line is the result of a run.
type Line struct {
	Env
	Policy     string
	Draw       int     // repetition, with other random numbers but the same data
	Mean, Last float64 // accuracy in the second half, and in the last tenth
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
	c := &curve{horizon: e.Horizon}
	began := time.Now()
	r, err := simulate.Run(context.Background(), cfg, simulate.Options{Rows: c, Draw: uint64(draw)})
	l := Line{Env: e, Policy: name, Draw: draw, Versions: r.Summary.Versions, Wall: time.Since(began).Seconds()}
	if d := (*simulate.DivergedError)(nil); errors.As(err, &d) {
		l.Diverged = true
		c.fill(len(c.at), 1./classes)
	} else if err != nil {
		panic(err)
	}
	c.fill(len(c.at), c.at[max(0, c.filled-1)])
	best := 0.
	for i, a := range c.at {
		best = max(best, a)
		l.Drop = max(l.Drop, best-a)
		if i > points/2 {
			l.Mean += a / (points / 2)
		}
		if i > points*9/10 {
			l.Last += a / (points / 10)
		}
		l.Curve = append(l.Curve, math.Round(a*1000)/1000)
	}
	return l
}
