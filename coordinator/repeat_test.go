package coordinator

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"weir/config"
	"weir/internal/suite"
	"weir/measure"
	"weir/record"
	"weir/simulate"
	"weir/transport"
)

// outcome is what the record has of one update that the coordinator decided on.
type outcome struct {
	Client             int
	Seq, Base, Version uint64
	Verdict            string
}

func outcomes(t *testing.T, run *record.Loaded) (all []outcome) {
	t.Helper()
	err := record.EachUpdate(run, func(u record.UpdateRow) { all = append(all, outcome{u.Client, u.Seq, u.Base, u.Version, u.Verdict}) })
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// A simulation on the machines that a cluster's run measured, with its policy and seed, makes the
// same versions of the same updates, however slow messages and disks were.
func TestMeasuredRunIsRepeated_Long(t *testing.T) {
	suite.Long(t)
	for i, policy := range []string{
		"aggregate.memory=mean", "{kind: fedbuff, size: 2}", "{kind: fedasync}", "{kind: fedfix, window: 200ms}",
		"{kind: fedfix}", "{kind: fedavg, quorum: 0.6}", "{kind: fedavg, deadline: 300ms}",
	} {
		if !suite.IsSampled(i, 3) {
			continue
		}
		if policy[0] == '{' {
			policy = "aggregate=" + policy
		}
		for range seeds(1) {
			cfg := loadConfig(t, small, "stop={time: 20s}", policy)
			dir := t.TempDir()
			synctest.Test(t, func(t *testing.T) {
				l := newLab(t, cfg, 3)
				l.dir = dir
				l.wire = func(_ string, c transport.Conn) transport.Conn { return far{c} }
				l.tune = func(c *Config) {
					c.diskWriteHook = func() error {
						time.Sleep(time.Duration(rand.IntN(150)) * time.Millisecond)
						return nil
					}
				}
				l.begin(map[string][]uint32{"worker-a": {0, 1, 2}, "worker-b": {3, 4, 5}})
				l.end()
			})
			measured, err := record.Open(filepath.Join(dir, "node-1", "run"))
			if err != nil {
				t.Fatal(err)
			}
			want, got := outcomes(t, measured), outcomes(t, repeated(t, cfg, measured))
			if len(want) < 20 {
				t.Errorf("%s: only %d updates", policy, len(want))
			} else if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("%s: -measured +repeated\n%s", policy, diff)
			}
		}
	}
}

// repeated simulates a run on its own machines.
func repeated(t *testing.T, cfg config.Config, run *record.Loaded) *record.Loaded {
	t.Helper()
	c, err := measure.Calibrate([]*record.Loaded{run})
	if err != nil {
		t.Fatal(err)
	}
	text, err := c.Machines.MarshalYAML()
	if err != nil {
		t.Fatal(err)
	}
	folder := t.TempDir()
	if err := os.WriteFile(filepath.Join(folder, "measured.yaml"), text, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(folder, "config.yaml"), cfg.YAML(), 0o600); err != nil {
		t.Fatal(err)
	}
	if cfg, err = config.Load(filepath.Join(folder, "config.yaml"),
		[]string{"clients.file=" + filepath.Join(folder, "measured.yaml")}); err != nil {
		t.Fatal(err)
	}
	rows, err := record.Create(filepath.Join(folder, "run"), cfg.YAML())
	if err != nil {
		t.Fatal(err)
	}
	result, err := simulate.Run(t.Context(), cfg, simulate.Options{Rows: rows})
	if err := errors.Join(err, rows.Finish(result.Summary, result.Model)); err != nil {
		t.Fatal(err)
	}
	again, err := record.Open(filepath.Join(folder, "run"))
	if err != nil {
		t.Fatal(err)
	}
	return again
}
