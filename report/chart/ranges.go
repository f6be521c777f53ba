package chart

import (
	"html"
	"html/template"
	"math"
)

// RangePlot is a range plot, with a row for each quantity that was measured or predicted
// repeatedly. A dot marks the median, and a line spans the minimum to the maximum.
type RangePlot struct {
	Label string
	X     Axis
	Rows  []RangeRow
}

// RangeRow is a row of a RangePlot.
type RangeRow struct {
	Name  string
	Marks []Spread // drawn one below the other
}

// Spread is a median with its minimum and maximum. An infinite maximum extends to the right edge.
type Spread struct {
	Name                string // shown in the tooltip
	Median, Least, Most float64
	Color               int
	Hollow              bool
}

const (
	rangeMarkHeightPixels = 12 // pixels
	rowGapPixels          = 14
)

// SVG draws the chart. Row names are placed above their marks, so that they fit on a phone.
func (r RangePlot) SVG() template.HTML {
	maxValue, height := 0., 0
	for _, row := range r.Rows {
		height += rowGapPixels + 8 + rangeMarkHeightPixels*len(row.Marks)
		for _, m := range row.Marks {
			for _, v := range []float64{m.Median, m.Least, m.Most} {
				if !math.IsInf(v, 0) && !math.IsNaN(v) {
					maxValue = math.Max(maxValue, v)
				}
			}
		}
	}
	if maxValue == 0 {
		return ""
	}
	r.X.Zero = true
	x := newScale(r.X, 0, maxValue, 5, true)
	var c canvas
	for _, v := range x.ticks {
		c.printf(`<line class="grid" x1="%[1]s" x2="%[1]s" y1="0" y2="100%%"/>`, svgPercent(x.position(v)))
	}
	c.drawXAxis(r.X, x)
	y := 0
	for _, row := range r.Rows {
		y += rowGapPixels
		c.drawText("4", svgPixels(y), `class="note start"`, row.Name)
		y += 8
		for _, m := range row.Marks {
			c.drawMedianAndRange(m, x, y, len(row.Marks) == 1)
			y += rangeMarkHeightPixels
		}
	}
	return wrapInFrame(r.Label, height, 0, true, c.String())
}

// drawMedianAndRange draws a median and its range, y pixels below the top. If the mark is alone in
// its row, its name is omitted from the "never" and "unknown" labels.
func (c *canvas) drawMedianAndRange(m Spread, x scale, y int, alone bool) {
	at := func(v float64) string { return svgPercent(math.Min(1, x.position(v))) }
	name := html.EscapeString(m.Name)
	if math.IsInf(m.Least, 1) || math.IsNaN(m.Median) {
		text := "never"
		if math.IsNaN(m.Median) {
			text = "unknown"
		}
		if !alone {
			text = m.Name + ": " + text
		}
		c.drawText("100%", svgPixels(y), `dy=".32em" class="value end"`, text)
		return
	}
	c.printf(`<g class="%s"><title>%s: %s</title>`, CSSClass(m.Color), name, html.EscapeString(m.formatRange(x)))
	c.printf(`<line class="spread" x1="%s" x2="%s" y1="%d" y2="%d"/>`, at(m.Least), at(m.Most), y, y)
	if !math.IsInf(m.Median, 1) {
		c.drawDot(at(m.Median), svgPixels(y), m.Hollow)
	}
	c.printf(`</g>`)
}

// formatRange formats the median and its range in the unit of the axis.
func (m Spread) formatRange(x scale) string {
	write := func(v float64) string { return Number(v / x.unit.factor) }
	text := write(m.Median)
	if m.Least != m.Most {
		text += " (" + write(m.Least) + " to " + write(m.Most) + ")"
	}
	if x.unit.name != "" {
		text += noBreakSpace + x.unit.name
	}
	return text
}

// drawDot draws a point. A hollow point is less prominent.
func (c *canvas) drawDot(x, y string, hollow bool) {
	class := "dot"
	if hollow {
		class = "dot hollow"
	}
	c.printf(`<circle class="%s" cx="%s" cy="%s" r="5"/>`, class, x, y)
}
