package report

import (
	"cmp"
	"fmt"
	"math"

	"weir/config"
	"weir/record"
	"weir/report/chart"
)

// describeEmulation says that a cluster's times are not those of its machines, or returns nil.
func (l loadedRun) describeEmulation() []string {
	if !l.HasEmulatedTimes() {
		return nil
	}
	how := "the workers take them from the config"
	if cfg, err := config.ParseStored(l.Config); err == nil && record.OnCluster(l.Dir) {
		how = cmp.Or(cfg.DescribeEmulation(), how)
	}
	return []string{"The times on this page are emulated: " + how + "."}
}

// summarySentences returns the sentences that summarise the run at the top of the page.
func (l loadedRun) summarySentences(c Comparison) []string {
	s := l.Summary
	lede := append([]string{l.headline()}, l.describePrivacy()...)
	if c.Target != nil && len(l.Evaluated) > 0 {
		lede = append(lede, c.Runs[0].describeTimeToTarget(c.Target, l.NameClock()))
	} else if t := s.TimeToTarget; t != nil {
		lede = append(lede, fmt.Sprintf("The target was reached after %s (version %s%s).", chart.Time(t.Seconds),
			chart.Count(t.Versions), describeTraffic(s.Privacy, ", ", t.BytesUp, cmp.Or(t.BytesDown, s.Bytes.Down))))
	}
	if len(s.Bias.Classes) > 0 && HasBias(l.Loaded) {
		lede = append(lede, describeBias(s.Bias.TotalVariation, expectedSamplingBias(s.Bias.Target, s.Updates.Committed)))
		if b := s.Bias.OfWeights; b != nil {
			lede = append(lede, "That counts the clients' unequal numbers of local steps. The weights alone have a bias of "+formatBias(*b)+".")
		}
	}
	if s.Clipping != nil {
		lede = append(lede, "Clipped: "+DescribeClipping(s.Clipping)+".")
	}
	return lede
}

func (l loadedRun) headline() string {
	s := l.Summary
	if metric := l.mainMetric(); metric != "" {
		m, at := s.Metrics[metric], l.evaluationAt(s.Metrics[metric].AtBestVersion)
		if s.Versions == 0 {
			return fmt.Sprintf("Only the initial model was evaluated: %s %s.", metricLabel(metric), chart.Number(m.Best))
		}
		if proof := s.Proof(); proof != "" {
			end := l.evaluationAt(s.Versions)
			return fmt.Sprintf("%s %s at the end (version %s), after %s%s.", capitalise(metricLabel(proof)),
				chart.Number(s.Metrics[proof].Final), chart.Count(end.Version), chart.Time(end.Time)+qualifyTime(l.NameClock()),
				describeTraffic(s.Privacy, ", with ", end.BytesUp, end.BytesDown))
		}
		return fmt.Sprintf("%s reached its best value of %s (version %s), after %s%s%s.",
			capitalise(metricLabel(metric)), chart.Number(m.Best), chart.Count(m.AtBestVersion),
			chart.Time(at.Time)+qualifyTime(l.NameClock()), describeTraffic(s.Privacy, ", with ", at.BytesUp, at.BytesDown),
			l.describeRecentMean(m))
	}
	text := fmt.Sprintf("%s from %s in %s. Nothing was evaluated.",
		plural(s.Versions, "version"), plural(s.Updates.Committed, "update"), chart.Time(s.VirtualSeconds)+qualifyTime(l.NameClock()))
	if s.Kind == "sim" && s.WallSeconds > 0 {
		text += fmt.Sprintf(" The simulation took %s: %s updates per second.", chart.Time(s.WallSeconds),
			chart.Number(math.Round(float64(s.Updates.Sent)/s.WallSeconds)))
	}
	return text
}

// describeRecentMean returns a clause with a metric's Last10Mean, or "" if that says nothing.
func (l loadedRun) describeRecentMean(m record.Metric) string {
	if m.Evaluations > 0 && !l.Summary.HasRecentMean(m) { // earlier builds did not record the count
		return ""
	}
	return fmt.Sprintf("; it averaged %s over the last %s", chart.Number(m.Last10Mean), l.describeLastEvaluations(m))
}

// describeLastEvaluations names the evaluations that Last10Mean covers, such as "ten evaluations".
func (l loadedRun) describeLastEvaluations(m record.Metric) string {
	evaluations := cmp.Or(m.Evaluations, len(l.Evaluated)) // earlier builds did not record the count
	if evaluations >= 10 {
		return "ten evaluations"
	}
	return plural(uint64(evaluations), "evaluation")
}

// describeTimeToTarget returns a sentence that says whether and when the run reached the target.
func (r ComparedRun) describeTimeToTarget(t *Target, clock string) string {
	goal := fmt.Sprintf("%s %s", metricLabel(t.Metric), chart.Number(t.Value))
	if r.TimeToTarget == nil {
		return fmt.Sprintf("The run did not reach %s%s.", goal, t.averagingPhrase())
	}
	traffic := describeTraffic(r.Privacy, ", ", r.TimeToTarget.BytesUp, r.TimeToTarget.BytesDown)
	return fmt.Sprintf("The run reached %s%s after %s of %s (version %s%s).",
		goal, t.averagingPhrase(), chart.Time(r.TimeToTarget.Seconds), clock, chart.Count(r.TimeToTarget.Versions), traffic)
}

// qualifyTime returns what follows a duration on a clock: nothing on the real one.
func qualifyTime(clock string) string {
	if clock == "time" {
		return ""
	}
	return " of " + clock
}
