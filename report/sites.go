package report

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"weir/record"
	"weir/report/chart"
)

// SiteTable returns a header and a row for each site of a run, or nil if the run has no sites.
func SiteTable(s *record.Summary) [][]string {
	if len(s.Sites) == 0 {
		return nil
	}
	count := func(n int) string {
		if n == 0 {
			return missingValueText
		}
		return chart.Count(uint64(n))
	}
	metrics := s.Headlines()
	for _, name := range ClassMetrics(s) { // the others are in sites.csv, and would not fit a terminal
		if strings.HasSuffix(name, "_roc_auc") || strings.HasSuffix(name, "_f1") {
			metrics = append(metrics, name)
		}
	}
	rows := [][]string{append([]string{"site", "rows", "weight", "updates", "absences", "metric weight"}, metrics...)}
	for _, site := range s.Sites {
		absences := strconv.Itoa(site.Absences)
		if site.Absences > 0 {
			absences += " (" + chart.Time(site.AwaySeconds) + ")"
		}
		row := []string{
			site.Name, count(site.Rows), strconv.FormatFloat(site.Weight, 'f', 3, 64), chart.Count(site.Updates), absences,
			count(site.MetricWeight),
		}
		for _, name := range metrics {
			text := missingValueText
			if v, measured := site.Metrics[name]; measured {
				text = chart.Number(v)
			}
			row = append(row, text)
		}
		rows = append(rows, row)
	}
	return rows
}

// sitesSection shows the results of each site.
func sitesSection(l loadedRun) section {
	rows := SiteTable(&l.Summary)
	if rows == nil {
		return section{}
	}
	return section{
		ID: "sites", Title: "Sites",
		Note: "A site's weight is its share of the model over the whole run. Its metrics are from the last evaluation, on its own data. " +
			"The run's metrics are their mean, by metric weight: the rows evaluated, or the training rows if a trainer does not say. " +
			"A built-in classifier's ROC AUC, F1 and the like come from the sum of the sites' counts.",
		Panels: []panel{{Title: l.Summary.SitesHeadline(), Grid: newTextTable(rows), Wide: true}},
	}
}

// withSitesHeadline puts the sites that took part in front of a page's opening sentences.
func (l loadedRun) withSitesHeadline(lede []string) []string {
	s := &l.Summary
	if len(s.Sites) == 0 {
		return lede
	}
	if metric := l.mainMetric(); metric != "" && math.IsNaN(s.Metrics[metric].Best) {
		lede[0] = fmt.Sprintf("%s was %s at the end. No evaluation covers all sites, so there is no best value.",
			capitalise(metricLabel(metric)), chart.Number(s.Metrics[metric].Final))
	}
	return append([]string{s.SitesHeadline() + "."}, lede...)
}
