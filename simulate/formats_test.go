package simulate

import (
	"context"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"weir/config"
	"weir/ledger"
)

var rewrite = flag.Bool("rewrite", false, "write testdata/*.checkpoint, which later builds must read")

// A run that the first release began continues by its rules. Its checkpoint is of version 180, and
// the digest is the one with which the first release ended the run.
func TestContinuesByTheRulesOfTheFirstRelease(t *testing.T) {
	const digest = "4695e038fb4b201bcfb5b2258b8e6e92b7a098b1a6c70a3dd9e025aa536d9ee3"
	cfg, err := config.Load("testdata/released/config.yaml", nil)
	if err != nil {
		t.Fatal(err)
	}
	begun, err := os.ReadFile("testdata/released/checkpoint.bin")
	if err != nil {
		t.Fatal(err)
	}
	opt := Options{Checkpoint: filepath.Join(t.TempDir(), "checkpoint.bin"), Resume: true}
	if err := os.WriteFile(opt.Checkpoint, begun, 0o600); err != nil {
		t.Fatal(err)
	}
	// This build is interrupted, too: what it saves keeps the rules.
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	opt.Progress = func(p Progress) {
		if p.Row.Version == 300 {
			cancel()
		}
	}
	if _, err := Run(ctx, cfg, opt); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	opt.Progress = nil
	r, err := Run(t.Context(), cfg, opt)
	if err != nil || r.Summary.Versions != 600 || r.Summary.ModelDigest != digest {
		t.Errorf("version %d is %s, the first release made %s: %v", r.Summary.Versions, r.Summary.ModelDigest, digest, err)
	}
	if r, err = Run(t.Context(), cfg, Options{}); err != nil || r.Summary.ModelDigest == digest {
		t.Errorf("a new run follows old rules: %v", err)
	}
}

// A run continues from a checkpoint that an earlier build left, and ends as an uninterrupted one.
func TestContinuesTheRunOfAnEarlierBuild(t *testing.T) {
	for name, sets := range map[string][]string{
		"compressed": {"compress={kind: topk, k: 5, feedback: econtrol}"},
		"pipeline":   {"compress={kind: topk, k: 5}", "local.pipeline=1", "clients.concurrency=20", "clients.dropout=0"},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := load(t, "small.yaml", append(sets, "problem={kind: none, dim: 30}", "clients.speed.median=1s", "stop.versions=20")...)
			cfg = cfg.UnderRules(ledger.RulesV5) // the checkpoint's
			written := filepath.Join("testdata", name+".checkpoint")
			if *rewrite {
				ctx, cancel := context.WithCancel(context.Background())
				defer cancel()
				opt := Options{Checkpoint: written, Progress: func(p Progress) {
					if p.Row.Version == 8 {
						cancel()
					}
				}}
				if _, err := Run(ctx, cfg, opt); !errors.Is(err, context.Canceled) {
					t.Fatal(err)
				}
			}
			want, err := Run(context.Background(), cfg, Options{})
			if err != nil {
				t.Fatal(err)
			}
			b, err := os.ReadFile(written)
			if err != nil {
				t.Fatal(err)
			}
			opt := Options{Checkpoint: filepath.Join(t.TempDir(), "checkpoint.bin"), Resume: true}
			if err := os.WriteFile(opt.Checkpoint, b, 0o600); err != nil {
				t.Fatal(err)
			}
			got, err := Run(context.Background(), cfg, opt)
			if err != nil {
				t.Fatal(err)
			}
			got.Summary.WallSeconds = want.Summary.WallSeconds
			// The checkpoint's build did not measure steps, discounts and dropouts, and listed no lost rounds.
			want.Summary.Staleness.Discount, want.Summary.Updates.Dropouts, got.Summary.Outer = nil, 0, want.Summary.Outer
			want.Summary.LostRounds, got.Summary.LostRounds = nil, nil
			if diff := cmp.Diff(want.Summary, got.Summary); diff != "" {
				t.Errorf("-uninterrupted +continued:\n%s", diff)
			}
		})
	}
}
