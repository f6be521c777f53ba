package scripts

import (
	"os/exec"
	"path/filepath"
	"testing"

	"weir/internal/suite"
)

// TestClusterOverSSH_Full runs scripts/cluster against Debian's sshd.
func TestClusterOverSSH_Full(t *testing.T) {
	suite.Full(t)
	sshd := suite.Tool(t, "sshd")
	python, err := exec.LookPath("python")
	if err != nil {
		t.Fatal(err)
	}
	repository, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	b := newBash(t, "testdata/sshd.sh", "SSHD="+sshd, "WEIR="+binary(t), "PYTHON="+python,
		"PYTHONPATH="+filepath.Join(repository, "python"))
	script := b.script
	b.script = "unshare"
	t.Log(b.run(t, "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "timeout", "1500", script))
}
