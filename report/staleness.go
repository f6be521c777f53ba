package report

import (
	"fmt"

	"weir/report/causes"
	"weir/report/chart"
)

// stalenessSection shows the staleness of updates.
func stalenessSection(l loadedRun, little *causes.LittlesLaw) section {
	s := l.Summary.Staleness
	histogram := chart.Histogram{
		Label: "histogram of staleness", X: "staleness, in versions", Counts: s.Histogram,
		Open: len(s.Histogram) > 0 && s.Max > len(s.Histogram)-1,
	}
	panels := []panel{{
		Title: "Staleness of admitted updates", Chart: histogram.SVG(),
		Note: fmt.Sprintf("Mean %s, median %d, 95th percentile %d, maximum %d.", chart.Number(s.Mean), s.P50, s.P95, s.Max),
	}}
	x := timeAxis(l.NameClock())
	if mean, oldest := l.stalenessCurves(x); s.Max > 0 && len(mean.X) > 1 { // a line needs two points
		panels = append(panels, panel{
			Title: "Staleness over time", Legend: []legendEntry{{"mean", "line", 0}, {"maximum", "faint", 7}},
			Chart: chart.LineChart{
				Label: "staleness against " + x.name, X: x.axis, Y: chart.Axis{Zero: true},
				Series: []chart.Series{oldest, mean},
			}.SVG(),
		})
	}
	panels = append(panels, discountPanel(l), littlesLawPanel(little))
	return section{
		ID: "asynchrony", Title: "Staleness",
		Note:   "The staleness of an update is the number of versions committed between the version it was trained from and its arrival.",
		Panels: panels,
	}
}
