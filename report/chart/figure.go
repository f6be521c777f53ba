package chart

import (
	"math"
	"slices"
)

// Figure is a line chart for print. It has literal colours on white, and tells its curves apart by
// their dashes and markers too, so that it works in greyscale.
type Figure struct {
	LineChart
	Title string // may be empty
}

// point is a position in a figure, in points from its top left corner.
type point struct{ x, y float64 }

// rgb is a colour.
type rgb struct{ red, green, blue int }

// pen is the style of a line.
type pen struct {
	color  rgb
	width  float64
	dashes []float64 // nil for a solid line
}

// caption is a line of text. anchor is the fraction of its width that lies before its position.
type caption struct {
	text       string
	at         point
	size       float64
	anchor     float64
	isVertical bool
}

// surface is a file format that a figure draws on.
type surface interface {
	strokePath(points []point, with pen)
	fillPolygon(points []point, color rgb, opacity float64)
	writeCaption(c caption)
}

// The layout of a figure, in points.
const (
	figureWidth, plotHeight = 480.0, 240.0
	figureMargin            = 10.0
	figureFontSize          = 11.0
	legendLineHeight        = 16.0
	legendSampleWidth       = 32.0
	markersPerCurve         = 6
)

var (
	black, gridGrey = rgb{0, 0, 0}, rgb{221, 221, 221}
	// curveColors are dark enough for white paper. The lengths of the three lists have no common factor.
	curveColors = []rgb{{31, 102, 176}, {210, 96, 11}, {11, 132, 104}, {160, 69, 143}, {134, 105, 10}, {179, 48, 74}, {60, 60, 60}}
	curveDashes = [][]float64{nil, {6, 3}, {1.5, 2.5}, {8, 2.5, 1.5, 2.5}}
	// markerShapes are regular polygons: their corners, and the angle of the first in turns.
	markerShapes = [][2]float64{{12, 0}, {4, 1. / 8}, {3, -1. / 4}, {4, 0}, {3, 1. / 4}}
)

// estimateTextWidth returns an upper estimate for usual text, since an SVG viewer chooses the font.
func estimateTextWidth(text string) float64 {
	return 0.56 * figureFontSize * float64(len([]rune(text)))
}

// layOutLegend returns the position of each curve's sample, and the top of the plot below them.
func (f Figure) layOutLegend() (samples []point, plotTop float64) {
	at := point{figureMargin, figureMargin + legendLineHeight/2}
	if f.Title != "" {
		at.y += legendLineHeight + 4
	}
	for _, s := range f.Series {
		width := legendSampleWidth + 6 + estimateTextWidth(s.Name)
		if at.x+width > figureWidth-figureMargin && at.x > figureMargin {
			at = point{figureMargin, at.y + legendLineHeight}
		}
		samples = append(samples, at)
		at.x += width + 12
	}
	return samples, at.y + legendLineHeight
}

// measureHeight returns the height of the figure.
func (f Figure) measureHeight() float64 {
	_, top := f.layOutLegend()
	return top + plotHeight + 3*figureFontSize + figureMargin
}

// drawOn draws the figure.
func (f Figure) drawOn(out surface) {
	samples, top := f.layOutLegend()
	if f.Title != "" {
		out.writeCaption(caption{text: f.Title, at: point{figureMargin, figureMargin + figureFontSize}, size: figureFontSize + 2})
	}
	for i, s := range f.Series {
		at := samples[i]
		out.strokePath([]point{at, {at.x + legendSampleWidth, at.y}}, choosePen(i))
		drawMarker(out, i, point{at.x + legendSampleWidth/2, at.y})
		out.writeCaption(caption{text: s.Name, at: point{at.x + legendSampleWidth + 6, at.y + figureFontSize/3}, size: figureFontSize})
	}
	xlo, xhi, ylo, yhi, hasPoints := f.dataBounds()
	if !hasPoints {
		return
	}
	p := plotArea{x: newScale(f.X, xlo, xhi, 5, false), y: newScale(f.Y, ylo, yhi, 4, true), top: top}
	for _, v := range p.y.ticks {
		p.left = math.Max(p.left, figureMargin+2*figureFontSize+estimateTextWidth(p.y.formatTick(v)))
	}
	p.drawAxes(out, f.X, f.Y)
	for i, s := range f.Series {
		p.drawBand(out, i, s)
	}
	for i, s := range f.Series {
		p.drawCurve(out, i, len(f.Series), s)
	}
}

