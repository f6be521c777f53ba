package chart

import (
	"html"
	"html/template"
)

// HeatMap is a heat map of a square matrix, such as the interference between users.
type HeatMap struct {
	Label     string
	Row, Cell string      // tooltip words before the row and column numbers: "user", "hears user"
	Values    [][]float64 // indexed by [row][column]; non-negative
}

// SVG draws the heat map. Larger values are darker.
func (h HeatMap) SVG() template.HTML {
	largest := 0.0
	for _, row := range h.Values {
		for _, v := range row {
			largest = max(largest, v)
		}
	}
	if largest == 0 {
		return ""
	}
	var c canvas
	side := 1 / float64(len(h.Values))
	c.printf(`<rect class="axis" fill="none" width="100%%" height="100%%"/>`)
	for i, row := range h.Values {
		c.drawText("-8", svgPercent((float64(i)+.5)*side), `dy=".32em" class="tick end"`, thinnedTickLabel(i, len(h.Values)))
		c.drawText(svgPercent((float64(i)+.5)*side), "100%", `dy="18" class="tick mid"`, thinnedTickLabel(i, len(h.Values)))
		for j, v := range row {
			if v > 0 {
				c.printf(`<rect class="bar c0" opacity="%.3g" x="%s" y="%s" width="%s" height="%s"><title>%s %d %s %d: %s</title></rect>`,
					0.08+0.92*v/largest, svgPercent(float64(j)*side), svgPercent(float64(i)*side),
					svgPercent(0.94*side), svgPercent(0.94*side),
					html.EscapeString(h.Row), i, html.EscapeString(h.Cell), j, Number(v))
			}
		}
	}
	return wrapInFrame(h.Label, lineChartHeight, 3, true, c.String())
}

// thinnedTickLabel returns the tick label for index i of n, or "", so that only about ten are
// labelled.
func thinnedTickLabel(i, n int) string {
	if i%int(max(1, roundToNiceNumber(float64(n)/10))) != 0 {
		return ""
	}
	return Count(uint64(i))
}
