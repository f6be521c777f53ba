package report

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"weir/kind"
	"weir/record"
	"weir/report/chart"
)

// policyTitles spells the published policies as their papers do.
var policyTitles = strings.NewReplacer("fedavg", "FedAvg", "fedasync", "FedAsync", "fedbuff", "FedBuff", "fedfix", "FedFix", "co2", "CO2")

// methodsSection says what each active method did in the run, and what weir chose. Each method links to
// the one of the other sections that has more.
func methodsSection(l loadedRun, others []section) section {
	effects := map[string]struct {
		describe  func() string
		sectionID string
	}{
		"aggregate": {l.describeWindows, "fairness"}, "local": {l.describeLocalWork, "timeline"},
		"compress": {l.describeUploads, "compression"}, "compress.down": {l.describeDownloads, "costs"},
		"staleness": {l.describeDiscounts, "asynchrony"}, "outer": {l.describeOuterSteps, "steps"},
		"selection": {l.describeSelections, "selection"}, "privacy": {l.describeGuarantee, ""},
	}
	p := panel{Wide: true}
	for _, m := range l.Summary.Methods {
		item := listItem{Name: m.Text}
		if m.Section == "aggregate" {
			item.Name = policyTitles.Replace(m.Text)
		}
		if e, isKnown := effects[m.Section]; isKnown && l.Summary.Versions > 0 {
			item.Text = e.describe()
			if slices.ContainsFunc(others, func(s section) bool { return s.ID == e.sectionID }) {
				item.Link = e.sectionID
			}
		}
		p.Items = append(p.Items, item)
	}
	for _, line := range kind.ExplainSettings(l.Summary.Choices) {
		p.Notes = append(p.Notes, "weir chose "+line+".")
	}
	return section{ID: "methods", Title: "What each method did", Panels: []panel{p}}
}

func (l loadedRun) describeWindows() string {
	s := l.Summary
	versions := float64(s.Versions)
	text := fmt.Sprintf("Made a version every %s%s, from %s updates on average, with a mean staleness of %s.",
		chart.Time(s.VirtualSeconds/versions), qualifyTime(l.NameClock()),
		chart.Number(float64(s.Updates.Committed)/versions), chart.Number(s.Staleness.Mean))
	if s.Updates.Late > 0 {
		text += " " + plural(s.Updates.Late, "update") + " came too late."
	}
	return text
}

func (l loadedRun) describeLocalWork() string {
	var steps []int
	for _, u := range l.Updates {
		if u.Steps > 0 {
			steps = append(steps, u.Steps)
		}
	}
	text := "Clients finished " + plural(l.Summary.Updates.Sent, "round")
	if steps == nil {
		return text + "."
	}
	slices.Sort(steps)
	if steps[0] == steps[len(steps)-1] {
		return text + " of " + plural(uint64(steps[0]), "step") + "."
	}
	return fmt.Sprintf("%s of %d to %d steps; the median is %d.", text, steps[0], steps[len(steps)-1], steps[len(steps)/2])
}

// describeSavedBytes describes the bytes of one direction against those of uncompressed transfers.
func describeSavedBytes(verb string, sent, dense uint64) string {
	if sent == 0 || dense == 0 {
		return ""
	}
	if sent >= dense {
		return fmt.Sprintf("%s %s, which is as much as without compression.", verb, chart.Size(float64(sent)))
	}
	return fmt.Sprintf("%s %s in place of %s: %s times fewer bytes.",
		verb, chart.Size(float64(sent)), chart.Size(float64(dense)), chart.Number(float64(dense)/float64(sent)))
}

func (l loadedRun) describeUploads() string {
	b := l.Summary.Bytes
	return strings.TrimSpace(describeSavedBytes("Uploaded", b.Up, b.UpUncompressed) + " " + l.describeResidualTrend())
}

func (l loadedRun) describeDownloads() string {
	text := describeSavedBytes("Downloaded", l.Summary.Bytes.Down, l.Summary.Bytes.DownUncompressed)
	if lag := l.Summary.DownloadLag; lag != nil && lag.Distance > 0 {
		text += " The saved model lags behind the server's by " + chart.Percent(lag.Fraction) + " of the distance travelled."
	}
	return strings.TrimSpace(text)
}

