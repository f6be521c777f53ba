package agent

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/zap"

	"weir/service/bundle"
	"weir/service/keeper"
)

func TestASiteKeepsWhatATrainerHasSaved(t *testing.T) {
	a := &agent{Config: Config{Dir: t.TempDir(), Log: zap.NewNop()}, runStates: map[uint64]*siteRunState{}}
	dir, o := keeper.RunFolder(a.Dir, 1), new(siteRunState)
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
		return path
	}
	o.ID, o.Code.Command = "review", []string{"python"}
	for _, name := range []string{"train.py", "lib/net.py", "best.pt"} {
		digest, _ := bundle.Digest(write("submitted/files/"+name, "first"))
		o.Code.Files = append(o.Code.Files, bundle.CodeFile{Name: name, Size: 5, Digest: digest})
	}
	for _, name := range []string{"best.pt", "out/site-1.pt", "lib/__pycache__/net.pyc"} {
		write("submitted/files/"+name, "later")
	}
	write(keeper.LogsFolder+"/log", "")
	a.runStates[1] = o
	a.cleanUpRun(1)
	var left []string
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, _ fs.DirEntry, err error) error {
		left = append(left, name)
		return err
	})
	if got := strings.Join(left, " "); err != nil || got != ". files files/best.pt files/out files/out/site-1.pt logs logs/log" {
		t.Errorf("the run's folder has %s: %v", got, err)
	}
}
