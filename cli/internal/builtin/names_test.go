package builtin

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// enterEmptyFolder leaves the checkout, and returns the home folder.
func enterEmptyFolder(t *testing.T) string {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("XDG_CACHE_HOME", "")
	t.Chdir(t.TempDir())
	return home
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o666); err != nil {
		t.Fatal(err)
	}
}

// A new file of configs/ is unpacked too, whatever its extension, and a new YAML file has a name.
func TestAllShippedFilesAreBuiltIn(t *testing.T) {
	shipped, err := filepath.Abs("../../../configs")
	if err != nil {
		t.Fatal(err)
	}
	enterEmptyFolder(t)
	dir, err := unpackFiles()
	if err != nil {
		t.Fatal(err)
	}
	err = fs.WalkDir(os.DirFS(shipped), ".", func(name string, entry fs.DirEntry, err error) error {
		if name == "lab" { // scenarios of scripts/lab, which needs the repository
			return fs.SkipDir
		}
		if err != nil || entry.IsDir() || name == "configs.go" {
			return err
		}
		if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
			t.Errorf("configs/configs.go does not embed %s", name)
		}
		if short, isYAML := strings.CutSuffix(filepath.Base(name), extension); isYAML {
			if got, err := ResolveSweep(short, filepath.Dir(name) == "."); err != nil || got != filepath.Join(dir, name) {
				t.Errorf("%s resolves to %q, %v; want %s", short, got, err, name)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestOwnFilesWin(t *testing.T) {
	enterEmptyFolder(t)
	for _, name := range []string{"pipeline", "a9a/weir.yaml", "waterfill.yaml", "configs/slow-link.yaml", "mine.yaml"} {
		writeFile(t, name, "seed: 2")
	}
	for _, arg := range []string{"pipeline", "a9a", "-", "", "./mnist-cnn", "mnist-cnn.yaml", "team:17"} {
		one, err := ResolveConfig(arg)
		other, sweepErr := ResolveSweep(arg, false)
		if one != arg || other != arg || err != nil || sweepErr != nil {
			t.Errorf("%q resolves to %q, %v and %q, %v", arg, one, err, other, sweepErr)
		}
	}
	for name, want := range map[string]string{
		"waterfill": "(did you mean waterfill.yaml?)", "slow-link": "(did you mean configs/slow-link.yaml?)",
		"mine": "(did you mean mine.yaml?)", "co2": "weir sweep co2", "pipline": ", pipeline, ",
	} {
		if _, err := ResolveConfig(name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
}

func TestDamagedCacheIsRepaired(t *testing.T) {
	enterEmptyFolder(t)
	file, err := ResolveConfig("pipeline")
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, file, "")
	again, err := ResolveConfig("pipeline")
	if text, _ := os.ReadFile(file); err != nil || again != file || len(text) == 0 {
		t.Errorf("got %s with %d bytes, %v; want %s", again, len(text), err, file)
	}
}

func TestNamesWorkWithoutACache(t *testing.T) {
	home, temporary := enterEmptyFolder(t), t.TempDir()
	writeFile(t, filepath.Join(home, "file"), "")
	t.Setenv("HOME", filepath.Join(home, "file"))
	t.Setenv("TMPDIR", temporary)
	if file, err := ResolveConfig("pipeline"); err != nil || !strings.HasPrefix(file, temporary) || Abbreviate(file) != "pipeline" {
		t.Errorf("got %s, %v", file, err)
	}
	t.Setenv("TMPDIR", filepath.Join(home, "file"))
	if _, err := ResolveConfig("pipeline"); err == nil || !strings.Contains(err.Error(), "set HOME or TMPDIR") {
		t.Errorf("without a writable folder: %v", err)
	}
	if file, err := ResolveSweep("quickstart", true); err != nil || file != "quickstart" {
		t.Errorf("quickstart needs no folder, but got %s, %v", file, err)
	}
	t.Chdir(t.TempDir())
	writeFile(t, "quickstart.yaml", "seed: 2")
	if _, err := ResolveSweep("quickstart", true); err == nil || !strings.Contains(err.Error(), "did you mean quickstart.yaml?") {
		t.Errorf("beside the file of weir init: %v", err)
	}
}
