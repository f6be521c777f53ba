package cli

import (
	"fmt"
	"math"
	"slices"
	"strconv"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/internal/classify"
	"weir/internal/json"
	"weir/problem"
	"weir/replica"
	"weir/report"
)

// evaluation is the output of weir evaluate. Its own metrics are those of all data together.
type evaluation struct {
	evaluatedData
	Classes  []string        `json:"classes,omitempty"`        // the order of a confusion matrix's rows and columns
	Positive string          `json:"positive_class,omitempty"` // of two classes
	Sites    []evaluatedData `json:"sites,omitempty"`
	Warnings []string        `json:"warnings,omitempty"`

	classes         []string
	isFirstPositive bool
	metricNames     []string // in order of display
}

// evaluatedData holds the results on one site's data, or on all.
type evaluatedData struct {
	Name      string             `json:"name,omitempty"`
	Rows      int                `json:"rows,omitzero"`
	Metrics   map[string]float64 `json:"metrics"`             // without those that are undefined
	Confusion [][]int            `json:"confusion,omitempty"` // by true class and predicted class
}

func (e *evaluation) addMetric(to *evaluatedData, name string, value float64) {
	if math.IsNaN(value) {
		return
	}
	if to.Metrics[name] = value; !slices.Contains(e.metricNames, name) {
		e.metricNames = append(e.metricNames, name)
	}
}

func (e *evaluation) convertResults(name string, own problem.Own) evaluatedData {
	data := evaluatedData{Name: name, Rows: own.Samples, Metrics: map[string]float64{}}
	for _, m := range own.Metrics.WithCounts(own.Counts) {
		e.addMetric(&data, m.Name, m.Value)
	}
	if own.Counts != nil {
		data.Rows, data.Confusion = max(data.Rows, own.Counts.Samples()), own.Counts.Confusion
	}
	return data
}

func (e *evaluation) addSite(name string, own problem.Own) {
	if own.Samples == 0 {
		own = problem.Own{}
	}
	e.Sites = append(e.Sites, e.convertResults(name, own))
}

// setTotal sets the results of all data, whose metrics come first in the table.
func (e *evaluation) setTotal(own problem.Own) *evaluation {
	ofSites := e.metricNames
	e.metricNames = nil
	e.evaluatedData, e.isFirstPositive = e.convertResults("", own), own.Counts != nil && own.Counts.IsFirstPositive
	ofSites = slices.DeleteFunc(ofSites, func(name string) bool { return slices.Contains(e.metricNames, name) })
	e.metricNames = append(e.metricNames, ofSites...)
	return e
}

func (e *evaluation) printResults(term console.Terminal, asJSON bool) error {
	var classification *classify.Report
	if e.Confusion != nil {
		e.Classes = e.classes
		classification = &classify.Report{Classes: e.classes, Confusion: e.Confusion, IsFirstPositive: e.isFirstPositive}
		e.Positive = classification.NamePositiveClass()
		if warning := replica.DescribeSolePrediction(classification); warning != "" {
			e.Warnings = append(e.Warnings, warning)
		}
	}
	for _, warning := range e.Warnings {
		fmt.Fprintf(term.Err, "weir: warning: %s\n", display.ReplaceUnprintable(warning))
	}
	if asJSON {
		text, err := json.Marshal(e)
		if err == nil {
			_, err = fmt.Fprintf(term.Out, "%s\n", text)
		}
		return err
	}
	rows := [][]string{append([]string{"site", "rows"}, e.metricNames...)}
	for i, data := range append(slices.Clone(e.Sites), e.evaluatedData) {
		row := slices.Repeat([]string{"–"}, len(rows[0]))
		if row[0] = display.ReplaceUnprintable(data.Name); i == len(e.Sites) {
			row[0] = "all"
		}
		if data.Rows > 0 {
			row[1] = strconv.Itoa(data.Rows)
		}
		for k, name := range e.metricNames {
			if v, isDefined := data.Metrics[name]; isDefined {
				row[2+k] = console.FormatNumber(v)
			}
		}
		rows = append(rows, row)
	}
	if len(e.Sites) < len(e.metricNames) { // the long names fit a terminal better as rows
		rows = display.Transpose(rows)
	}
	if err := display.PrintColumns(term.Out, rows); err != nil {
		return err
	}
	matrix := report.ConfusionTable(classification)
	if matrix == nil {
		return nil
	}
	for _, row := range matrix {
		for i := range row {
			row[i] = display.ReplaceUnprintable(row[i])
		}
	}
	fmt.Fprintln(term.Out)
	if e.Positive != "" {
		fmt.Fprintln(term.Out, "positive class:", display.ReplaceUnprintable(e.Positive))
	}
	return display.PrintColumns(term.Out, matrix)
}
