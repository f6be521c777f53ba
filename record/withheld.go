package record

import (
	"slices"

	"weir/config"
)

// Differential privacy withholds some counts. An integer has no NaN, so such a count is 0 in a row.
// In the CSV files it is an empty cell, like every missing value.

// withheldCounts lists, by privacy.kind, the integer columns of versions.csv and updates.csv that
// stay empty.
var withheldCounts = map[string][]string{
	"sample": {"samples", "steps"},
	"client": {"samples", "steps", "bytes_up"},
}

// canBeWithheld reports whether any kind of privacy withholds the column.
func canBeWithheld(name string) bool { return slices.Contains(withheldCounts["client"], name) }

// markWithheldColumns returns a copy of columns for writing the rows of a run with the given config.
func markWithheldColumns(columns []column, configYAML []byte) []column {
	settings, _ := config.Flatten(configYAML) //nolint:errcheck // Open reports a damaged config
	columns = slices.Clone(columns)
	for _, s := range settings {
		if s.Key != "privacy.kind" {
			continue
		}
		for i := range columns {
			columns[i].isWithheld = slices.Contains(withheldCounts[s.Value], columns[i].name)
		}
	}
	return columns
}
