package worker

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"weir/client"
	"weir/compress"
	"weir/config"
	_ "weir/internal/suite/seeded"
	"weir/protocol"
)

// someState is a client's state after two rounds under a rule with every kind of memory.
func someState(t *testing.T, random *rapid.T) (config.Config, *compress.Codec[float64], savedClient[float64]) {
	cfg := testConfig(t, func(c *config.Config) {
		c.Compress.Compressor, c.Compress.Feedback = compress.TopK{Share: compress.Share{K: 2, Values: compress.FP32}},
			compress.EControl{Eta: 0.25, ServerMemory: compress.PerClient}
	})
	codec, err := compress.NewCodec[float64](cfg.Compress, 7, cfg.Seed)
	if err != nil {
		t.Fatal(err)
	}
	s := savedClient[float64]{Client: client.Client[float64]{
		Codec: codec, Over: rapid.Uint64Max(1<<40).Draw(random, "over"),
		Memory: codec.NewMemory(3),
	}}
	encoder := codec.NewEncoder()
	for i := range rapid.IntRange(0, 2).Draw(random, "updates") {
		delta := rapid.SliceOfN(rapid.Float64Range(-1, 1), 7, 7).Draw(random, "delta")
		id := compress.ID{Client: 2, Seq: s.Over + uint64(i) + 1, Base: 9}
		frames, stats, err := encoder.Encode(nil, id, s.Memory, delta)
		if err != nil {
			t.Fatal(err)
		}
		s.Made(&client.Update{Seq: id.Seq, Base: id.Base, Report: protocol.Report{Norm: stats.Norm, Returned: i}, Frames: frames})
	}
	return cfg, codec, s
}

// fileOf is the file of client 2.
func fileOf(t testing.TB, run string, s savedClient[float64]) []byte {
	var b bytes.Buffer
	if err := s.writeTo(&b, run, 2); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestStateComesBackAsItWas(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		cfg, codec, s := someState(t, rt)
		dir := t.TempDir()
		file := fileOf(t, string(cfg.YAML()), s)
		if err := os.WriteFile(statePath(dir, 2), file, 0o644); err != nil {
			t.Fatal(err)
		}
		back, err := loadState(codec, dir, string(cfg.Shared()), 2)
		if err != nil {
			t.Fatal(err)
		}
		if again := fileOf(t, string(cfg.YAML()), *back); !slices.Equal(again, file) {
			rt.Error("it is written in other bytes")
		}
		if d := cmp.Diff(s.Pending, back.Pending); d != "" || back.Over != s.Over || back.Memory.Epoch() != 3 {
			rt.Errorf("got %+v: %s", back, d)
		}
	})
}

// No byte of a file can be changed or be missing without being noticed, and the fault says what to
// do.
func TestDamagedStateIsNamed(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		cfg, codec, s := someState(t, rt)
		file := fileOf(t, string(cfg.YAML()), s)
		at := rapid.IntRange(0, len(file)-1).Draw(rt, "at")
		if rapid.Bool().Draw(rt, "cut") {
			file = file[:at]
		} else {
			file[at] ^= 1 << rapid.IntRange(0, 7).Draw(rt, "bit")
		}
		dir := t.TempDir()
		if err := os.WriteFile(statePath(dir, 2), file, 0o644); err != nil {
			t.Fatal(err)
		}
		_, err := loadState(codec, dir, string(cfg.Shared()), 2)
		if !errors.Is(err, ErrState) || !strings.Contains(err.Error(), filepath.Join(dir, "client-2.state")) ||
			!strings.Contains(err.Error(), "remove it") {
			rt.Errorf("got %v", err)
		}
	})
}

func TestStateOfAnotherRun(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		cfg, codec, s := someState(t, rt)
		dir := t.TempDir()
		if err := os.WriteFile(statePath(dir, 2), fileOf(t, string(cfg.YAML()), s), 0o644); err != nil {
			t.Fatal(err)
		}
		cfg.Local.LR = 0.5
		_, err := loadState(codec, dir, string(cfg.Shared()), 2)
		if !errors.Is(err, ErrState) || !strings.Contains(err.Error(), "local.lr: 0.5 here, 0.05 in the run") {
			rt.Errorf("got %v", err)
		}
		if s, err := loadState(codec, dir, string(cfg.Shared()), 3); s != nil || err != nil {
			rt.Errorf("a client without a file has %v, %v", s, err)
		}
	})
}
