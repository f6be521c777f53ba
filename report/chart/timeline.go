package chart

import (
	"fmt"
	"html"
	"html/template"
	"maps"
	"slices"
	"strings"
)

// Timeline is a Gantt chart of client activity, with a lane for each client.
type Timeline struct {
	Label string
	X     Axis
	End   float64 // end of the time axis, which begins at 0
	Lanes []Lane
	Ticks []float64     // times marked by a vertical line across all lanes
	Path  []PathSegment // the critical path: a line across lanes, starting at time 0
}

// PathSegment is a segment of the critical path, which stays in Lane until the time Until.
type PathSegment struct {
	Lane  int
	Until float64
}

// Lane is one client's row of a Timeline.
type Lane struct {
	Name  string
	Note  string
	Work  []Span    // computation, drawn as thick bars
	Wait  []Span    // transfers, drawn as thin bars
	Cross []float64 // times of updates that were not admitted, drawn as crosses
	// Colored has further thick bars, by colour.
	Colored map[int][]Span
}

// Span is a time interval.
type Span struct{ From, To float64 }

const (
	laneHeightPixels  = 14 // pixels
	computeBarHeight  = 9
	transferBarHeight = 3
)

// SVG draws the chart.
func (t Timeline) SVG() template.HTML {
	if len(t.Lanes) == 0 || !(t.End > 0) {
		return ""
	}
	a := t.X
	a.Zero = true
	x := newScale(a, 0, t.End, 6, false)
	height := laneHeightPixels * len(t.Lanes)
	longest := 0
	var c canvas
	for _, v := range t.Ticks {
		at := svgPercent(x.position(v))
		c.printf(`<line class="commit" x1="%s" x2="%s" y1="0" y2="100%%"/>`, at, at)
	}
	for i, lane := range t.Lanes {
		middle := laneHeightPixels*i + laneHeightPixels/2
		c.printf(`<line class="lane" x1="0" x2="100%%" y1="%d" y2="%d"/>`, middle, middle)
		c.drawText("-8", fmt.Sprint(middle), `dy=".32em" class="tick end"`, lane.Name)
		longest = max(longest, len([]rune(lane.Name)))
	}
	c.drawXAxis(a, x)
	c.printf(`<svg viewBox="0 0 1000 %d" preserveAspectRatio="none" width="100%%" height="100%%">`, height)
	for i, lane := range t.Lanes {
		middle := laneHeightPixels*i + laneHeightPixels/2
		c.printf(`<g><title>%s</title>`, html.EscapeString(lane.Note))
		c.drawSpans("wait c1", lane.Wait, x, middle, transferBarHeight)
		c.drawSpans("work c0", lane.Work, x, middle, computeBarHeight)
		for _, color := range slices.Sorted(maps.Keys(lane.Colored)) {
			c.drawSpans("work "+CSSClass(color), lane.Colored[color], x, middle, computeBarHeight)
		}
		c.printf(`</g>`)
	}
	c.drawCriticalPath(t.Path, x)
	c.printf(`</svg>`)
	for i, lane := range t.Lanes {
		for _, v := range lane.Cross {
			if v <= t.End {
				c.drawText(svgPercent(x.position(v)), fmt.Sprint(laneHeightPixels*i+laneHeightPixels/2),
					`dy=".34em" class="cross mid"`, "×")
			}
		}
	}
	return wrapInFrame(t.Label, height, longest, true, c.String())
}

// drawSpans draws all spans of a lane as boxes in a single SVG path.
func (c *canvas) drawSpans(class string, spans []Span, x scale, middle, height int) {
	var d strings.Builder
	for _, s := range spans {
		if !x.canPlot(s.From) || !x.canPlot(s.To) {
			continue
		}
		from, to := max(0, x.position(s.From)), min(1, x.position(s.To))
		if to <= from {
			continue
		}
		width := max(to-from, 0.0006) // a minimum width keeps short spans visible
		fmt.Fprintf(&d, "M%s %gh%sv%dh-%sz", svgCoordinate(from), float64(middle)-float64(height)/2, svgCoordinate(width),
			height, svgCoordinate(width))
	}
	if d.Len() > 0 {
		c.printf(`<path class="%s" d="%s"/>`, class, d.String())
	}
}

// drawCriticalPath draws the critical path across the lanes.
func (c *canvas) drawCriticalPath(stops []PathSegment, x scale) {
	if len(stops) == 0 {
		return
	}
	d := "M0"
	for i, s := range stops {
		middle := fmt.Sprint(laneHeightPixels*s.Lane + laneHeightPixels/2)
		if i == 0 {
			d += " " + middle
		} else {
			d += "V" + middle
		}
		d += "H" + svgCoordinate(min(1, x.position(s.Until)))
	}
	c.printf(`<path class="path" d="%s"/>`, d)
}
