// Package chart draws the charts of a report as inline SVG that adapts to any width.
//
// A chart is one <svg> without a viewBox. It fills the width of its parent, has a fixed height, and
// uses percentages for positions, so text keeps its size on phones and wide screens. Tick labels
// lie outside the svg's box (overflow is visible), in the padding of the parent
// <div class="frame">. Curves are drawn in an inner <svg> that is stretched, with non-scaling
// strokes.
//
// Colours and fonts come from the page's style sheet, by class: c0 to c7 set the colour of a
// series.
package chart
