package cli

import (
	"path/filepath"
	"testing"

	"weir/cli/internal/launch"
)

func TestAWaitAfterAnInterruptWritesTheFolderOfWeirRun(t *testing.T) {
	l, out := &launch.Launch{Dir: t.TempDir(), Spec: launch.Spec{Name: "train-6"}}, filepath.Join(t.TempDir(), "runs", "train-6")
	err := l.Save()
	if err == nil {
		err = recordOut(l.Dir, out, "weir run")
	}
	if l, _ = launch.Open(l.Dir); err != nil {
		t.Fatal(err)
	}
	if got, err := new(launchFetchCmd).chooseFolder(l); got != out {
		t.Errorf("%s, %v", got, err)
	}
	if got, _ := (&launchFetchCmd{Out: "mine"}).chooseFolder(l); got != "mine" {
		t.Error(got)
	}
}
