package report

import (
	"slices"
	"strconv"
	"strings"

	"weir/internal/json"
)

// clusterPhaseColumns follow the other columns, and only if a run has them: scripts read columns by position.
var clusterPhaseColumns = []string{"waits.phases.process", "waits.phases.evaluation", "waits.phases.function"}

// measuredPhaseColumns are newer than all other columns, and so come last, if a run has them.
var measuredPhaseColumns = []string{
	"waits.phases.absent", "waits.phases.startup", "waits.phases.failed", "waits.phases.encode", "waits.phases.unexplained",
}

// SpreadsheetRows returns the compared runs as a table for spreadsheets: a header row, then a row
// for each run. The columns are the flattened fields of the JSON output, such as metrics.loss.best;
// lists are omitted, and so are a built-in classifier's further metrics, except for the one compared.
// They are followed by the given keys of ComparedRun.Varied, and by measuredPhaseColumns.
func (c Comparison) SpreadsheetRows(variedKeys ...string) ([][]string, error) {
	const variedPrefix = "varied."
	var names, laterNames, lastNames []string
	cells := make([]map[string]string, len(c.Runs))
	for i, r := range c.Runs {
		cells[i] = map[string]string{}
		err := json.Flatten(r, func(name, cell string) {
			metric, _, _ := strings.Cut(strings.TrimPrefix(name, "metrics."), ".")
			if slices.Contains(r.classMetrics, metric) && metric != c.Metric && (c.Target == nil || metric != c.Target.Metric) {
				return
			}
			switch {
			case slices.Contains(measuredPhaseColumns, name):
				if cell != "0" && !slices.Contains(lastNames, name) {
					lastNames = append(lastNames, name)
				}
			case slices.Contains(clusterPhaseColumns, name) || name == "of_offered_weights":
				if cell != "0" && !slices.Contains(laterNames, name) {
					laterNames = append(laterNames, name)
				}
			case !slices.Contains(names, name) && !strings.HasPrefix(name, variedPrefix) && name != codeKey:
				names = append(names, name)
			}
			cells[i][name] = EscapeFormula(cell)
		})
		if err != nil {
			return nil, err
		}
	}
	names = append(names, laterNames...)
	for _, key := range variedKeys {
		names = append(names, variedPrefix+key)
	}
	names = append(names, lastNames...)
	rows := [][]string{names}
	for _, run := range cells {
		row := make([]string, len(names))
		for j, name := range names {
			row[j] = run[name]
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// EscapeFormula quotes text that a spreadsheet would evaluate as a formula (CSV injection).
func EscapeFormula(cell string) string {
	if _, err := strconv.ParseFloat(cell, 64); err != nil && cell != "" && strings.ContainsAny(cell[:1], "=+-@\t\r") {
		return "'" + cell
	}
	return cell
}
