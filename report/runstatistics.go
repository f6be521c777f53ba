package report

import (
	"fmt"
	"math"
	"strings"

	"weir/config"
	"weir/internal/ending"
	"weir/report/chart"
)

// keyStatistics returns the key statistics at the top of the page.
func (l loadedRun) keyStatistics() []labelledValue {
	s := l.Summary
	var f []labelledValue
	atEnd := " at the end"
	if version, isOutdated := l.FindOutdatedEvaluation(); isOutdated {
		atEnd = " at version " + chart.Count(version)
	}
	if metric := l.mainMetric(); s.Proof() != "" {
		for _, name := range s.Headlines() {
			m := s.Metrics[name]
			f = append(f, labelledValue{
				capitalise(metricLabel(name)) + atEnd, chart.Number(m.Final),
				fmt.Sprintf("best %s at version %s", chart.Number(m.Best), chart.Count(m.AtBestVersion)),
			})
		}
	} else if metric != "" {
		m := s.Metrics[metric]
		best := labelledValue{"Best " + metricLabel(metric), chart.Number(m.Best), "version " + chart.Count(m.AtBestVersion)}
		if math.IsNaN(m.Best) && len(s.Sites) > 0 {
			best.Value, best.Note = missingValueText, "no evaluation covers all sites"
		}
		last := labelledValue{"Mean of the last " + l.describeLastEvaluations(m), chart.Number(m.Last10Mean), chart.Number(m.Final) + atEnd}
		if IsPrepared(l.Loaded) { // a script validates so rarely that a mean would span its whole descent
			last = labelledValue{capitalise(metricLabel(metric)) + atEnd, chart.Number(m.Final), ""}
		}
		f = append(f, best, last)
		if c, each := s.ByClient[metric]; each && !IsPrepared(l.Loaded) {
			f = append(f, labelledValue{
				"Worst client", chart.Number(c.Worst),
				fmt.Sprintf("median %s, best %s, std. dev. %s", chart.Number(c.Median), chart.Number(c.Best), chart.Number(c.Deviation)),
			})
		}
	} else {
		f = append(
			f,
			labelledValue{"Parameters", chart.Count(uint64(s.Parameters)), "nothing was evaluated"},
			labelledValue{"Updates per second", chart.Number(math.Round(float64(s.Updates.Sent) / math.Max(s.WallSeconds, 1e-9))), "wall-clock time"},
		)
	}
	took := labelledValue{capitalise(l.NameClock()), chart.Time(s.WallSeconds), s.DescribeStop()}
	if s.Kind == "sim" {
		took = labelledValue{"Virtual time", chart.Time(s.VirtualSeconds), chart.Time(s.WallSeconds) + " to simulate"}
	}
	work := labelledValue{"Updates committed", chart.Count(s.Updates.Committed), "of " + chart.Count(s.Updates.Sent) + " sent"}
	if stop, err := config.StopOf(l.Config); err == nil && s.Steps > 0 && s.VirtualSeconds > 0 {
		work = labelledValue{"Steps", chart.Count(s.Steps), fmt.Sprintf("of %s; %s",
			chart.Count(uint64(stop.Steps)), DescribeSampleRate(l.Loaded))}
		if IsPrepared(l.Loaded) {
			work.Note = "of the script alone, which the run has replaced"
		}
		if rate, isKnown := l.FindLearningRate(); isKnown {
			work.Note += "; learning rate " + chart.Number(rate)
		}
	}
	f = append(f, took,
		labelledValue{"Versions", chart.Count(s.Versions), l.describeStopReason()},
		work,
		l.summariseTraffic(),
		labelledValue{"Staleness", chart.Number(s.Staleness.Mean), fmt.Sprintf("versions on average; 95th percentile %d", s.Staleness.P95)})
	if len(s.Bias.Classes) > 0 && HasBias(l.Loaded) {
		return append(f, labelledValue{"Aggregation bias", formatBias(s.Bias.TotalVariation), "0 is unbiased, 1 the worst"})
	}
	return append(f, labelledValue{"Clients", chart.Count(uint64(s.Clients)), ""})
}

// describeStopReason returns a note on why the run stopped.
func (l loadedRun) describeStopReason() string {
	by := l.Summary.StoppedBy
	if config.IsStopCondition(by) {
		return "ended by stop." + by
	}
	switch by {
	case "":
		return ""
	case ending.Killed: // or still in progress
		return "so far"
	default:
		return "ended by: " + strings.TrimPrefix(by, "by ")
	}
}
