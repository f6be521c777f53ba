package report

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"weir/record"
	"weir/report/chart"
)

// costSection shows the bytes transferred, the clients' time breakdown, and the update verdicts.
func costSection(l loadedRun) section {
	s := l.Summary
	bytes := panel{Title: "Bytes"}
	if s.Bytes.Up > 0 || s.Bytes.Down > 0 {
		bytes.Rows = []labelledValue{
			l.uploadedValue("uploaded"),
			{"downloaded", chart.Size(float64(s.Bytes.Down)), describeCompressionRatio(s.Bytes.Down, s.Bytes.DownUncompressed)},
		}
		if s.Updates.Sent > 0 && !s.Privacy.HidesUpdates() {
			bytes.Rows = append(bytes.Rows, labelledValue{"per update", chart.Size(float64(s.Bytes.Up) / float64(s.Updates.Sent)), "mean upload"})
		}
	}
	return section{ID: "costs", Title: "Communication and time", Panels: []panel{updateOutcomePanel(l), bytes, clientTimePanel(&s)}}
}

func clientTimePanel(s *record.Summary) panel {
	t, busy, waited := s.Time, 0.0, 0.0
	for _, w := range s.Workers {
		busy, waited = busy+w.ComputeSeconds, waited+w.WaitSeconds
	}
	waiting := t.Compute * waited / cmp.Or(busy, 1)
	t.Compute -= waiting
	parts := []chart.Segment{
		{Name: "computing", Value: t.Compute, Color: 0, Text: chart.Percent(t.Compute)},
		{Name: "blocked on the network", Value: t.BlockedOnNetwork, Color: 1, Text: chart.Percent(t.BlockedOnNetwork)},
		{Name: "idle", Value: t.Idle, Color: 7, Text: chart.Percent(t.Idle)},
	}
	if waiting > 0 {
		parts = append(parts, chart.Segment{Name: "waiting for a process", Value: waiting, Color: 2, Text: chart.Percent(waiting)})
	}
	p := panel{Title: "Clients' time", Wide: true, Chart: chart.StackedBar{Label: "shares of the clients' time", Parts: parts}.SVG()}
	if p.Chart == "" {
		return panel{}
	}
	for _, part := range parts {
		p.Legend = append(p.Legend, legendEntry{part.Name + " " + part.Text, "", part.Color})
	}
	p.Note = "Summed over all clients."
	if t.Overlap != nil {
		p.Note += " " + chart.Percent(*t.Overlap) + " of the communication overlapped with computation."
	}
	return p
}

// updateOutcomePanel counts the updates by verdict and reason.
func updateOutcomePanel(l loadedRun) panel {
	u := l.Summary.Updates
	if u.Sent == 0 {
		return panel{}
	}
	p := panel{Title: "Updates", Rows: []labelledValue{
		{"sent", chart.Count(u.Sent), ""},
		{"admitted", formatShare(u.Admitted, u.Sent), ""},
		{"committed", formatShare(u.Committed, u.Sent), ""},
	}}
	for _, v := range []labelledValue{
		{"late", formatShare(u.Late, u.Sent), ""},
		{"refused", formatShare(u.Refused, u.Sent), ""},
		{"duplicate", formatShare(u.Duplicate, u.Sent), ""},
	} {
		if v.Value != formatShare(0, u.Sent) {
			p.Rows = append(p.Rows, v)
		}
	}
	if u.Dropouts > 0 {
		p.Rows = append(p.Rows, labelledValue{"lost", chart.Count(u.Dropouts), "rounds in which the client dropped out"})
	}
	reasons := slices.SortedFunc(maps.Keys(l.Reasons), func(a, b string) int {
		return cmp.Or(cmp.Compare(l.Reasons[b], l.Reasons[a]), cmp.Compare(a, b))
	})
	for i, reason := range reasons {
		if i == 8 {
			break
		}
		p.Rows = append(p.Rows, labelledValue{"not admitted", chart.Count(uint64(l.Reasons[reason])), reason})
	}
	return p
}

// compressionSection shows the compression error and the clients' error-feedback residuals.
func compressionSection(l loadedRun) section {
	f := l.Summary.Feedback
	if f == nil {
		return section{}
	}
	s := section{
		ID: "compression", Title: "Compression and error feedback",
		Note: "Each point is the mean over a version's updates. Contraction is the fraction of an update's squared norm that compression kept, 1 - ||C(p)-p||²/||p||². The error norm is the norm of a client's error-feedback residual after its update.",
	}
	for i, c := range []struct {
		title string
		of    func(record.VersionRow) float64
	}{
		{"measured contraction", func(v record.VersionRow) float64 { return v.Contraction }},
		{"error norm", func(v record.VersionRow) float64 { return v.ErrorNorm }},
	} {
		x := timeAxis(l.NameClock())
		var line chart.Series
		for _, v := range l.Versions {
			if y := c.of(v); !math.IsNaN(y) {
				line.X, line.Y = append(line.X, x.valueOf(v)), append(line.Y, y)
			}
		}
		if len(line.X) > 1 {
			line.Color = i
			s.Panels = append(s.Panels, panel{
				Title: capitalise(c.title),
				Chart: chart.LineChart{Label: c.title, X: x.axis, Y: chart.Axis{Zero: true}, Series: []chart.Series{line}}.SVG(),
			})
		}
	}
	s.Panels = append(s.Panels, panel{Title: "Summary", Rows: []labelledValue{
		{"Uploaded", chart.Size(float64(l.Summary.Bytes.Up)), describeCompressionRatio(l.Summary.Bytes.Up, l.Summary.Bytes.UpUncompressed)},
		{
			"Downloaded", chart.Size(float64(l.Summary.Bytes.Down)),
			describeCompressionRatio(l.Summary.Bytes.Down, l.Summary.Bytes.DownUncompressed),
		},
		{"Measured contraction", chart.Number(f.MeasuredDelta), "mean over all updates"},
		{"Error norm", chart.Number(f.ErrorNorm), "mean over the clients, after their last update"},
		{"Feedback epochs reset", chart.Count(f.EpochsReset), chart.Count(f.Returned) + " updates were returned to the residual"},
	}})
	return s
}

// describeCompressionRatio describes the compression ratio of the bytes sent against the dense
// size.
func describeCompressionRatio(sent, dense uint64) string {
	if sent == 0 || dense == 0 {
		return ""
	}
	if times := float64(dense) / float64(sent); times >= 1.05 {
		return chart.Number(times) + " times smaller than uncompressed"
	}
	return "not compressed"
}
