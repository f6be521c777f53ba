package chart

import (
	"html"
	"html/template"
	"math"
	"strings"
)

// BarChart is a grouped bar chart, such as a group for each class of clients with a bar for each of
// its shares.
type BarChart struct {
	Label  string
	Unit   Unit
	Names  []string    // name of each bar within a group
	Colors []int       // colour of each bar within a group
	Groups []string    // label below each group
	Values [][]float64 // indexed by [group][bar]; non-negative
}

const barChartHeight = 180

// SVG draws the chart.
func (b BarChart) SVG() template.HTML {
	hi := 0.0
	for _, group := range b.Values {
		for _, v := range group {
			if !math.IsInf(v, 0) {
				hi = math.Max(hi, v)
			}
		}
	}
	if len(b.Groups) == 0 || hi == 0 {
		return ""
	}
	y := newScale(Axis{Unit: b.Unit, Zero: true}, 0, hi, 4, true)
	var c canvas
	left := c.drawYGrid(y)
	c.printf(`<line class="axis" x1="0" x2="100%%" y1="100%%" y2="100%%"/>`)
	group := 1 / float64(len(b.Groups))
	bar := group * 0.78 / float64(len(b.Names))
	value := "value mid"
	if len(b.Groups)*len(b.Names) > 8 {
		value = "value mid dense" // the style sheet hides dense labels on narrow screens
	}
	for g, name := range b.Groups {
		start := (float64(g) + 0.11) * group
		for i, v := range b.Values[g] {
			if !y.canPlot(v) {
				continue
			}
			text := b.formatValue(v)
			x := start + float64(i)*bar
			c.printf(`<rect class="bar c%d" x="%s" y="%s" width="%s" height="%s"><title>%s, %s: %s</title></rect>`,
				b.Colors[i]%8, svgPercent(x+bar*0.05), svgPercent(1-y.position(v)), svgPercent(bar*0.9), svgPercent(y.position(v)),
				html.EscapeString(name), html.EscapeString(b.Names[i]), text)
			c.drawText(svgPercent(x+bar/2), svgPercent(1-y.position(v)), `dy="-4" class="`+value+`"`, text)
		}
		first, rest, _ := strings.Cut(name, " ") // use two lines, because groups are narrow on a phone
		c.drawText(svgPercent((float64(g)+0.5)*group), "100%", `dy="18" class="tick mid"`, first)
		c.drawText(svgPercent((float64(g)+0.5)*group), "100%", `dy="33" class="tick mid"`, rest)
	}
	return wrapInFrame(b.Label, barChartHeight, left, true, c.String())
}

func (b BarChart) formatValue(v float64) string {
	if b.Unit == Share {
		return Percent(v)
	}
	return Number(v)
}

// Histogram is a histogram of non-negative integers; Counts[v] is the frequency of v.
type Histogram struct {
	Label  string
	X      string // label of the x axis
	Counts []uint64
	Open   bool // the last bin also counts all larger values
}

// maxHistogramBins is the maximum number of bars. With more values, each bar covers several.
const maxHistogramBins = 40

// SVG draws the chart.
func (h Histogram) SVG() template.HTML {
	width := (len(h.Counts) + maxHistogramBins - 1) / maxHistogramBins // values per bar
	var total, top uint64
	var bins []uint64
	for v, n := range h.Counts {
		if v%width == 0 {
			bins = append(bins, 0)
		}
		bins[len(bins)-1] += n
		total += n
		top = max(top, bins[len(bins)-1])
	}
	if total == 0 {
		return ""
	}
	y := newScale(Axis{Unit: Share, Zero: true}, 0, float64(top)/float64(total), 4, true)
	var c canvas
	left := c.drawYGrid(y)
	c.printf(`<line class="axis" x1="0" x2="100%%" y1="100%%" y2="100%%"/>`)
	bar := 1 / float64(max(len(bins), 6))
	labels := 50 / (len(Count(uint64(len(h.Counts)))) + 2) // number of labels that fit across a phone's screen
	every := max((len(bins)+labels-1)/labels, int(roundToNiceNumber(float64(len(bins)*width)/10)/float64(width)))
	for i, n := range bins {
		name := h.binLabel(i, width)
		share := float64(n) / float64(total)
		c.printf(`<rect class="bar c0" x="%s" y="%s" width="%s" height="%s"><title>%s %s: %s updates, %s</title></rect>`,
			svgPercent((float64(i)+0.06)*bar), svgPercent(1-y.position(share)), svgPercent(bar*0.88), svgPercent(y.position(share)),
			html.EscapeString(h.X), name, Count(n), Percent(share))
		if i%every == 0 {
			c.drawText(svgPercent((float64(i)+0.5)*bar), "100%", `dy="18" class="tick mid"`, Count(uint64(i*width)))
		}
	}
	c.drawText("50%", "100%", `dy="37" class="title mid"`, h.X)
	return wrapInFrame(h.Label, barChartHeight, left, true, c.String())
}

func (h Histogram) binLabel(i, width int) string {
	first, last := i*width, min((i+1)*width, len(h.Counts))-1
	switch {
	case h.Open && last == len(h.Counts)-1:
		return Count(uint64(first)) + " and more"
	case first == last:
		return Count(uint64(first))
	}
	return Count(uint64(first)) + " to " + Count(uint64(last))
}

// StackedBar is a single horizontal stacked bar.
type StackedBar struct {
	Label string
	Parts []Segment
}

// Segment is one segment of a StackedBar.
type Segment struct {
	Name  string
	Value float64
	Color int
	Text  string // the formatted value, for the tooltip
}

// SVG draws the bar. The page provides the legend.
func (s StackedBar) SVG() template.HTML {
	total := 0.0
	for _, p := range s.Parts {
		if !(p.Value >= 0) || math.IsInf(p.Value, 0) {
			return ""
		}
		total += p.Value
	}
	if total == 0 {
		return ""
	}
	var c canvas
	x := 0.0
	for _, p := range s.Parts {
		share := p.Value / total
		c.printf(`<rect class="bar c%d" x="%s" y="0" width="%s" height="100%%"><title>%s: %s</title></rect>`, p.Color%8, svgPercent(x),
			svgPercent(share), html.EscapeString(p.Name), html.EscapeString(p.Text))
		x += share
	}
	return template.HTML(`<svg class="chart stack" role="img" aria-label="` + html.EscapeString(s.Label) + `" width="100%" height="22">` +
		c.String() + `</svg>`)
}
