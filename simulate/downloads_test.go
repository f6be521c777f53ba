package simulate

import (
	"strings"
	"testing"

	"weir/config"
)

// However many versions a client has missed, a rounded version bounds its download. It costs no accuracy
// that a test of this size can see, and packing changes no bit.
func TestVersionFormatsShrinkDownloads(t *testing.T) {
	run := func(sets ...string) (share, loss float64, digest, warnings string) {
		cfg, err := config.New(append([]string{
			"problem={kind: learn, dataset: synthetic, model: {kind: mlp, hidden: [64]}}", "clients={count: 40, concurrency: 4}",
			"local.steps=2", "aggregate={kind: fedavg, memory: none}", "stop.versions=30", "evaluate.every=30",
		}, sets...)...)
		if err != nil {
			t.Fatal(err)
		}
		result, err := Run(t.Context(), cfg, Options{})
		if err != nil {
			t.Fatal(err)
		}
		s := result.Summary
		share = float64(s.Bytes.Down) / float64(s.Bytes.DownUncompressed)
		return share, s.Metrics["loss"].Final, s.ModelDigest, strings.Join(s.Warnings, " ")
	}
	share, exactLoss, _, _ := run("compress.down.kind=quant")
	if share < 0.8 {
		t.Errorf("int8 differences leave %.2f of the bytes", share)
	}
	for format, maxShare := range map[string]float64{"bf16": 0.51, "int8": 0.27} {
		share, loss, _, warnings := run("compress.down.format=" + format)
		if share > maxShare || loss > 1.01*exactLoss || warnings != "" {
			t.Errorf("%s: %.3f of the bytes, loss %v against %v, warnings %q", format, share, loss, exactLoss, warnings)
		}
	}
	const sparse = "compress={kind: topk, values: int2}"
	plainShare, _, plainDigest, _ := run(sparse)
	if share, _, digest, _ := run(sparse, "compress.down.format=packed"); digest != plainDigest || share > 0.8*plainShare {
		t.Errorf("packing gives %.2f of the bytes against %.2f, and the model %.8s against %.8s", share, plainShare, digest, plainDigest)
	}
	_, err := config.New("compress.kind=topk", "compress.down.format=packed")
	if err == nil || !strings.Contains(err.Error(), "int8 works") {
		t.Errorf("packing dense versions gives the error %v", err)
	}
}
