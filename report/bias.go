package report

import (
	"fmt"
	"math"
	"strconv"

	"weir/record"
	"weir/report/chart"
)

// biasSection compares each speed class's share of the aggregation weight with its share of the
// data.
func biasSection(l loadedRun) section {
	b := l.Summary.Bias
	if len(b.Classes) == 0 || !HasBias(l.Loaded) {
		return section{}
	}
	bars := chart.BarChart{
		Label: "participation and shares of each class of clients", Unit: chart.Share,
		Names: []string{"participation", "share of the model", "share of the data"}, Colors: []int{1, 0, 7},
	}
	for _, c := range b.Classes {
		bars.Groups = append(bars.Groups, c.Name)
		bars.Values = append(bars.Values, []float64{c.Participation, c.Share, c.Target})
	}
	s := section{
		ID: "fairness", Title: "Aggregation bias",
		Note: "In asynchronous training, fast clients contribute more often. The model is unbiased if each client's share of the model (its total aggregation weight) equals its share of the data.",
		Panels: []panel{{
			Title: "Clients grouped by speed",
			Legend: []legendEntry{
				{"participation: share of all committed updates", "", 1},
				{"share of the model", "", 0},
				{"share of the data: the target", "", 7},
			},
			Chart: bars.SVG(), Grid: speedClassTable(b.Classes),
		}},
	}
	if len(b.Share) > 1 && len(b.Share) == len(b.Target) {
		scatter := chart.Scatter{
			Label: "each client's share of the model against its share of the data",
			X:     chart.Axis{Label: "share of the data", Unit: chart.Share},
			Y:     chart.Axis{Unit: chart.Share}, Diagonal: "unbiased", Xs: b.Target, Ys: b.Share,
		}
		s.Panels = append(s.Panels, panel{
			Title: "Each client's share of the model", Chart: scatter.SVG(),
			Note: "Clients above the diagonal are overweighted relative to their data; clients below it are underweighted.",
		})
	}
	return s
}

func speedClassTable(classes []record.Class) *htmlTable {
	g := &htmlTable{Head: []string{"", "clients", "cycle time", "data share", "model share", "ratio"}}
	for _, c := range classes {
		factor := "–"
		if c.Target > 0 {
			factor = chart.Number(c.Share/c.Target) + "×"
		}
		g.Rows = append(g.Rows, []cell{
			{Text: c.Name},
			{Text: chart.Count(uint64(c.Clients))},
			{Text: chart.Time(c.Cycle)},
			{Text: chart.Percent(c.Target)},
			{Text: chart.Percent(c.Share)},
			{Text: factor},
		})
	}
	return g
}

// formatBias formats an aggregation bias, which is NaN for a killed run.
func formatBias(bias float64) string {
	if math.IsNaN(bias) {
		return missingValueText
	}
	return strconv.FormatFloat(bias, 'f', 3, 64)
}

// expectedSamplingBias returns the bias expected from sampling noise alone, if n updates come from
// clients drawn in proportion to their data. It is half the sum of the mean absolute deviations of
// the clients' shares, in a normal approximation.
func expectedSamplingBias(shares []float64, n uint64) (bias float64) {
	for _, p := range shares {
		bias += math.Sqrt(2*p*(1-p)/(math.Pi*float64(n))) / 2
	}
	return bias
}

// describeBias explains the aggregation bias. chance is the bias expected from sampling noise.
func describeBias(bias, chance float64) string {
	if bias < 0.05 {
		return fmt.Sprintf("Clients were weighted in proportion to their data: aggregation bias %s (total variation distance; 0 is unbiased, 1 the worst).", formatBias(bias))
	}
	if bias <= chance {
		return fmt.Sprintf("The aggregation bias is %s. In a run this short, chance alone causes a bias of about %s.",
			formatBias(bias), formatBias(chance))
	}
	text := fmt.Sprintf("Clients were not weighted in proportion to their data: aggregation bias %s, so %s of the weight went to different clients than in a data-weighted average.",
		formatBias(bias), chart.Percent(bias))
	if chance > bias/2 {
		text += fmt.Sprintf(" In a run this short, chance alone causes a bias of about %s.", formatBias(chance))
	}
	return text
}
