package scripts

import (
	"os/exec"
	"path/filepath"
	"testing"

	"weir/internal/suite"
)

// TestImage_Full runs a simulation, a cluster and a service in the file system of a release's image. It needs root, bubblewrap and Python.
func TestImage_Full(t *testing.T) {
	suite.Full(t)
	image := suite.Tool(t, "image.tar")
	script, err := filepath.Abs("testdata/image.sh")
	if err != nil {
		t.Fatal(err)
	}
	c := exec.Command("unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "bash", script, image)
	c.Dir = t.TempDir()
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out[max(0, len(out)-16000):])
	}
}