// describeResidualTrend compares the clients' error-feedback residuals in the third and the last quarter
// of the run. They start at 0, so the first half always shows a rise.
func (l loadedRun) describeResidualTrend() string {
	var norms []float64
	for _, v := range l.Versions {
		if v.ErrorNorm > 0 {
			norms = append(norms, v.ErrorNorm)
		}
	}
	n := len(norms)
	if n < 8 {
		return ""
	}
	before, after := NewEstimate(norms[n/2:3*n/4]).Mean, NewEstimate(norms[3*n/4:]).Mean
	trend := "was steady"
	if after > 1.1*before {
		trend = "was still growing"
	} else if after < before/1.1 {
		trend = "was shrinking"
	}
	return fmt.Sprintf("The residual %s: its norm was %s in the third quarter of the run, and %s in the last.",
		trend, chart.Number(before), chart.Number(after))
}

func (l loadedRun) describeDiscounts() string {
	d := l.Summary.Staleness.Discount
	switch {
	case !HasDiscounts(l.Loaded):
		return ""
	case d.Min == 1:
		return "Discounted no update."
	}
	return fmt.Sprintf("Multiplied the updates' weights by a discount of %s on average, and %s at the strongest.",
		chart.Number(d.Mean), chart.Number(d.Min))
}

func (l loadedRun) describeOuterSteps() string {
	o := l.Summary.Outer
	if math.IsNaN(o.Rate) || math.IsNaN(o.StepCosine) {
		return ""
	}
	return fmt.Sprintf("Late in the run the effective outer rate was %s, and successive steps had a cosine of %s.",
		chart.Number(o.Rate), chart.Number(o.StepCosine))
}

func (l loadedRun) describeGuarantee() string {
	if l.Summary.Privacy == nil {
		return ""
	}
	return capitalise(l.Summary.Privacy.Guarantee()) + "."
}

// describeSelections says who was selected and, if the rule has a score, which part of it was largest.
func (l loadedRun) describeSelections() string {
	if len(l.Updates) == 0 || l.Summary.Clients == 0 {
		return ""
	}
	rounds := map[int]int{}
	for _, u := range l.Updates {
		rounds[u.Client]++
	}
	clients := slices.Sorted(maps.Keys(rounds))
	slices.SortStableFunc(clients, func(a, b int) int { return rounds[b] - rounds[a] })
	text := fmt.Sprintf("%d of %s delivered a round", len(clients), plural(uint64(l.Summary.Clients), "client"))
	if len(l.Updates) == record.KeptUpdates {
		text += " in the first " + plural(record.KeptUpdates, "update")
	}
	top := clients[0]
	text += fmt.Sprintf(". Client %d had the most, %d", top, rounds[top])
	if b := l.Summary.Bias; top < len(b.Target) && !math.IsNaN(b.TotalVariation) {
		text += fmt.Sprintf(": %s of the rounds, with %s of the data",
			chart.Percent(float64(rounds[top])/float64(len(l.Updates))), chart.Percent(b.Target[top]))
	}
	return strings.TrimSpace(text + ". " + l.describeScoreParts())
}

// describeScoreParts gives the mean of each weighted part of the selected clients' scores.
func (l loadedRun) describeScoreParts() string {
	var parts []string
	for _, i := range l.listWeightedScoreComponents() {
		var values []float64
		for _, u := range l.Updates {
			values = append(values, u.Components[i])
		}
		if e := NewEstimate(values); e.N > 0 {
			weight := l.Setting("selection.weights." + scoreComponentNames[i])
			parts = append(parts, fmt.Sprintf("%s %s (weight %s)", scoreComponentNames[i], chart.Number(e.Mean), weight))
		}
	}
	if parts == nil {
		return ""
	}
	return "The selected clients scored on average: " + strings.Join(parts, ", ") + "."
}

// discountPanel shows the staleness discount against the staleness, unless no update was discounted.
func discountPanel(l loadedRun) panel {
	byStaleness, isDiscounted := map[int][]float64{}, false
	for _, u := range l.Updates {
		if u.Discount > 0 && u.Version > 0 {
			byStaleness[u.Staleness], isDiscounted = append(byStaleness[u.Staleness], u.Discount), isDiscounted || u.Discount != 1
		}
	}
	if !isDiscounted || usesOwnWeights(l.Loaded) {
		return panel{}
	}
	line := chart.Series{Name: "discount"}
	for _, s := range slices.Sorted(maps.Keys(byStaleness)) {
		all := byStaleness[s]
		line.X, line.Y = append(line.X, float64(s)), append(line.Y, NewEstimate(all).Mean)
		line.Low, line.High = append(line.Low, slices.Min(all)), append(line.High, slices.Max(all))
	}
	return panel{
		Title: "Discount against staleness",
		Chart: chart.LineChart{
			Label: "discount against staleness", X: chart.Axis{Label: "staleness, in versions", Zero: true}, Y: chart.Axis{Zero: true},
			Series: []chart.Series{line},
		}.SVG(),
		Note: "The mean factor in an update's weight; 1 is no discount. The band is the range.",
	}
}
