package scripts

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"weir/internal/suite"
)

// TestServiceInTheLab_Long plays the session of docs/runs.md with three servers and six sites, each on a
// host of its own: one refuses, one reviews late, one is off at first, one is behind a proxy, and
// one has a jail.
func TestServiceInTheLab_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	alone := []string{"--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"} // its processes end with it
	needs := "type ip tinyproxy c++ && test -c /dev/net/tun && bwrap --unshare-all --ro-bind / / --proc /proc true"
	if out, err := exec.Command("unshare", append(alone, "bash", "-c", needs)...).CombinedOutput(); err != nil {
		t.Skipf("wants root, iproute2, tinyproxy, bubblewrap and a C++ compiler: %v: %s", err, out)
	}
	here, err := filepath.Abs(".")
	if err != nil {
		t.Fatal(err)
	}
	c := exec.Command("unshare", append(alone, "bash", filepath.Join(here, "testdata", "service.sh"))...)
	c.Dir = t.TempDir()
	c.Env = append(os.Environ(), "WEIR="+binary(t), "SCRIPTS="+filepath.Join(here, scriptsDir),
		"HTTPS_PROXY=", "https_proxy=", "NO_PROXY=", "no_proxy=")
	out, err := c.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out[max(0, len(out)-16000):])
	}
	t.Logf("%s", bytes.Join(regexp.MustCompile(`(?m)^team:.*\n`).FindAll(out, -1), nil))
}
