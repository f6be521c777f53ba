package launch

import (
	"bytes"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/cli/internal/delivery"
)

// writeTree makes files below dir. A text that begins with "-> " makes a symbolic link.
func writeTree(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(dir, name)
		err := os.MkdirAll(filepath.Dir(path), 0o777)
		if target, isLink := strings.CutPrefix(text, "-> "); err == nil && isLink {
			err = os.Symlink(target, path)
		} else if err == nil {
			err = os.WriteFile(path, []byte(text), 0o666)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// readTree returns what each file or link below the matching folders of dir leads to.
func readTree(dir, prefix string) map[string]string {
	files := map[string]string{}
	_ = fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && strings.HasPrefix(name, prefix) {
			text, _ := os.ReadFile(filepath.Join(dir, name))
			files[name] = string(text)
		}
		return err
	})
	return files
}

func TestAllThatAScriptHasWrittenIsDelivered(t *testing.T) {
	machine, source, run, large := t.TempDir(), t.TempDir(), t.TempDir(), strings.Repeat("w", 100_000)
	writeTree(t, source, map[string]string{"train.py": "code"})
	err := PipeData(func(w io.Writer) error {
		file := filepath.Join(source, "train.py")
		return WriteArchive(w, map[string]string{"files/train.py": file, "config.yaml": file})
	}, func(r io.Reader) error { return installFiles(r, filepath.Join(machine, ProjectFolder), false) })
	const own = "state/worker-0/trainers/0.files/"
	writeTree(t, machine, map[string]string{
		"weir": "", "keys/worker-0/key": "", "worker-0.pid": "", "project/files/__pycache__/a.pyc": "", own + "weir-script.json": "{}",
		own + "one/checkpoint": large, "project/files/experiments/one/model": "model", "project/files/trainers/notes": "notes",
		"project/results/final.pt": "final", "top.txt": "top", "project/files/near": "-> experiments/one/model",
		"project/files/beside": "-> ../results/final.pt", "project/files/absolute": "-> " + filepath.Join(machine, "top.txt"),
	})
	if err == nil {
		err = os.Link(filepath.Join(machine, own, "one/checkpoint"), filepath.Join(machine, "project/files/experiments/one/checkpoint"))
	}
	for _, suffix := range []string{".phases", ".begin", ".exit", ".stuck"} { // as the worker's results bring them
		writeTree(t, run, map[string]string{"files/worker-0/trainers/0" + suffix: ""})
	}
	var transfer bytes.Buffer
	if err == nil {
		err = WriteScriptFiles(&transfer, machine, "worker-0", []int{0})
	}
	if transfer.Len() >= 2*len(large) {
		t.Error("a file with two names has travelled twice")
	}
	for _, next := range []func() error{
		func() error { return ExtractArchive(&transfer, run) },
		func() error { return MakeLinks(run) },
		func() error { return GatherOutput(run, delivery.Script{Worker: "worker-0"}) },
	} {
		if err == nil {
			err = next()
		}
	}
	want := map[string]string{
		"output/one/checkpoint": large, "output/experiments/one/checkpoint": large, "output/experiments/one/model": "model",
		"output/trainers/notes": "notes", "output.parent/results/final.pt": "final", "output.parent.parent/top.txt": "top",
		"output/near": "model", "output/beside": "final", "output/absolute": "top",
	}
	if err == nil {
		err = os.RemoveAll(machine)
	}
	if got := readTree(run, OutputFolder); err != nil || !maps.Equal(got, want) {
		t.Errorf("got %q (%v)", slices.Sorted(maps.Keys(got)), err)
	}
}

func TestALinkIsMadeOnlyAmongTheScriptsFiles(t *testing.T) {
	for _, links := range []string{
		`{"Symbolic": {"summary.json": "x"}}`, `{"Symbolic": {"files/w/../../x": "x"}}`,
		`{"Symbolic": {"files/w/a": "../..", "files/w/a/x": "x"}}`,
		`{"Hard": {"files/w/a": "../secret"}}`,
	} {
		dir := t.TempDir()
		writeTree(t, dir, map[string]string{"files/w.links.json": links})
		if entries, _ := os.ReadDir(dir); MakeLinks(dir) == nil || len(entries) != 1 {
			t.Errorf("%s was accepted", links)
		}
	}
}

func TestASecondFetchKeepsTheBetterDelivery(t *testing.T) {
	good, bad := delivery.Script{Worker: "good"}, delivery.Script{Worker: "bad"}
	good.HasExited, good.IsComplete = true, true
	for _, order := range [][2]delivery.Script{{good, bad}, {bad, good}} {
		dirs := [2]string{t.TempDir(), t.TempDir()}
		for i, s := range order {
			writeTree(t, dirs[i], map[string]string{"output/" + s.Worker: s.Worker})
			if err := s.Write(dirs[i]); err != nil {
				t.Fatal(err)
			}
		}
		err := SettleOutput(dirs[1], dirs[0])
		got := readTree(dirs[0], "")
		maps.Copy(got, readTree(dirs[1], ""))
		chosen, _ := delivery.Read(dirs[1])
		if names := slices.Sorted(maps.Keys(got)); err != nil || chosen.Worker != "good" ||
			!slices.Equal(names, []string{delivery.File, "files/bad/bad", "output/good"}) {
			t.Errorf("after %s: %s is delivered, with %q (%v)", order[0].Worker, chosen.Worker, names, err)
		}
	}
}
