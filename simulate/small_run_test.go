package simulate

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"weir/config"
)

// The slowest of the three clients in docs/data.md delivers two updates in 20 versions. The model
// learns its rows only if the default policy gives them their weight from the first update on.
// The page's Python test checks the same, but needs PyTorch.
func TestFlowersAreLearntInTwentyVersions(t *testing.T) {
	page, err := os.ReadFile("../docs/data.md")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for _, block := range regexp.MustCompile("(?s)```\\w+ (own.yaml|flowers.csv)\n(.*?)```").FindAllSubmatch(page, -1) {
		if err := os.WriteFile(filepath.Join(dir, string(block[1])), block[2], 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cfg, err := config.Load(filepath.Join(dir, "own.yaml"), nil)
	if err != nil {
		t.Fatal(err)
	}
	all := &rows{}
	if _, err := Run(t.Context(), cfg, Options{Rows: all}); err != nil {
		t.Fatal(err)
	}
	last := all.versions[len(all.versions)-1]
	if accuracy, _ := last.Metrics.Get("train_accuracy"); last.Version != 20 || accuracy < .8 {
		t.Errorf("accuracy %.3f at version %d, want five of six rows at version 20", accuracy, last.Version)
	}
}
