package scripts

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestJailNamesAHiddenInterpreter(t *testing.T) {
	if out, err := exec.Command("bwrap", "--unshare-all", "--ro-bind", "/", "/", "--proc", "/proc", "true").CombinedOutput(); err != nil {
		t.Skipf("needs bubblewrap: %v: %s", err, out)
	}
	venv, base := t.TempDir(), t.TempDir()
	python, target := filepath.Join(venv, "python"), filepath.Join(base, "python3")
	script := []byte("#!/bin/sh\ngetent hosts localhost\n")
	if err := errors.Join(os.WriteFile(target, script, 0o755), os.Symlink(target, python)); err != nil {
		t.Fatal(err)
	}
	const jail = scriptsDir + "jail"
	if out, err := exec.Command(jail, venv, "--", python).CombinedOutput(); err == nil || !strings.Contains(string(out), target) {
		t.Errorf("without the interpreter's folder: %v: %s", err, out)
	}
	out, err := exec.Command(jail, venv, base, "--", python).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "localhost") {
		t.Errorf("with it: %v: %s", err, out)
	}
}
