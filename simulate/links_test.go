package simulate

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"testing"

	"weir/config"
)

// loadWithLinks returns a run of eight clients with rounds of about 0.1 s, two on each of four
// workers. A model takes 0.1 s at 8 Mbit/s.
func loadWithLinks(t *testing.T, links string, sets ...string) config.Config {
	t.Helper()
	machines, dir := "seed: 0\n"+links+"\nmachines:\n", t.TempDir()
	for i := range 8 {
		machines += fmt.Sprintf("- {worker: w%d, rounds: [[0, %g, 0, 0]]}\n", i/2, 0.1+float64(i)/1e4)
	}
	for name, text := range map[string]string{
		"machines.yaml": machines,
		"run.yaml":      "problem: {kind: none, dim: 25000}\nclients: {count: 8, concurrency: 0, file: machines.yaml}\nstop: {time: 30s}\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cfg, err := config.Load(filepath.Join(dir, "run.yaml"), sets)
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func TestSharedLinksLimitThroughput(t *testing.T) {
	for _, c := range []struct {
		links, policy string
		want          float64 // updates per second
	}{
		{"nodes: {link: 8Mbit}", "fedasync", 10},                              // the uploads fill the link
		{"nodes: {link: 8Mbit}", "fedavg", 8 / (0.4 + 0.1 + 0.8)},             // four downloads, training, eight uploads
		{"nodes: {count: 3, link: 8Mbit}", "fedasync", 5},                     // each update goes to two followers
		{"nodes: {count: 3, link: 8Mbit}", "fedavg", 8 / (0.2 + 0.4/3 + 0.9)}, // only the sum goes to them
		{"workers: [{name: w1, up: 2Mbit, down: 8Mbit}]", "fedavg", 8 / (0.1 + 0.1 + 0.8)},
	} {
		r, err := Run(t.Context(), loadWithLinks(t, c.links, "aggregate.kind="+c.policy), Options{})
		if err != nil {
			t.Fatal(err)
		}
		if got := float64(r.Summary.Updates.Admitted) / r.Summary.VirtualSeconds; math.Abs(got/c.want-1) > 0.06 {
			t.Errorf("%s, %s: %.2f updates per second, want %.2f", c.links, c.policy, got, c.want)
		}
	}
}

// Checkpoints and cancelled rounds meet transfers in every state.
func TestResumeOnSharedLinks(t *testing.T) {
	for _, set := range []string{"aggregate.kind=fedavg", "staleness.cutoff=3", "compress.kind=topk"} {
		cfg := loadWithLinks(t, "nodes: {count: 3, link: 8Mbit}\nworkers: [{name: w1, up: 1Mbit}]",
			"aggregate.kind=fedasync", "stop={time: 0, versions: 20}", set)
		whole, broken := &rows{}, &rows{}
		want, err := Run(t.Context(), cfg, Options{Rows: whole})
		if err != nil {
			t.Fatal(err)
		}
		opt := Options{Rows: broken, Checkpoint: filepath.Join(t.TempDir(), "checkpoint.bin")}
		var got Result
		for err = context.Canceled; errors.Is(err, context.Canceled); opt.Resume = true {
			ctx, cancel := context.WithCancel(t.Context())
			broken.after = func(int) { cancel() }
			got, err = Run(ctx, cfg, opt)
			cancel()
		}
		if err != nil || got.Summary.ModelDigest != want.Summary.ModelDigest || fmt.Sprint(broken.updates) != fmt.Sprint(whole.updates) {
			t.Errorf("%s: the resumed run differs; error %v", set, err)
		}
	}
}

func TestPipelinedClientsDivideSharedLinks(t *testing.T) {
	r, err := Run(t.Context(), loadWithLinks(t, "nodes: {link: 8Mbit}", "aggregate.kind=fedasync", "local.pipeline=1"), Options{})
	if err != nil {
		t.Fatal(err)
	}
	if got := float64(r.Summary.Updates.Admitted) / r.Summary.VirtualSeconds; got > 10 || got < 5 {
		t.Errorf("%.2f updates per second on a link that carries 10", got)
	}
}
