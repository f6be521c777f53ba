package record

import (
	"fmt"
	"math"
	"path/filepath"
	"time"

	"weir/internal/safetensors"
	"weir/problem"
	"weir/vec"
)

// End is what the folder of a finished run says about its end.
type End struct {
	LastRow     VersionRow
	ModelDigest string
	WallTime    time.Duration
	Metrics     map[uint64]problem.Metrics // by evaluated version
	States      States
	// CommittedUpdateRows counts the rows of updates.csv up to the last update that a version includes.
	CommittedUpdateRows int
}

// ReadEnd reads the end of the finished run in dir.
func ReadEnd(dir string) (*End, error) {
	summary, _, err := ReadSummary(dir)
	if err != nil {
		return nil, err
	}
	end := &End{
		ModelDigest: summary.ModelDigest, WallTime: time.Duration(summary.WallSeconds * float64(time.Second)),
		Metrics: map[uint64]problem.Metrics{},
	}
	err = forEachVersionRow(dir, func(row VersionRow) {
		if end.LastRow = row; len(row.Metrics) > 0 {
			end.Metrics[row.Version] = row.Metrics
		}
	})
	if err != nil {
		return nil, err
	}
	if end.LastRow.Version != summary.Versions {
		return nil, fmt.Errorf("%s ends at version %d, and %s at %d: restore both from a copy", filepath.Join(dir, versionsFile),
			end.LastRow.Version, summaryFile, summary.Versions)
	}
	rows := 0
	err = forEachCSVRow(dir, updatesFile, updateOutcomeColumns, math.MaxInt, func(row updateOutcomeRow) {
		if rows++; row.Version > 0 {
			end.CommittedUpdateRows = rows
		}
	})
	if err != nil {
		return nil, err
	}
	_, end.States, err = ReadModelStates(filepath.Join(dir, modelFile))
	return end, err
}

// LoadFinalModel copies the final model of the run in dir into x, which has the problem's layout.
func LoadFinalModel[T vec.Float](dir string, d *problem.Description, x []T) error {
	path := filepath.Join(dir, modelFile)
	m, err := safetensors.Open(path)
	if err == nil {
		_, err = loadTensors(d, x, m)
	}
	if err != nil {
		return fmt.Errorf("reading %s: %w", path, err)
	}
	return nil
}
