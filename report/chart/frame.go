package chart

import (
	"fmt"
	"html"
	"html/template"
	"strconv"
	"strings"
)

// canvas accumulates the SVG markup of one chart.
type canvas struct{ strings.Builder }

func (c *canvas) printf(format string, args ...any) { fmt.Fprintf(c, format, args...) }

// drawText draws a label at x, y, given as percentages or pixels. attrs are further SVG attributes.
func (c *canvas) drawText(x, y, attrs, s string) {
	c.printf(`<text x="%s" y="%s" %s>%s</text>`, x, y, attrs, html.EscapeString(s))
}

// svgPercent formats a position in [0, 1] as an SVG percentage. SVG measures y from the top, so for
// a position v from the bottom the caller passes 1-v.
func svgPercent(v float64) string { return trimTrailingZeros(fmt.Sprintf("%.3f", 100*v)) + "%" }

// svgPixels formats a position in pixels.
func svgPixels(n int) string { return strconv.Itoa(n) }

// wrapInFrame wraps a chart's markup in its svg, with left padding for tick labels of labelChars
// runes.
func wrapInFrame(label string, height, labelChars int, hasXAxis bool, marks string) template.HTML {
	below := 10
	if hasXAxis {
		below = 44
	}
	return template.HTML(fmt.Sprintf(
		`<div class="frame" style="padding:18px 20px %dpx %dpx"><svg class="chart" role="img" aria-label="%s" width="100%%" height="%d">%s</svg></div>`,
		below, 12+labelChars*7, html.EscapeString(label), height, marks))
}

// drawYGrid draws the horizontal grid lines with labels, and returns the longest label's length.
func (c *canvas) drawYGrid(s scale) (longest int) {
	for _, v := range s.ticks {
		y := svgPercent(1 - s.position(v))
		c.printf(`<line class="grid" x1="0" x2="100%%" y1="%s" y2="%s"/>`, y, y)
		c.drawText("-8", y, `dy=".32em" class="tick end"`, s.formatTick(v))
		longest = max(longest, len([]rune(s.formatTick(v))))
	}
	return longest
}

// drawXAxis draws the x axis with its tick labels and title.
func (c *canvas) drawXAxis(a Axis, s scale) {
	c.printf(`<line class="axis" x1="0" x2="100%%" y1="100%%" y2="100%%"/>`)
	for _, v := range s.ticks {
		place := `dy="18" class="tick mid"`
		if s.position(v) > .98 && len([]rune(s.formatTick(v))) > 5 { // a centred label would overflow the 20 pixels of right padding
			place = `dx="20" dy="18" class="tick end"`
		}
		c.drawText(svgPercent(s.position(v)), "100%", place, s.formatTick(v))
	}
	if title := a.titleWithUnit(s); title != "" {
		c.drawText("50%", "100%", `dy="37" class="title mid"`, title)
	}
}
