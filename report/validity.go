package report

import (
	"math"
	"slices"

	"weir/record"
)

// This file declares when a figure holds. The terminal, the pages and the comparisons all ask here, and
// show nothing otherwise. Tail.average and ComparedRun.reliableTimeToTarget do so for their own figures.

// usesOwnWeights reports whether the user's function aggregated. It may have ignored weir's weights.
func usesOwnWeights(l *record.Loaded) bool { return l.Setting("aggregate.combine") == "program" }

// FindBias returns a run's aggregation bias, or NaN if its weights or its clients' sizes are unknown.
func FindBias(l *record.Loaded) float64 {
	if usesOwnWeights(l) {
		return math.NaN()
	}
	return l.Summary.Bias.TotalVariation
}

// findShownFigure returns a statistic of a pool for people. Programs also get the bias of offered weights.
func (c *Comparison) findShownFigure(p Pool, key string) Estimate {
	if key == "bias" && slices.ContainsFunc(p.Runs, func(i int) bool { return c.Runs[i].IsOfOfferedWeights }) {
		return NewEstimate(nil)
	}
	return p.Figures[key]
}

// FindShownBias returns the bias of a prediction for people, which is NaN if a function may have ignored the weights.
func (p *Prediction) FindShownBias() Range {
	if p.IsOfOfferedWeights {
		return Range{math.NaN(), math.NaN(), math.NaN()}
	}
	return p.Bias
}

// HasBias reports whether the bias and the clients' shares of the model say something about a run.
// Clients that own blocks of the model are not averaged.
func HasBias(l *record.Loaded) bool {
	return !math.IsNaN(FindBias(l)) && l.Summary.Updates.Committed > 0 && !l.Summary.Privacy.HidesUpdates() &&
		l.Setting("aggregate.weights") != "block" && !(loadedRun{l}).isWaterFillingGame()
}

// IsPrepared reports whether the run's script has called weir.prepare.
func IsPrepared(l *record.Loaded) bool { return l.Setting("problem.prepared") == "true" }

// HasDiscounts reports whether the recorded staleness discounts have reached the model.
func HasDiscounts(l *record.Loaded) bool {
	return l.Summary.Staleness.Discount != nil && !usesOwnWeights(l)
}

// dropEmptyColumns removes the columns in which no row has a value.
func (g *htmlTable) dropEmptyColumns() {
	for i := len(g.Head) - 1; i > 0 && len(g.Rows) > 0; i-- {
		if slices.ContainsFunc(g.Rows, func(row []cell) bool {
			return i >= len(row) || row[i].Links != nil || row[i].Text != "" && row[i].Text != missingValueText
		}) {
			continue
		}
		g.Head = slices.Concat(g.Head[:i], g.Head[i+1:])
		for r, row := range g.Rows {
			g.Rows[r] = slices.Delete(row, i, i+1)
		}
		if g.Pager != nil {
			g.Pager = new(*g.Pager)
			g.Pager.Sorts = slices.Concat(g.Pager.Sorts[:i], g.Pager.Sorts[i+1:])
		}
	}
}

// toText returns the header and the rows.
func (g *htmlTable) toText() [][]string {
	rows := [][]string{g.Head}
	for _, r := range g.Rows {
		var texts []string
		for _, cell := range r {
			texts = append(texts, cell.Text)
		}
		rows = append(rows, texts)
	}
	return rows
}

// omitEmptyColumns is dropEmptyColumns for a header and its rows.
func omitEmptyColumns(rows [][]string) [][]string {
	g := newTextTable(rows)
	g.dropEmptyColumns()
	return g.toText()
}
