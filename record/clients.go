package record

import (
	"bufio"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"weir/problem"
)

// clientsFile holds each client's metrics on its own data, one row per client and evaluation.
const clientsFile = "clients.csv"

// Spread describes how a metric varies across clients. All clients with data have equal weight.
type Spread struct {
	Worst     float64 `json:"worst"`
	Median    float64 `json:"median"`
	Best      float64 `json:"best"`
	Deviation float64 `json:"deviation"` // standard deviation
}

// Spreads returns the spread of every metric. larger reports whether larger values are better.
func Spreads(all []problem.Own, larger func(metric string) bool) map[string]Spread {
	values := map[string][]float64{}
	for _, own := range all {
		for _, m := range own.Metrics {
			if own.Samples > 0 {
				values[m.Name] = append(values[m.Name], m.Value)
			}
		}
	}
	spreads := map[string]Spread{}
	for name, v := range values {
		slices.Sort(v)
		s := Spread{Worst: v[0], Median: (v[(len(v)-1)/2] + v[len(v)/2]) / 2, Best: v[len(v)-1]}
		if !larger(name) {
			s.Worst, s.Best = s.Best, s.Worst
		}
		mean, squares := 0.0, 0.0
		for _, x := range v {
			mean += x / float64(len(v))
		}
		for _, x := range v {
			squares += (x - mean) * (x - mean) / float64(len(v))
		}
		s.Deviation = math.Sqrt(squares)
		spreads[name] = s
	}
	return spreads
}

// Clients records the metrics of each client for a version. Existing rows of this and later
// versions are replaced, because they come from an interrupted run or a former leader.
func (r *Run) Clients(version uint64, all []problem.Own) error {
	if r.writeErr != nil || len(all) == 0 {
		return r.writeErr
	}
	if r.writeErr = r.writeClientMetrics(version, all); r.writeErr != nil {
		r.writeErr = fmt.Errorf("recording the per-client metrics of version %d: %w", version, r.writeErr)
	}
	return r.writeErr
}

func (r *Run) writeClientMetrics(version uint64, all []problem.Own) (err error) {
	opened := r.clientsTable == nil
	if opened {
		if r.clientsTable, err = openTable(filepath.Join(r.Dir, clientsFile), []string{"version", "client", "samples"}); err != nil {
			return err
		}
	}
	if opened || version <= r.lastClientEvalVersion {
		if err := r.clientsTable.truncateFromVersion(version); err != nil {
			return err
		}
	}
	r.lastClientEvalVersion = version
	var added []string
	for _, own := range all {
		for _, m := range own.Metrics {
			if !slices.Contains(r.clientsTable.columns, m.Name) && !slices.Contains(added, m.Name) {
				added = append(added, m.Name)
			}
		}
	}
	if added != nil {
		if err := r.clientsTable.addColumns(added); err != nil {
			return err
		}
	}
	for _, own := range all {
		line := strconv.AppendUint(r.clientsTable.lineBuf[:0], version, 10)
		line = strconv.AppendInt(append(line, ','), int64(own.Client), 10)
		line = strconv.AppendInt(append(line, ','), int64(own.Samples), 10)
		for _, name := range r.clientsTable.columns[3:] {
			line = append(line, ',')
			if v, measured := own.Metrics.Get(name); measured && own.Samples > 0 {
				line = appendFloat(line, v)
			}
		}
		if err := r.clientsTable.writeLine(append(line, '\n')); err != nil {
			return err
		}
	}
	return nil
}

// truncateFromVersion removes the rows of version and later. The first column must be the version,
// ascending.
func (t *csvTable) truncateFromVersion(version uint64) error {
	if err := t.flush(); err != nil {
		return err
	}
	if _, err := t.file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	in := bufio.NewScanner(t.file)
	in.Buffer(nil, maxLineBytes)
	rows := 0
	for in.Scan(); in.Scan(); rows++ { // the first Scan skips the header
		cell, _, _ := strings.Cut(in.Text(), ",")
		if v, err := strconv.ParseUint(cell, 10, 64); err != nil || v >= version {
			break
		}
	}
	if err := in.Err(); err != nil {
		return err
	}
	return t.truncateToRows(rows)
}
