package report

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"weir/kind"
	"weir/record"
	"weir/report/chart"
)

// Picture describes a figure of a comparison's metric.
type Picture struct {
	File    string   `yaml:"file"` // name of the file in the comparison's folder: a PDF if it ends in .pdf, and otherwise SVG
	Title   string   `yaml:"title"`
	Runs    []string `yaml:"runs"`    // all runs if omitted
	Against string   `yaml:"against"` // time, bytes, samples or versions
	To      float64  `yaml:"to"`      // end of the x axis; 0 shows the runs in full
}

// Check validates the fields that do not depend on any run. It returns nil if they are valid.
func (p Picture) Check() *kind.Fault {
	if p.File == "" || filepath.Base(p.File) != p.File {
		return &kind.Fault{Key: "file", Err: errors.New("must be a file name without a folder, such as accuracy.svg")}
	}
	if _, err := axisByName(p.Against, ""); err != nil {
		return &kind.Fault{Key: "against", Err: errUnknownAxis}
	}
	return nil
}

// DrawPicture returns the content of a picture's file.
func (c *Comparison) DrawPicture(loaded []*record.Loaded, p Picture) ([]byte, error) {
	x, err := axisByName(p.Against, c.clock)
	if err != nil {
		return nil, fmt.Errorf("picture %s: %w", p.File, err)
	}
	pools := c.Pools
	if p.Runs != nil {
		if pools, err = c.runGroupsByLabel(p.Runs); err != nil {
			return nil, fmt.Errorf("picture %s: %w", p.File, err)
		}
	}
	runs := wrapRuns(loaded)
	if x.name == bytesAxis.name && hasWideByteRange(runs) {
		x = logBytesAxis
	}
	lines := chart.LineChart{Label: capitalise(metricLabel(c.Metric)) + " against " + x.name, X: x.axis}
	lines.Y = chart.Axis{Label: metricLabel(c.Metric), Log: c.allWaterFillingGames}
	for i, pool := range pools {
		s := meanCurveOverSeeds(runs, pool, c.Metric, x)
		s.Color = i
		if beyond := slices.IndexFunc(s.X, func(v float64) bool { return p.To > 0 && v > p.To }); beyond >= 0 {
			s.X, s.Y = s.X[:beyond], s.Y[:beyond]
			s.Low, s.High = s.Low[:min(beyond, len(s.Low))], s.High[:min(beyond, len(s.High))]
		}
		lines.Series = append(lines.Series, s)
	}
	figure := chart.Figure{LineChart: lines, Title: p.Title}
	if p.isPDF() {
		return figure.EncodePDF()
	}
	return figure.EncodeSVG(), nil
}

func (p Picture) isPDF() bool { return strings.EqualFold(filepath.Ext(p.File), ".pdf") }

// ListMissingGlyphs returns the characters of a picture's title and legend that its file cannot show.
func (c *Comparison) ListMissingGlyphs(p Picture) string {
	if !p.isPDF() {
		return ""
	}
	texts := append([]string{p.Title}, p.Runs...)
	for i := 0; p.Runs == nil && i < len(c.Pools); i++ {
		texts = append(texts, c.Pools[i].Label)
	}
	return chart.ListMissingPDFGlyphs(strings.Join(texts, ""))
}
