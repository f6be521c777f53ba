package local

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"weir/config"
	"weir/record"
)

// The model of a failed extension must not replace that of the finished run.
func TestAnExtensionKeepsTheFinalModel(t *testing.T) {
	dir := t.TempDir()
	model := filepath.Join(dir, "model.safetensors")
	for _, reason := range []string{"versions", "error"} {
		var c Cluster
		c.Dir, c.Config, c.Finished = dir, config.Default(), true
		err := errors.Join(os.RemoveAll(model), os.WriteFile(model, []byte(reason), 0o666),
			os.WriteFile(filepath.Join(dir, "summary.json"), []byte(`{"stopped_by": "`+reason+`"}`), 0o666), c.ApplyStopConditions())
		if kept, _ := os.ReadFile(filepath.Join(dir, record.ModelBackupFile)); err != nil || string(kept) != "versions" {
			t.Errorf("after a stop by %s, the backup is %q: %v", reason, kept, err)
		}
	}
}
