package report

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"weir/internal/atomicfile"
	"weir/internal/json"
	"weir/problem/waterfill"
	"weir/record"
	"weir/report/chart"
)

// GameReport records the iterations of a water-filling game that is solved directly, without a run.
type GameReport struct {
	name              string
	game              *waterfill.Game
	options           waterfill.Options
	steps             record.Thinned[gameIteration]
	initialErrorBound float64   // error bound at iteration 0
	insr              []float64 // reused buffer: interference plus noise over own gain, per carrier
}

// gameIteration holds the state of one iteration.
type gameIteration struct {
	iteration, cycles    int
	residual, errorBound float64
	userDataRates        []float64
	sumRate              float64
}

// maxPlottedIterations is the maximum number of iterations that a page draws.
const maxPlottedIterations = 2000

// maxUserRateCurves is the number of users up to which a page shows each rate, and not only their
// sum.
const maxUserRateCurves = 8

// NewGameReport returns an empty record for a game that is about to be solved.
func NewGameReport(name string, g *waterfill.Game, opt waterfill.Options) *GameReport {
	return &GameReport{
		name: name, game: g, options: opt, steps: record.Thinned[gameIteration]{Max: maxPlottedIterations},
		insr: make([]float64, g.Carriers),
	}
}

// Add records an iteration.
func (p *GameReport) Add(s waterfill.Step) {
	step := gameIteration{iteration: s.Iteration, cycles: s.Cycles, residual: s.Residual, errorBound: s.ErrorBound(p.options.Certificate)}
	for q := range p.game.Users {
		p.game.INSR(q, s.Power, p.insr)
		rate := waterfill.Rate(p.game.Block(s.Power, q), p.insr)
		step.sumRate += rate
		if p.game.Users <= maxUserRateCurves {
			step.userDataRates = append(step.userDataRates, rate)
		}
	}
	if s.Iteration == 0 {
		p.initialErrorBound = step.errorBound
	}
	p.steps.Add(step)
}

// Write writes report.html, and result as result.json, into dir. It creates dir if needed.
func (p *GameReport) Write(dir string, played *waterfill.Result, result any) error {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	text, err := json.MarshalIndent(result)
	if err != nil {
		return err
	}
	return errors.Join(
		atomicfile.WriteBytes(filepath.Join(dir, "result.json"), text),
		atomicfile.Write(filepath.Join(dir, record.ReportFile), p.buildPage(played).write),
	)
}

func (p *GameReport) buildPage(played *waterfill.Result) page {
	g, a := p.game, p.convergenceCurves()
	a.notConverged = !played.Converged
	return page{
		Kicker: fmt.Sprintf("weir · water-filling · %s on %s · %s", plural(uint64(g.Users), "user"),
			plural(uint64(g.Carriers), "carrier"), p.options.Schedule),
		Title: p.name, Lede: []string{describeGameResult(played)},
		Sections: nonEmptySections(gameSections(a, g, played.Power)...),
		Source:   "weir waterfill",
	}
}

func describeGameResult(played *waterfill.Result) string {
	after := fmt.Sprintf("after %s, at a residual of %s.", plural(uint64(played.Iteration), "iteration"), chart.Number(played.Residual))
	switch {
	case played.Converged:
		return "The game converged " + after
	case played.CycleLength > 0:
		return fmt.Sprintf("The game entered a cycle of %s, detected %s", plural(uint64(played.CycleLength), "iteration"), after)
	}
	return "The game had not converged " + after
}

// convergenceCurves returns the convergence curves against the iteration number.
func (p *GameReport) convergenceCurves() convergenceSeries {
	a := convergenceSeries{axis: chart.Axis{Label: "iterations", Zero: true}}
	if p.game.Users <= maxUserRateCurves {
		a.userDataRates = make([][]float64, p.game.Users)
	}
	c := p.options.Certificate
	certified := c != nil && c.Certified
	a.aPrioriBound = chart.Series{Name: "certified", Color: 7}
	allowed, cycles := p.initialErrorBound, 0
	for _, s := range p.steps.Rows() {
		at := float64(s.iteration)
		a.xValues, a.residual, a.sumRate = append(a.xValues, at), append(a.residual, s.residual), append(a.sumRate, s.sumRate)
		for q, rate := range s.userDataRates {
			a.userDataRates[q] = append(a.userDataRates[q], rate)
		}
		if !certified {
			continue
		}
		a.errorBound = append(a.errorBound, s.errorBound)
		if p.options.Noise > 0 || p.options.Share != 0 && p.options.Share != 1 {
			continue
		}
		for ; cycles < s.cycles; cycles++ {
			allowed *= c.RelaxedRate(p.options.Relax)
		}
		a.aPrioriBound.X, a.aPrioriBound.Y = append(a.aPrioriBound.X, at), append(a.aPrioriBound.Y, allowed)
	}
	return a
}
