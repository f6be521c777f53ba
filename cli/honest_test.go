package cli

import (
	"context"
	"errors"
	"math"
	"path/filepath"
	"strings"
	"testing"

	"weir/cli/internal/sweep"
	"weir/config"
	"weir/internal/suite"
	"weir/ledger"
	"weir/problem"
	"weir/record"
	"weir/simulate"
)

// honestUpdates of each run are sent: updates are largest at its start.
const honestUpdates = 300

// The default norm bound refuses no honest update, in any shipped config or experiment.
func TestHonestUpdatesAreNotTooLarge_Full(t *testing.T) {
	suite.Full(t)
	seeds := suite.Repeats(1, 1)
	var files []string
	for _, pattern := range []string{"../configs/*.yaml", "../configs/experiments/*.yaml"} {
		found, err := filepath.Glob(pattern)
		if err != nil || len(found) == 0 {
			t.Fatal(pattern, err)
		}
		files = append(files, found...)
	}
	for _, file := range files {
		t.Run(strings.TrimPrefix(file, "../configs/"), func(t *testing.T) {
			s, err := sweep.ReadSpec(file)
			if err != nil {
				t.Fatal(err)
			}
			s.Seeds = seeds
			configs, err := s.ExpandConfigs(file, nil, nil)
			if err != nil {
				t.Fatal(err)
			}
			sent, refused := 0, 0
			for _, cfg := range configs {
				h := honest(t, cfg)
				sent, refused = sent+h.sent, refused+h.refused
			}
			t.Logf("%d of %d updates refused as too large", refused, sent)
			if refused > 0 {
				t.Fail()
			}
		})
	}
}

// honest simulates the beginning of a run.
func honest(t *testing.T, cfg config.Config) *beginning {
	t.Helper()
	cfg.Evaluate.Every.Versions = 1e6 // nobody looks
	if !cfg.BoundsSimulation() {      // any other value than the default holds in a simulation, too
		cfg.Aggregate.MaxNorm.Value = math.Nextafter(cfg.Aggregate.MaxNorm.Value, 0)
	}
	ctx, end := context.WithCancel(t.Context())
	defer end()
	b := &beginning{end: end}
	opt := simulate.Options{Machine: problem.Machine{Data: suite.Data(t, "fashion-mnist")}, Rows: b}
	if _, err := simulate.Run(ctx, cfg, opt); err != nil && !errors.Is(err, context.Canceled) {
		t.Fatal(cfg.Name, cfg.Seed, err)
	}
	return b
}

// beginning counts updates, and ends the run after honestUpdates.
type beginning struct {
	sent, refused int
	end           func()
}

// Update counts an update.
func (b *beginning) Update(u record.UpdateRow) error {
	if b.sent++; b.sent == honestUpdates {
		b.end()
	}
	if u.Reason == ledger.TooLarge.String() {
		b.refused++
	}
	return nil
}

// Version is of no interest.
func (b *beginning) Version(record.VersionRow) error { return nil }

// Rewind never happens: no run is resumed.
func (b *beginning) Rewind(int, int) error { return nil }
