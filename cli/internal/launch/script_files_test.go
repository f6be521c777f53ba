package launch

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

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
		"project/files/.weir-lock-turn": "",
		"project/results/final.pt":      "final", "top.txt": "top", "project/files/near": "-> experiments/one/model",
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

// deliver brings what a script has written on a machine into the output of a new run folder.
func deliver(t *testing.T, machine string) (output string) {
	t.Helper()
	run := t.TempDir()
	err := FetchArchive(func(w io.Writer) error { return WriteScriptFiles(w, machine, "worker-0", nil) }, run)
	if err = cmp.Or(err, MakeLinks(run), GatherOutput(run, delivery.Script{Worker: "worker-0"})); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(run, OutputFolder)
}

func TestDeliveredFilesKeepTheirTimesAndModes(t *testing.T) {
	machine := t.TempDir()
	dir := filepath.Join(machine, "project/files")
	writeTree(t, dir, map[string]string{"private": "", "tool": "", "step-9/model": "", "step-9/latest": "-> model"})
	modes := map[string]fs.FileMode{"private": 0o600, "tool": 0o750, "step-9": 0o700, "step-9/model": 0o444, "empty": 0o755}
	written, err := time.Unix(1_700_000_000, 123_000_000), os.Mkdir(filepath.Join(dir, "empty"), 0o777)
	for name, mode := range modes {
		err = cmp.Or(err, os.Chmod(filepath.Join(dir, name), mode), os.Chtimes(filepath.Join(dir, name), written, written))
	}
	if err != nil {
		t.Fatal(err)
	}
	output := deliver(t, machine)
	for name, mode := range modes {
		if info, err := os.Stat(filepath.Join(output, name)); err != nil {
			t.Error(err)
		} else if info.Mode().Perm() != mode || !info.ModTime().Equal(written) {
			t.Errorf("%s has the mode %o and the time %v", name, info.Mode().Perm(), info.ModTime())
		}
	}
}

func TestFilesWithOddNamesAreDelivered(t *testing.T) {
	machine, files := t.TempDir(), map[string]string{strings.Repeat("n", 255): "long", "trainers": "like weir's folder"}
	if runtime.GOOS == "linux" { // other systems refuse such names
		files["caf\xe9/model"], files["caf\xe9/best"] = "Latin-1", "-> model"
	}
	writeTree(t, filepath.Join(machine, "project/files"), files)
	output := deliver(t, machine)
	for name, want := range files {
		if got, err := os.ReadFile(filepath.Join(output, name)); string(got) != strings.Replace(want, "-> model", "Latin-1", 1) {
			t.Errorf("%q has %q: %v", name, got, err)
		}
	}
}

func TestALocalErrorIsNoMissingMachine(t *testing.T) {
	dir := t.TempDir()
	writeTree(t, dir, map[string]string{"taken": ""})
	err := FetchArchive(func(w io.Writer) error { return newSender(w).finish(nil, false) }, filepath.Join(dir, "taken"))
	if !errors.Is(err, ErrNotStored) || errors.As(WrapMissing(err), new(*MissingResults)) {
		t.Errorf("a folder that cannot be made gives %v", err)
	}
	if err := FetchArchive(CopyFile(filepath.Join(dir, "absent")), dir); err == nil || errors.Is(err, ErrNotStored) {
		t.Errorf("a sender's error gives %v", err)
	}
}

func TestOnlyAWholeDeliveryRemovesEarlierCopies(t *testing.T) {
	earlier := map[string]string{
		"files/worker-0/best.pt": "old", "files/worker-0/trainers/0.files/checkpoint": "old", "files/worker-1.parent/final.pt": "old",
		"files/worker-0/trainers/0.log": "log",
	}
	for isWhole, want := range map[bool]int{false: len(earlier), true: 1} {
		incoming, dir, script := t.TempDir(), t.TempDir(), delivery.Script{Worker: "worker-0"}
		script.HasExited, script.IsComplete = true, isWhole
		writeTree(t, dir, earlier)
		err := cmp.Or(script.Write(incoming), SettleOutput(incoming, dir))
		if got := readTree(dir, savedFilesFolder); err != nil || len(got) != want || got["files/worker-0/trainers/0.log"] != "log" {
			t.Errorf("whole %t: %q are left: %v", isWhole, got, err)
		}
	}
}
