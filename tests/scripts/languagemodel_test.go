package scripts

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"weir/internal/suite"
)

// The documented commands for a GPT across sites start a dozen processes with torch each. They need
// the data set shakespeare in WEIR_DATA, and a Python with torch and the package weir.
func TestLanguageModelCommands_Full(t *testing.T) {
	suite.Full(t)
	suite.Data(t, "shakespeare")
	if exec.Command("python", "-c", "import torch, weir").Run() != nil {
		t.Skip("needs a python with torch and weir")
	}
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Dir(binary(t)) + ":" + os.Getenv("PATH")
	for _, command := range []string{
		`weir up "$ROOT"/examples/gpt-shakespeare/sites.yaml --set stop.versions=2`,
		`weir sweep "$ROOT"/examples/gpt-shakespeare/overlap.yaml --over local.overlap=0,16 --seeds 1 --set stop.versions=2`,
		`weir sweep "$ROOT"/examples/gpt-shakespeare/sparseloco-sweep.yaml --seeds 1 --set stop.versions=2`,
	} {
		t.Run(command, func(t *testing.T) {
			c := exec.Command("sh", "-c", command)
			c.Dir, c.Env = t.TempDir(), append(os.Environ(), "PATH="+path, "ROOT="+root)
			out, err := c.CombinedOutput()
			t.Logf("%s", out)
			if err != nil {
				t.Error(err)
			}
		})
	}
}
