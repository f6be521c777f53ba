package main

import (
	"context"
	"errors"
	"math"

	"weir/ledger"
	"weir/record"
	"weir/simulate"
)

const curvePoints = 50

// recorder samples the test accuracy at equal intervals of virtual time, and counts refusals.
type recorder struct {
	seconds  float64
	accuracy [curvePoints + 1]float64
	filled   int
	tooLarge int
}

func (c *recorder) fill(until int, value float64) {
	for ; c.filled < min(until, len(c.accuracy)); c.filled++ {
		c.accuracy[c.filled] = value
	}
}

func (c *recorder) Rewind(int, int) error { return nil }

func (c *recorder) Update(u record.UpdateRow) error {
	if u.Reason == ledger.TooLarge.String() {
		c.tooLarge++
	}
	return nil
}

func (c *recorder) Version(v record.VersionRow) error {
	if value, measured := v.Metrics.Get("test_accuracy"); measured {
		k := min(curvePoints, int(math.Ceil(v.Time/c.seconds*curvePoints-1e-9))) // the first sample at or after this version
		if c.filled > 0 {
			c.fill(k, c.accuracy[c.filled-1])
		}
		c.fill(k+1, value)
		c.accuracy[k] = value
	}
	return nil
}

// Line is the result of a run.
type Line struct {
	Env
	Policy   string
	Draw     int     // trial index: different random seeds, same data
	Mean     float64 // mean accuracy over the second half of the run
	Diverged bool
	TooLarge int // updates that the norm bound refused
	Versions uint64
	Curve    []float64
}

// driftAt is the fraction of a run after which drifting data changes.
const driftAt = 0.4

// run simulates one trial of a policy, which is given as config overrides.
func (t *task) run(name string, policy []string, draw int) Line {
	e := t.env
	cfg := e.newConfig(policy, draw, t.description.Samples)
	cfg.Problem.Config, t.drifted = t, false
	c := &recorder{seconds: e.seconds()}
	r, err := simulate.Run(context.Background(), cfg, simulate.Options{Rows: c, Progress: func(p simulate.Progress) {
		if e.Drift && !t.drifted && p.Row.Time >= driftAt*c.seconds {
			t.drifted, t.driftVersion = true, p.Row.Version
		}
	}})
	l := Line{Env: e, Policy: name, Draw: draw, Versions: r.Summary.Versions, TooLarge: c.tooLarge}
	if d := (*simulate.DivergedError)(nil); errors.As(err, &d) {
		l.Diverged = true
		c.fill(len(c.accuracy), 1./numClasses)
	} else if err != nil {
		panic(err)
	}
	c.fill(len(c.accuracy), c.accuracy[max(0, c.filled-1)])
	for i, a := range c.accuracy {
		if i > curvePoints/2 {
			l.Mean += a / (curvePoints / 2)
		}
		l.Curve = append(l.Curve, math.Round(a*1000)/1000)
	}
	return l
}
