package report

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"weir/report/chart"
)

// minorColumns are the statistics that only the page's full table and the JSON output have.
var minorColumns = []string{
	"late_mean", "last10_mean", "last50_mean", "best_minus_first", "median_client", "best_client", "client_deviation", "bytes_to_target",
	"bytes_saved", "versions", "updates_per_second", "gini",
}

// isMinor reports whether the main table leaves a statistic out.
func (c *Comparison) isMinor(key string) bool {
	return slices.Contains(minorColumns, key) || key == "final" && !c.allWaterFillingGames && c.listUnrankedPools() == nil ||
		key == "seconds" && slices.ContainsFunc(c.Pools, func(p Pool) bool { return p.Figures["seconds_to_target"].N > 0 })
}

// resultTable returns a table with a row for each pool. Its columns are the main result and the
// other statistics in which the pools differ; for a single pool, all measured statistics. The minor
// ones are included only if isFull is set.
func (c *Comparison) resultTable(isFull bool) *htmlTable {
	g := &htmlTable{Head: []string{"run"}}
	for i, p := range c.Pools {
		g.Rows = append(g.Rows, []cell{{Text: p.Label, Color: i, Swatch: true}})
	}
	always := 2 + len(c.privacyColumns()) // the best value and the tail mean, or a game's residual and sum rate
	columns, areChosen := c.columns(), !isFull && len(c.chosenColumns) > 0
	if areChosen {
		columns = c.selectChosenColumns()
	}
	for n, column := range columns {
		digits := 3
		if n < always || slices.Contains([]string{"final", "late_mean", "last10_mean", "last50_mean"}, column.key) {
			digits = 4
		}
		name, texts := c.formatFigures(column.key, column.unit, digits)
		isUniform := countDistinct(texts) == 1 && (texts[0] == missingValueText || len(texts) > 1 && n >= always)
		if column.key == "bytes_up" || column.key == "bytes_down" { // one alone would overstate what compression saves
			isUniform = isUniform && (texts[0] == missingValueText || !c.differsInBytes())
		}
		saves := func(p Pool) bool { return math.Abs(p.Figures[column.key].Mean-1) > 0.01 } // a ratio such as 0.99995 is noise
		isDull := isUniform || !isFull && c.isMinor(column.key) || column.key == "bytes_saved" && !slices.ContainsFunc(c.Pools, saves)
		if isDull && !areChosen {
			continue
		}
		if name != "" {
			name = " (" + name + ")"
		}
		g.Head = append(g.Head, column.heading+name)
		for i, p := range c.Pools {
			made := cell{Text: texts[i], Color: i, Strong: column.key == c.rankingKey()}
			if column.showBar {
				made.Bar = percentOf(c.findShownFigure(p, column.key).Mean, math.Max(1, c.findLargestFigure(column.key)))
			}
			g.Rows[i] = append(g.Rows[i], made)
		}
	}
	return g
}

// differsInBytes reports whether the table would show different uploads or downloads for the pools.
func (c *Comparison) differsInBytes() bool {
	return slices.ContainsFunc([]string{"bytes_up", "bytes_down"}, func(key string) bool {
		_, texts := c.formatFigures(key, chart.Bytes, 3)
		return countDistinct(texts) > 1
	})
}

// formatFigures formats a statistic of every pool in one unit, whose name it returns too.
func (c *Comparison) formatFigures(key string, unit chart.Unit, digits int) (unitName string, texts []string) {
	scale, unitName := unit.Scale(cmp.Or(c.findLargestFigure(key), 10)) // an empty column has the base unit
	estimates := make([]Estimate, len(c.Pools))
	for i, p := range c.Pools {
		estimates[i] = c.findShownFigure(p, key).dividedBy(scale)
	}
	return unitName, formatColumn(estimates, digits)
}

func (c *Comparison) findLargestFigure(key string) (largest float64) {
	for _, p := range c.Pools {
		if f := c.findShownFigure(p, key); f.N > 0 {
			largest = math.Max(largest, math.Abs(f.Mean))
		}
	}
	return largest
}

// formatColumn formats estimates with one number of decimals, which gives the largest of them that many
// significant digits, or the smallest error two if that is less. A value that would lose all but one of its digits,
// or is tiny, gets its own.
func formatColumn(all []Estimate, digits int) (texts []string) {
	largest, smallestError, areWhole := 0.0, math.Inf(1), true
	for _, e := range all {
		if e.N > 0 {
			largest, areWhole = math.Max(largest, math.Abs(e.Mean)), areWhole && e.Mean == math.Trunc(e.Mean) && !(e.Error > 0)
		}
		if e.Error > 1e-12*math.Abs(e.Mean) {
			smallestError = math.Min(smallestError, e.Error)
		}
	}
	countDecimals := func(size float64, digits int) int { return max(0, digits-1-int(math.Floor(math.Log10(size)))) }
	for _, e := range all {
		format, precision := byte('f'), 0
		switch size := math.Abs(e.Mean); {
		case e.N == 0:
			texts = append(texts, missingValueText)
			continue
		case areWhole || largest == 0:
		case size > 0 && size < 1e-4:
			format, precision = 'g', 2
		case size > 0 && size < largest/100:
			precision = max(countDecimals(size, 2), countDecimals(largest, digits))
		default:
			if precision = min(countDecimals(largest, digits), 6); !math.IsInf(smallestError, 1) {
				precision = min(precision, countDecimals(smallestError, 2))
			}
		}
		text, deviation := strconv.FormatFloat(e.Mean, format, precision, 64), strconv.FormatFloat(e.Error, format, precision, 64)
		shown, _ := strconv.ParseFloat(deviation, 64) //nolint:errcheck // it was just formatted
		if shown > 1e-3*math.Abs(e.Mean) || shown > 0 && format == 'f' {
			text += " ± " + deviation
		}
		texts = append(texts, text+e.describeMissingRuns())
	}
	return texts
}

// Table returns the main statistics in which the configs differ: a header row, then a row per config.
func (c *Comparison) Table() [][]string {
	return c.resultTable(false).toText()
}
