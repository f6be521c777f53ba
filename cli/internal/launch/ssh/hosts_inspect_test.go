package ssh

import (
	"os/exec"
	"testing"
)

func TestAShellWithTheNumberOfAnEndedProcessIsNotThatProcess(t *testing.T) {
	if _, err := exec.LookPath("ps"); err != nil {
		t.Skip(err)
	}
	script := "i=node-0; echo $$ >$i.pid; if " + isAliveCommand + "; then echo alive; else echo ./weir coordinator --id node-0 starts; fi"
	shell := exec.CommandContext(t.Context(), "sh", "-c", script)
	shell.Dir = t.TempDir()
	if out, err := shell.CombinedOutput(); err != nil || string(out) != "./weir coordinator --id node-0 starts\n" {
		t.Errorf("got %q and %v", out, err)
	}
}
