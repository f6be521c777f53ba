package scripts

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// TestImage runs a simulation, a cluster and a service in the file system of a release's image. It needs root, bubblewrap and Python.
func TestImage(t *testing.T) {
	if os.Getenv("WEIR_IMAGE") == "" {
		t.Skip("needs WEIR_IMAGE, the absolute path of the image that scripts/release wrote")
	}
	script, err := filepath.Abs("testdata/image.sh")
	if err != nil {
		t.Fatal(err)
	}
	c := exec.Command("unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "bash", script)
	c.Dir = t.TempDir()
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out[max(0, len(out)-16000):])
	}
}
