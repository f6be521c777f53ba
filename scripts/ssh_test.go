package scripts

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// TestClusterOverSSH runs scripts/cluster against Debian's sshd. CONTRIBUTING.md says how to set WEIR_SSHD.
func TestClusterOverSSH(t *testing.T) {
	if os.Getenv("WEIR_SSHD") == "" {
		t.Skip("set WEIR_SSHD")
	}
	python, err := exec.LookPath("python")
	if err != nil {
		t.Fatal(err)
	}
	repository, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	b := newBash(t, "testdata/sshd.sh", "WEIR="+binary(t), "PYTHON="+python, "PYTHONPATH="+filepath.Join(repository, "python"))
	script := b.script
	b.script = "unshare"
	t.Log(b.run(t, "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "timeout", "1500", script))
}
