package simulate

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/config"
	"weir/record"
)

// folderRun is a simulation of a quadratic problem with a run folder.
type folderRun struct {
	t   *testing.T
	dir string
	cfg config.Config
}

// finishWithoutEnd makes the folder of a finished run as release 0.9.0 left it.
func finishWithoutEnd(t *testing.T, eventsPerCheckpoint int, sets ...string) folderRun {
	f := folderRun{t: t, dir: t.TempDir()}
	f.writeProblem(1)
	f.cfg = loadLine(t, append([]string{
		"problem={kind: quadratic, file: " + f.path("bowl.json") + "}", "clients.durations=[1, 1.7, 3.1]", "local={lr: 0.01, steps: 2}",
		"evaluate.every=5", "checkpoint.every=1h", "stop.versions=13",
	}, sets...)...)
	rec, err := record.Create(f.path("run"), f.cfg.WrittenForSimulation())
	if err != nil {
		t.Fatal(err)
	}
	options := Options{KeepsEnd: func(int64) bool { return false }, eventsPerCheckpoint: eventsPerCheckpoint}
	if _, err := f.run(rec, f.cfg, options); err != nil {
		t.Fatal(err)
	}
	return f
}

func (f folderRun) path(name string) string { return filepath.Join(f.dir, name) }

func (f folderRun) read(name string) []byte {
	text, err := os.ReadFile(f.path(name))
	if err != nil {
		f.t.Fatal(err)
	}
	return text
}

// writeProblem stands for other rules or an edited trainer: each curvature gives other versions.
func (f folderRun) writeProblem(curvature float64) {
	text := fmt.Appendf(nil, `{"A": [[[%[1]g]], [[%[1]g]], [[%[1]g]]], "c": [[0], [1], [2]], "theta0": [9]}`, curvature)
	if err := os.WriteFile(f.path("bowl.json"), text, 0o666); err != nil {
		f.t.Fatal(err)
	}
}

func (f folderRun) run(rec *record.Run, cfg config.Config, opt Options) (Result, error) {
	opt.Rows, opt.Sync, opt.Checkpoint = rec, rec.Sync, f.path("run/checkpoint.bin")
	result, err := Run(f.t.Context(), cfg, opt)
	if err != nil {
		return result, cmp.Or(rec.Close(), err)
	}
	return result, rec.Finish(result.Summary, result.Model)
}

// extend requires that the stored rows stay, and returns the warnings too.
func (f folderRun) extend(versions int) (result Result, warnings string, err error) {
	stored, storedUpdates := f.read("run/versions.csv"), f.read("run/updates.csv")
	rec, err := record.Reopen(f.path("run"))
	if err != nil {
		f.t.Fatal(err)
	}
	longer := f.cfg
	longer.Stop = config.Stop{Versions: versions}
	result, err = f.run(rec, longer, Options{
		Resume: true, EarlierStop: &f.cfg.Stop, EarlierRecord: f.path("run"), Warn: func(err error) { warnings += err.Error() },
	})
	if now := f.read("run/versions.csv"); !bytes.HasPrefix(now, stored) || !bytes.HasPrefix(f.read("run/updates.csv"), storedUpdates) {
		f.t.Errorf("the extension has replaced rows; the versions were\n%s\nand are\n%s", stored, now)
	}
	return result, warnings, err
}

func TestARunWithoutItsEndIsExtendedAsIfItHadIt(t *testing.T) {
	for _, policy := range everyPolicy {
		for _, eventsPerCheckpoint := range []int{0, 10} {
			f := finishWithoutEnd(t, eventsPerCheckpoint, "aggregate.kind="+policy)
			got, warnings, err := f.extend(20)
			f.cfg.Stop.Versions = 20
			whole, errWhole := Run(t.Context(), f.cfg, Options{})
			if cmp.Or(err, errWhole) != nil || got.Summary.ModelDigest != whole.Summary.ModelDigest ||
				strings.Contains(warnings, "another model") {
				t.Errorf("%s: the extended run has another model: %v, %v, %s", policy, err, errWhole, warnings)
			}
		}
	}
}

func TestARunThatRepeatsOtherwiseGoesOnFromItsStoredModel(t *testing.T) {
	for _, sets := range [][]string{nil, {"aggregate.kind=fedasync"}, {"compress.down={kind: topk, density: 1, values: bf16}"}} {
		f := finishWithoutEnd(t, 0, sets...)
		stored, err := record.ReadModel(f.path("run"))
		if err != nil {
			t.Fatal(err)
		}
		f.writeProblem(0.001) // the model now hardly moves
		got, warnings, err := f.extend(14)
		if err != nil || !strings.Contains(warnings, "goes on from the stored model of version 13") {
			t.Fatalf("%v: %v, with the warnings %q", sets, err, warnings)
		}
		if before, after := stored.X64[0], got.Model.X64[0]; before > 8.5 || math.Abs(after-before) > 0.01 {
			t.Errorf("%v: version 13 was %g, and version 14 is %g", sets, before, after)
		}
	}
}

func TestARepetitionThatEndsSoonerStillReachesTheStoredVersion(t *testing.T) {
	f := finishWithoutEnd(t, 0)
	f.cfg.Stop = config.Stop{Time: config.Duration(5e9)} // as if rounds had become slower
	if got, _, err := f.extend(20); err != nil || got.Summary.Versions != 20 {
		t.Errorf("%d versions: %v", got.Summary.Versions, err)
	}
}

func TestAFailedRepetitionLeavesTheFolderAsItWas(t *testing.T) {
	f := finishWithoutEnd(t, 0)
	summary, checkpoint := f.read("run/summary.json"), f.read("run/checkpoint.bin")
	f.writeProblem(1e200)
	_, _, err := f.extend(20)
	if !strings.Contains(fmt.Sprint(err), "its folder is unchanged") || !bytes.Equal(f.read("run/summary.json"), summary) ||
		!bytes.Equal(f.read("run/checkpoint.bin"), checkpoint) {
		t.Errorf("the error is %v", err)
	}
}
