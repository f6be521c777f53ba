package record

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"weir/internal/atomicfile"
	"weir/internal/words"
)

// sitesFile holds Summary.Sites as a table.
const sitesFile = "sites.csv"

// MissingClients is the column of versions.csv that counts the clients which an evaluation lacks.
// Only runs with own data have the column.
const MissingClients = "missing_clients"

// Site holds the results of one site of a run with own data.
type Site struct {
	Name              string  `json:"name"`
	Clients           []int   `json:"clients"`
	Rows              int     `json:"rows,omitzero"` // training samples; 0 if the site has not stated them
	Weight            float64 `json:"weight"`        // share of the aggregation weight over the whole run
	Updates           uint64  `json:"updates"`       // committed updates
	Absences          int     `json:"absences"`      // a late arrival counts as one
	AwaySeconds       float64 `json:"away_seconds"`
	MissedEvaluations int     `json:"missed_evaluations"`
	// Metrics are the site's results in the last evaluation, and MetricWeight is their weight: the
	// held-out rows, or the training rows if the trainer does not state those.
	// Both are absent if the site missed that evaluation, or has no held-out data.
	Metrics      map[string]float64 `json:"metrics,omitempty"`
	MetricWeight int                `json:"metric_weight,omitzero"`
	Confusion    [][]int            `json:"confusion,omitempty"` // of a built-in classifier, as in Summary.Classification

	Group int `json:"group,omitzero"` // with secure aggregation: the number of the site's group, from 1
}

// SitesHeadline says how many sites have a share in the model, and names those that do not or that
// the final metrics do not cover. It returns "" for a run without sites.
func (s *Summary) SitesHeadline() string {
	if len(s.Sites) == 0 {
		return ""
	}
	var absent, unmeasured []string
	for _, site := range s.Sites {
		if site.Updates == 0 {
			absent = append(absent, site.Name)
		} else if site.MetricWeight == 0 && len(s.Metrics) > 0 {
			unmeasured = append(unmeasured, site.Name)
		}
	}
	parts := []string{fmt.Sprintf("%d of %s", len(s.Sites)-len(absent), words.Count(len(s.Sites), "site"))}
	if absent != nil {
		parts[0] += ", without " + words.ShortList(absent)
	}
	if groups := describeGroups(s.Sites); groups != "" {
		parts = append(parts, groups)
	}
	if s.Refusals != "" {
		parts = append(parts, s.Refusals)
	}
	if unmeasured != nil {
		parts = append(parts, "the final metrics do not cover "+words.ShortList(unmeasured))
	}
	return strings.Join(parts, "; ")
}

// AddRefusals adds to the summary in dir what only a service knows: which sites refused the run,
// and why. It does nothing for a run without sites.
func AddRefusals(dir, refusals string) error {
	s, ended, err := ReadSummary(dir)
	if err != nil || !ended || len(s.Sites) == 0 || refusals == "" {
		return err
	}
	s.Refusals = refusals
	return writeSummary(filepath.Join(dir, summaryFile), s)
}

// writeSites writes sites.csv into dir, if the run has sites.
func writeSites(dir string, s *Summary) error {
	if len(s.Sites) == 0 {
		return nil
	}
	metrics := slices.Sorted(maps.Keys(s.Metrics))
	rows := [][]string{append([]string{
		"site", "clients", "rows", "weight", "updates", "absences", "away_seconds", "missed_evaluations", "metric_weight",
	}, metrics...)}
	number := func(v float64) string { return string(appendFloat(nil, v)) }
	optional := func(n int) string { return strings.TrimPrefix(strconv.Itoa(n), "0") }
	for _, site := range s.Sites {
		row := []string{
			site.Name, strings.Trim(fmt.Sprint(site.Clients), "[]"), optional(site.Rows), number(site.Weight), fmt.Sprint(site.Updates),
			fmt.Sprint(site.Absences), number(site.AwaySeconds), fmt.Sprint(site.MissedEvaluations), optional(site.MetricWeight),
		}
		for _, name := range metrics {
			cell := ""
			if v, measured := site.Metrics[name]; measured {
				cell = number(v)
			}
			row = append(row, cell)
		}
		rows = append(rows, row)
	}
	var text bytes.Buffer
	if err := csv.NewWriter(&text).WriteAll(rows); err != nil {
		return err
	}
	return atomicfile.WriteBytes(filepath.Join(dir, sitesFile), text.Bytes())
}
