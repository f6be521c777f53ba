package record

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"weir/problem"
)

// EachVersion calls each for every row of versions.csv, without downsampling.
func (l *Loaded) EachVersion(each func(VersionRow)) error { return forEachVersionRow(l.csvDir, each) }

// EachUpdate calls each for every row of updates.csv. R selects the columns by using the same csv
// tags as UpdateRow; fewer columns are faster to parse.
func EachUpdate[R any](l *Loaded, each func(R)) error {
	return forEachCSVRow(l.csvDir, updatesFile, csvColumnsOf[R](), math.MaxInt, each)
}

// forEachVersionRow calls each for every row of versions.csv in dir.
func forEachVersionRow(dir string, each func(VersionRow)) error {
	return forEachCSVRow(dir, versionsFile, versionColumns, math.MaxInt, each)
}

// forEachCSVRow calls each for the first maxRows rows of a file. It ignores an incomplete last
// line, which a killed process may leave. Other damage is an error that names file, line and
// column.
func forEachCSVRow[R any](dir, name string, columns []column, maxRows int, each func(R)) error {
	f, err := os.Open(filepath.Join(dir, name))
	if err != nil {
		return err
	}
	defer f.Close()
	size, err := offsetAfterLastNewline(f)
	if err != nil {
		return err
	}
	err = readRows(io.NewSectionReader(f, 0, size), columns, maxRows, each)
	if parseErr := (*csv.ParseError)(nil); errors.As(err, &parseErr) {
		err = fmt.Errorf("line %d: %w", parseErr.StartLine, parseErr.Err)
	}
	if err != nil {
		return fmt.Errorf("%s %w", f.Name(), err)
	}
	return nil
}

// readRows calls each for the first maxRows rows. Columns that R has no field for are parsed into
// R's Metrics field, if there is one.
func readRows[R any](from io.Reader, columns []column, maxRows int, each func(R)) error {
	in := csv.NewReader(from)
	header, err := in.Read()
	if errors.Is(err, io.EOF) {
		return errors.New("line 1: no header")
	} else if err != nil {
		return err
	}
	in.ReuseRecord = true
	fieldColumns := make([]*column, len(header)) // nil for a metric column
	for i, name := range header {
		if name == "" || slices.Contains(header[:i], name) {
			return fmt.Errorf("line 1: column %d has the empty or duplicate name %q", i+1, name)
		}
		if known := slices.Index(columnNames(columns), name); known >= 0 {
			fieldColumns[i] = &columns[known]
		}
	}
	var row R
	rowValue := reflect.ValueOf(&row).Elem()
	for _, c := range columns {
		switch {
		case slices.Contains(header, c.name), c.isOptional:
		case c.omitNaN: // the file comes from an earlier build without this column
			c.fieldValue(rowValue).SetFloat(math.NaN())
		default:
			return fmt.Errorf("line 1: missing column %s", c.name)
		}
	}
	var metrics *problem.Metrics
	if field := rowValue.FieldByName("Metrics"); field.IsValid() {
		metrics, _ = field.Addr().Interface().(*problem.Metrics)
	}
	for range maxRows {
		cells, err := in.Read()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if metrics != nil {
			*metrics = nil
		}
		for i, cell := range cells {
			want := ""
			if fieldColumns[i] != nil {
				want = fieldColumns[i].parseCell(rowValue, cell)
			} else if metrics != nil && cell != "" {
				v, err := strconv.ParseFloat(cell, 64)
				if err != nil {
					want = "a number"
				}
				*metrics = append(*metrics, problem.Metric{Name: header[i], Value: v})
			}
			if want != "" {
				line, _ := in.FieldPos(i)
				return fmt.Errorf("line %d: column %s: %q is not %s", line, header[i], cell, want)
			}
		}
		if update, isUpdate := any(&row).(*UpdateRow); isUpdate {
			update.Reported = parseRoundMetrics(header, cells)
		}
		each(row)
	}
	return nil
}

// parseRoundMetrics returns the metrics that a trainer has reported with an update, or nil.
func parseRoundMetrics(header, cells []string) *problem.Metrics {
	var metrics problem.Metrics
	for i, cell := range cells {
		if name, isMetric := strings.CutPrefix(header[i], roundMetricPrefix); isMetric {
			if value, err := strconv.ParseFloat(cell, 64); err == nil {
				metrics = append(metrics, problem.Metric{Name: name, Value: value})
			}
		}
	}
	if metrics == nil {
		return nil
	}
	return &metrics
}
