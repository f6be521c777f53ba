package main

import (
	"context"
	"errors"
	"math"

	"weir/ledger"
	"weir/record"
	"weir/simulate"
)

const accuracyCurvePoints = 50

// accuracyRecorder samples the test accuracy at equal intervals of virtual time, and counts
// refusals.
type accuracyRecorder struct {
	durationSeconds float64
	accuracy        [accuracyCurvePoints + 1]float64
	filledPoints    int
	tooLarge        int
	best, maxDrop   float64
}

func (c *accuracyRecorder) fillAccuracyCurve(until int, value float64) {
	for ; c.filledPoints < min(until, len(c.accuracy)); c.filledPoints++ {
		c.accuracy[c.filledPoints] = value
	}
}

func (c *accuracyRecorder) Rewind(int, int) error { return nil }

func (c *accuracyRecorder) Update(u record.UpdateRow) error {
	if u.Reason == ledger.TooLarge.String() {
		c.tooLarge++
	}
	return nil
}

func (c *accuracyRecorder) Version(v record.VersionRow) error {
	if value, measured := v.Metrics.Get("test_accuracy"); measured {
		c.best = max(c.best, value)
		c.maxDrop = max(c.maxDrop, c.best-value)
		// k is the first sample at or after this version.
		k := min(accuracyCurvePoints, int(math.Ceil(v.Time/c.durationSeconds*accuracyCurvePoints-1e-9)))
		if c.filledPoints > 0 {
			c.fillAccuracyCurve(k, c.accuracy[c.filledPoints-1])
		}
		c.fillAccuracyCurve(k+1, value)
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
	MaxDrop  float64 // largest drop of an evaluation below the best accuracy so far
	Diverged bool
	TooLarge int // updates that the norm bound refused
	Versions uint64
	Curve    []float64
}

// driftStartFraction is the fraction of a run after which drifting data changes.
const driftStartFraction = 0.4

// run simulates one trial of a policy, which is given as config overrides.
func (t *learningTask) run(name string, policy []string, draw int) Line {
	e := t.env
	cfg := e.newConfig(policy, draw, t.description.Samples)
	cfg.Problem.Config, t.drifted = t, false
	c := &accuracyRecorder{durationSeconds: float64(cfg.Stop.Time) / 1e9}
	r, err := simulate.Run(context.Background(), cfg, simulate.Options{Rows: c, Progress: func(p simulate.Progress) {
		if e.Drift && !t.drifted && p.Row.Time >= driftStartFraction*c.durationSeconds {
			t.drifted, t.driftVersion = true, p.Row.Version
		}
	}})
	l := Line{Env: e, Policy: name, Draw: draw, Versions: r.Summary.Versions, TooLarge: c.tooLarge, MaxDrop: c.maxDrop}
	if d := (*simulate.DivergedError)(nil); errors.As(err, &d) {
		l.Diverged = true
		c.fillAccuracyCurve(len(c.accuracy), 1./numClasses)
	} else if err != nil {
		panic(err)
	}
	c.fillAccuracyCurve(len(c.accuracy), c.accuracy[max(0, c.filledPoints-1)])
	for i, a := range c.accuracy {
		if i > accuracyCurvePoints/2 {
			l.Mean += a / (accuracyCurvePoints / 2)
		}
		l.Curve = append(l.Curve, math.Round(a*1000)/1000)
	}
	return l
}
