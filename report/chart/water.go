package chart

import (
	"html/template"
	"math"
	"strings"
)

// WaterFilling is a water-filling chart: on every carrier, power is stacked on a noise floor.
type WaterFilling struct {
	Label string
	X     string    // label of the x axis, which counts carriers
	Floor []float64 // interference plus noise, per carrier
	Power []float64 // allocated power, per carrier
	Level float64   // the water level
}

// chartHeightInWaterLevels is the height of the chart in multiples of the water level. It clips the
// floor of a faded carrier, which may be a thousand times as high.
const chartHeightInWaterLevels = 1.6

// SVG draws the chart.
func (w WaterFilling) SVG() template.HTML {
	if len(w.Floor) == 0 || !(w.Level > 0) || math.IsInf(w.Level, 0) {
		return ""
	}
	y := newScale(Axis{Zero: true}, 0, chartHeightInWaterLevels*w.Level, 4, true)
	x := scale{lo: 0, hi: float64(len(w.Floor)), unit: unitMultiple{1, ""}}
	every := max(1, roundToNiceNumber(x.hi/8))
	for v := 0.0; v < x.hi; v += every {
		x.ticks = append(x.ticks, v)
	}
	x.tickSpacing = every
	var c canvas
	left := c.drawYGrid(y)
	top := make([]float64, len(w.Floor))
	for k := range top {
		top[k] = w.Floor[k] + w.Power[k]
	}
	c.printf(`<svg viewBox="0 0 1000 1000" preserveAspectRatio="none" width="100%%" height="100%%">`)
	c.printf(`<path class="bar c0" d="%s"/><path class="bar c7" d="%s"/></svg>`, staircasePath(top, y), staircasePath(w.Floor, y))
	c.drawXAxis(Axis{Label: w.X}, x)
	c.drawReferenceLine(ReferenceLine{Y: w.Level, Text: "level " + Number(w.Level)}, y)
	return wrapInFrame(w.Label, lineChartHeight, left, true, c.String())
}

// staircasePath returns the SVG path that outlines adjacent bars of the given heights.
func staircasePath(heights []float64, y scale) string {
	var b strings.Builder
	b.WriteString("M0 1000")
	for k, v := range heights {
		up := svgCoordinate(1 - min(1, y.position(v)))
		b.WriteString("V" + up + "H" + svgCoordinate(float64(k+1)/float64(len(heights))))
	}
	b.WriteString("V1000Z")
	return b.String()
}