func choosePen(curve int) pen {
	return pen{curveColors[curve%len(curveColors)], 1.4, curveDashes[curve%len(curveDashes)]}
}

func drawMarker(out surface, curve int, at point) {
	shape := markerShapes[curve%len(markerShapes)]
	radius := 2.6 + 4/shape[0] // fewer corners cover less
	var corners []point
	for i := range int(shape[0]) {
		sin, cos := math.Sincos(2 * math.Pi * (shape[1] + float64(i)/shape[0]))
		corners = append(corners, point{at.x + radius*cos, at.y + radius*sin})
	}
	out.fillPolygon(corners, choosePen(curve).color, 1)
}

// plotArea is the part of a figure within its axes.
type plotArea struct {
	x, y      scale
	left, top float64
}

// plotRight leaves room for half of the last tick label.
const plotRight = figureWidth - 2.5*figureMargin

func (p plotArea) locatePoint(x, y float64) point {
	return point{p.left + p.x.position(x)*(plotRight-p.left), p.top + (1-p.y.position(y))*plotHeight}
}

func (p plotArea) drawAxes(out surface, x, y Axis) {
	bottom, axisPen := p.top+plotHeight, pen{color: black, width: 0.7}
	for _, v := range p.y.ticks {
		level := p.locatePoint(p.x.lo, v).y
		out.strokePath([]point{{p.left, level}, {plotRight, level}}, pen{color: gridGrey, width: 0.5})
		out.writeCaption(caption{text: p.y.formatTick(v), at: point{p.left - 5, level + figureFontSize/3}, size: figureFontSize, anchor: 1})
	}
	for _, v := range p.x.ticks {
		at := p.locatePoint(v, p.y.lo).x
		out.strokePath([]point{{at, bottom}, {at, bottom + 3}}, axisPen)
		out.writeCaption(caption{text: p.x.formatTick(v), at: point{at, bottom + figureFontSize + 4}, size: figureFontSize, anchor: 0.5})
	}
	out.strokePath([]point{{p.left, p.top}, {p.left, bottom}, {plotRight, bottom}}, axisPen)
	out.writeCaption(caption{
		text: x.titleWithUnit(p.x), at: point{(p.left + plotRight) / 2, bottom + 3*figureFontSize}, size: figureFontSize, anchor: 0.5,
	})
	out.writeCaption(caption{
		text: y.titleWithUnit(p.y), at: point{figureMargin + figureFontSize, p.top + plotHeight/2}, size: figureFontSize, anchor: 0.5,
		isVertical: true,
	})
}

// locateAll returns the positions of the points that can be plotted.
func (p plotArea) locateAll(xs, ys []float64) (points []point) {
	for i, y := range ys {
		if p.x.canPlot(xs[i]) && p.y.canPlot(y) {
			points = append(points, p.locatePoint(xs[i], y))
		}
	}
	return points
}

func (p plotArea) drawBand(out surface, curve int, s Series) {
	low := p.locateAll(s.X, s.Low)
	slices.Reverse(low)
	if len(low) > 1 {
		out.fillPolygon(append(p.locateAll(s.X, s.High), low...), choosePen(curve).color, 0.15)
	}
}

// drawCurve draws one of a number of curves. Their markers are staggered, so that they do not hide each other.
func (p plotArea) drawCurve(out surface, curve, curves int, s Series) {
	points := p.locateAll(s.X, s.Y)
	if len(points) > 1 {
		out.strokePath(points, choosePen(curve))
	}
	spacing := (plotRight - p.left) / markersPerCurve
	next := p.left + spacing*float64(curve+1)/float64(curves+1)
	for _, at := range points {
		if at.x >= next || len(points) == 1 {
			drawMarker(out, curve, at)
			next += spacing * math.Ceil((at.x-next)/spacing+1e-9)
		}
	}
}
