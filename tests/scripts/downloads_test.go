package scripts

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"weir/internal/suite"
)

// Documented commands that download more than a run of CI may: images of Go and Python, PyTorch, and Flower.
// They want podman, and a Python with torch and the package weir.
func TestDownloads_Full(t *testing.T) {
	suite.Full(t)
	if _, err := exec.LookPath("podman"); err != nil {
		t.Skip("needs podman, and downloads 1 GB")
	}
	path := filepath.Dir(binary(t)) + ":" + os.Getenv("PATH")
	for _, command := range []string{
		"podman build -f scripts/kubernetes/Containerfile -t weir:latest .",
		"podman build -f scripts/kubernetes/torch/Containerfile -t weir-torch:latest .",
		"python scripts/flower/handover.py",
		"python scripts/flower/rounds.py",
	} {
		t.Run(command, func(t *testing.T) {
			c := exec.Command("sh", "-c", command)
			c.Dir, c.Env = "../..", append(os.Environ(), "PATH="+path)
			out, err := c.CombinedOutput()
			t.Logf("%s", out)
			if err != nil {
				t.Error(err)
			}
		})
	}
}
