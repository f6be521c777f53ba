package chart

import (
	"html"
	"html/template"
	"math"
)

// Scatter is a scatter plot of two shares per client, with equal axes and a diagonal on which the
// shares agree.
type Scatter struct {
	Label    string
	X, Y     Axis
	Diagonal string // label of the diagonal
	Xs, Ys   []float64
}

// SVG draws the chart.
func (s Scatter) SVG() template.HTML {
	hi := 0.0
	for i := range s.Xs {
		hi = math.Max(hi, math.Max(s.Xs[i], s.Ys[i]))
	}
	if hi == 0 || math.IsNaN(hi) || math.IsInf(hi, 0) {
		return ""
	}
	s.X.Zero, s.Y.Zero = true, true
	both := newScale(s.X, 0, hi, 4, true)
	var c canvas
	left := c.drawYGrid(both)
	c.drawXAxis(s.X, both)
	c.printf(`<line class="rule" x1="0" y1="100%%" x2="100%%" y2="0"/>`)
	for i := range s.Xs {
		c.printf(`<circle class="point c0" cx="%s" cy="%s" r="3"/>`, svgPercent(both.position(s.Xs[i])), svgPercent(1-both.position(s.Ys[i])))
	}
	c.drawText("100%", "0", `dx="-8" dy="12" class="note end"`, s.Diagonal)
	return wrapInFrame(s.Label, lineChartHeight, left, true, c.String())
}

// RangeScatter is a scatter plot of a few named points, each with a range bar in both directions.
type RangeScatter struct {
	Label string
	X, Y  Axis
	Marks []Point
}

// Point is one point of a RangeScatter.
type Point struct {
	Name   string
	X, Y   Spread // only Median, Least and Most are used
	Color  int
	Hollow bool
}

// visiblePoints returns the points whose medians are both finite, and their largest x and y values.
func (p RangeScatter) visiblePoints() (all []Point, xhi, yhi float64) {
	for _, m := range p.Marks {
		if math.IsInf(m.X.Median, 0) || math.IsInf(m.Y.Median, 0) || math.IsNaN(m.X.Median+m.Y.Median) {
			continue
		}
		all = append(all, m)
		xhi, yhi = math.Max(xhi, m.X.finiteMax()), math.Max(yhi, m.Y.finiteMax())
	}
	return all, xhi, yhi
}

// Unit returns the unit of the y axis in parentheses, for the chart's title.
func (p RangeScatter) Unit() string {
	_, _, hi := p.visiblePoints()
	_, name := p.Y.Unit.Scale(hi)
	return " (" + name + ")"
}

// SVG draws the chart.
func (p RangeScatter) SVG() template.HTML {
	shown, xhi, yhi := p.visiblePoints()
	if shown == nil || xhi == 0 {
		return ""
	}
	p.X.Zero, p.Y.Zero = true, true
	x, y := newScale(p.X, 0, xhi, 5, true), newScale(p.Y, 0, yhi, 4, true)
	var c canvas
	left := c.drawYGrid(y)
	c.drawXAxis(p.X, x)
	for _, m := range shown {
		atX, atY := svgPercent(x.position(m.X.Median)), svgPercent(1-y.position(m.Y.Median))
		c.printf(`<g class="%s"><title>%s: %s, %s</title>`, CSSClass(m.Color), html.EscapeString(m.Name), html.EscapeString(m.X.formatRange(x)),
			html.EscapeString(m.Y.formatRange(y)))
		c.printf(`<line class="spread" x1="%s" x2="%s" y1="%s" y2="%s"/>`, svgPercent(x.position(m.X.Least)), svgPercent(x.position(m.X.finiteMax())), atY, atY)
		c.printf(`<line class="spread" x1="%s" x2="%s" y1="%s" y2="%s"/>`, atX, atX, svgPercent(1-y.position(m.Y.Least)), svgPercent(1-y.position(m.Y.finiteMax())))
		c.drawDot(atX, atY, m.Hollow)
		c.printf(`</g>`)
	}
	return wrapInFrame(p.Label, lineChartHeight, left, true, c.String())
}

// finiteMax returns the maximum, or the median if the maximum is infinite.
func (s Spread) finiteMax() float64 {
	if math.IsInf(s.Most, 1) {
		return s.Median
	}
	return s.Most
}
