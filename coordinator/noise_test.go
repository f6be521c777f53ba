package coordinator

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"weir/config"
	"weir/coordinator/replay"
	"weir/record"
	"weir/replica"
)

const privateYAML = `
problem: {kind: learn, dataset: synthetic, model: {kind: logistic}}
clients: {count: 8, concurrency: 4, speed: {kind: fixed, median: 1s}}
local: {steps: 1}
privacy: {kind: client, clip: 0.1}
aggregate: {size: 2, separation: 3}
stop: {versions: 20}
`

var privateWorkers = map[string][]uint32{"worker-a": {0, 1, 2, 3}, "worker-b": {4, 5, 6, 7}}

// fixedSchedule makes the schedule, and so everything but the noise, the same in every run.
const fixedSchedule = "clients={count: 8, concurrency: 4, durations: [1, 1.1, 1.3, 1.7, 1.9, 2.3, 2.9, 3.1]}"

// noiseKeys returns the keys in the recorded log.
func (l *lab) noiseKeys() (keys [][]byte) {
	l.t.Helper()
	err := replay.Read(l.logs(), func(_ uint64, entry []byte) error {
		k, body, err := replica.OpenEntry(entry)
		if k == replica.NoiseKeyEntry {
			keys = append(keys, bytes.Clone(body))
		}
		return err
	})
	if err != nil {
		l.t.Fatal(err)
	}
	return keys
}

// agreedDigest returns the digest of the final model, which all nodes and a replay must have.
func (l *lab) agreedDigest() string {
	l.t.Helper()
	r, err := replay.Run(l.t.Context(), l.cfg, l.logs(), nil)
	if err != nil || r.Checked == 0 {
		l.t.Fatalf("the replay ends with %+v, %v", r, err)
	}
	for _, id := range l.ids {
		if s := l.summary(id); s.ModelDigest != r.Digest || s.Versions != r.Versions {
			l.t.Errorf("%s ends with version %d, %.12s, but the replay with %+v", id, s.Versions, s.ModelDigest, r)
		}
	}
	return r.Digest
}

// checkSeparation checks that the run did not stall, and that the closest two updates of any client
// are exactly the separation apart: a run that never reaches the limit proves nothing.
func (l *lab) checkSeparation(id string) {
	l.t.Helper()
	run, err := record.Open(filepath.Join(l.dir, id, "run"))
	if err != nil {
		l.t.Fatal(err)
	}
	if s := run.Summary; s.StoppedBy != "versions" { // a resting client that is selected blocks its slot
		l.t.Fatalf("%s: stopped by %s at version %d", id, s.StoppedBy, s.Versions)
	}
	minGap, lastVersions := run.Summary.Versions, map[int]uint64{}
	for _, u := range run.Updates {
		if u.Version == 0 {
			continue
		}
		if last := lastVersions[u.Client]; last > 0 {
			minGap = min(minGap, u.Version-last)
		}
		lastVersions[u.Client] = u.Version
	}
	if want := uint64(l.cfg.Aggregate.Separation); minGap != want {
		l.t.Errorf("%s: the closest updates of a client are %d versions apart, want %d", id, minGap, want)
	}
}

// Through failovers and snapshots, all nodes and a replay add the same noise, and keep the
// separation that it was planned for. Every leader has its own key, which appears in no record and
// no log line.
func TestNoiseAgreesAcrossFailovers(t *testing.T) {
	// A round lasts one version, so it is shorter than a rest, and every client is needed.
	cfg := loadConfig(t, privateYAML, "compress={kind: topk, feedback: ec}",
		"clients={count: 8, concurrency: 2, speed: {kind: fixed, median: 500ms}}", "aggregate.separation=4", "stop.time=1m")
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, 3)
		core, lines := observer.New(zap.DebugLevel)
		l.log, l.tune = zap.New(core), func(c *Config) { c.snapshotAfterBytes = 1 << 10 }
		l.begin(privateWorkers)
		for range 2 {
			time.Sleep(3 * time.Second)
			leader := l.leader()
			l.kill(leader)
			l.leader()
			l.startNode(leader)
		}
		l.end()
		l.agreedDigest()
		for _, id := range l.ids {
			l.checkSeparation(id)
		}
		keys := l.noiseKeys()
		slices.SortFunc(keys, bytes.Compare)
		if n := len(keys); n < 3 || len(slices.CompactFunc(keys, bytes.Equal)) != n {
			t.Fatalf("three leaders have committed %d keys, or the same key twice", n)
		}
		published := fmt.Sprint(lines.All())
		err := fs.WalkDir(os.DirFS(l.dir), "node-1/run", func(name string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() {
				published += read(t, filepath.Join(l.dir, name))
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		for _, key := range keys {
			for _, form := range []string{string(key), hex.EncodeToString(key), base64.RawStdEncoding.EncodeToString(key[:30])} {
				if strings.Contains(published, form) {
					t.Error("a record or a log line has a noise key")
				}
			}
		}
	})
}

// runPrivateLab runs a cluster to its end in dir, and returns the model's digest and the schedule.
func runPrivateLab(t *testing.T, cfg config.Config, dir string) (digest, schedule string) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, 1)
		l.dir, l.tune = dir, func(c *Config) { c.Resume = true }
		l.begin(privateWorkers)
		l.end()
		digest = l.agreedDigest()
		for line := range strings.Lines(l.file("node-1", "updates.csv")) {
			schedule += fmt.Sprintln(strings.Split(line, ",")[:3])
		}
	})
	return digest, schedule
}

// Neither the config nor a copy of all folders determines the noise of later versions.
func TestClustersAndRestoredCopiesDrawOtherNoise(t *testing.T) {
	whole := loadConfig(t, privateYAML, fixedSchedule)
	half, backup := loadConfig(t, privateYAML, fixedSchedule, "stop.time=8s"), t.TempDir()
	runPrivateLab(t, half, backup)
	restore := func() string {
		dir := t.TempDir()
		if err := os.CopyFS(dir, os.DirFS(backup)); err != nil {
			t.Fatal(err)
		}
		return dir
	}
	for name, newDir := range map[string]func() string{"new runs": t.TempDir, "restored copies": restore} {
		first, firstSchedule := runPrivateLab(t, whole, newDir())
		second, secondSchedule := runPrivateLab(t, whole, newDir())
		if firstSchedule != secondSchedule || strings.Count(firstSchedule, "\n") <= 40 {
			t.Fatalf("%s: the schedules differ or are short:\n%s\n%s", name, firstSchedule, secondSchedule)
		}
		if first == second {
			t.Errorf("%s: both have the same noise", name)
		}
	}
}

func TestRescueEndsAPrivateRunWithItsModel(t *testing.T) {
	cfg := loadConfig(t, privateYAML)
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, 1)
		l.begin(privateWorkers)
		time.Sleep(5 * time.Second)
		id := l.ids[0]
		l.kill(id)
		if _, err := Rescue(filepath.Join(l.dir, id), id); err != nil {
			t.Fatal(err)
		}
		l.startNode(id)
		l.end()
		l.agreedDigest()
		if s := l.summary(id); s.StoppedBy != "rescue" || s.Versions == 0 || s.Versions >= 20 || l.file(id, "model.safetensors") == "" {
			t.Errorf("stopped by %q after %d versions", s.StoppedBy, s.Versions)
		}
	})
}
