package launch

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"weir/config"
	"weir/ledger"
	"weir/service/bundle"
)

func TestALaunchOfAReleaseCanBeRepeated(t *testing.T) {
	file := filepath.Join(t.TempDir(), "run.yaml")
	if err := os.WriteFile(file, []byte("{aggregate: {kind: fedfix}, staleness: {kind: gap}}"), 0o600); err != nil {
		t.Fatal(err)
	}
	// Before format 3, the digest covered weir's defaults too.
	for release, isRepeatable := range map[string]bool{"76141677": false, "eaef009d": false, "a2a0ebf1": true, "198f5f89": true} {
		dir := t.TempDir()
		err := os.CopyFS(dir, os.DirFS("testdata/released/"+release))
		old, openErr := Open(dir)
		if err = errors.Join(err, openErr); err != nil {
			t.Fatal(err)
		}
		old.Source = filepath.Dir(file)
		if err := old.Save(); err != nil {
			t.Fatal(err)
		}
		for _, sets := range [][]string{nil, {"seed=2"}, {"seed=1"}} {
			cfg, err := config.Load(file, sets)
			if err != nil {
				t.Fatal(err)
			}
			project, err := PackRun(file, cfg, old.Spec, func(_, _ string) bool { return false })
			if err != nil {
				t.Fatal(err)
			}
			if _, err := Create(dir, old.Spec, old.Plan, project, nil); (err == nil) != (sets == nil && isRepeatable) {
				t.Errorf("%s with the changes %q: %v", release, sets, err)
			}
		}
	}
}

// The digest is part of the format, so no change of a default or a comment may reach it.
func TestTheDigestCoversOnlyWhatTheUserWrote(t *testing.T) {
	dir := t.TempDir()
	writeTestFiles(t, dir, map[string]string{
		"run.yaml": "{problem: {kind: program, command: [python, train.py], args: {a: {b: 1}}}, staleness: {kind: gap}, local: {lr: 1e-2}}",
	})
	cfg, err := config.Load(dir+"/run.yaml", nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, rules := range []ledger.Rules{ledger.RulesV6, ledger.NewestRules} {
		b, err := bundle.Pack(dir+"/run.yaml", cfg.UnderRules(rules))
		text, formatErr := formatWrittenSettings(b.Config())
		const want = `"local.lr" "0.01"
"name" "run"
"problem.args.a.b" "1"
"problem.command" "[python train.py]"
"problem.folder" "files"
"problem.kind" "program"
"staleness.kind" "gap"`
		if err = errors.Join(err, formatErr); err != nil || text != want {
			t.Errorf("rules %d: %v\n%s", rules, err, text)
		}
	}
}

func writeTestFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestWhatTravelsAndWhatComesBack(t *testing.T) {
	root, outside := t.TempDir(), t.TempDir()
	writeTestFiles(t, outside, map[string]string{"pkg/__init__.py": "code", "data/rows": "data"})
	writeTestFiles(t, root, map[string]string{
		"run.yaml": "problem: {kind: program, command: [python, train.py], start: runs/a/model.safetensors}", "train.py": "code",
		"runs/a/model.safetensors": "model", ".env": "secret", "nested/lib/net.py": "code", "nested/.gitignore": "big",
		"nested/big": "data",
	})
	err := errors.Join(exec.Command("git", "init", "--quiet", root+"/nested").Run(), os.Mkdir(root+"/outputs", 0o700),
		os.Symlink(outside+"/pkg", root+"/pkg"), os.Symlink(outside+"/data", root+"/data"))
	if err != nil {
		t.Skipf("needs git and links: %v", err)
	}
	cfg, err := config.Load(root+"/run.yaml", nil)
	if err != nil {
		t.Fatal(err)
	}
	for kind, leftOut := range map[Kind]string{SSHRun: "[.env data nested/big runs]", SlurmRun: "[.env data nested/big outputs runs]"} {
		project, err := PackRun(root+"/run.yaml", cfg, Spec{Kind: kind}, func(_, _ string) bool { return false })
		if err != nil || fmt.Sprint(project.leftOut) != leftOut {
			t.Fatalf("%s leaves out %v: %v", kind, project.leftOut, err)
		}
		dir := t.TempDir()
		if err := PipeData(project.write, func(r io.Reader) error { return installFiles(r, dir, true) }); err != nil {
			t.Fatal(err)
		}
		copied, saved, private := map[string]string{}, map[string]string{}, map[string]string{}
		there, err := config.Load(dir+"/config.yaml", nil)
		_, noOutputs := os.Stat(dir + "/files/outputs")
		if err = errors.Join(err, noOutputs, addTree(copied, "", dir, nil)); err != nil ||
			copied["start.safetensors"] != string(there.Problem.Start) ||
			copied["files/nested/lib/net.py"] == "" || copied["files/pkg/__init__.py"] == "" || copied["files/.env"] != "" {
			t.Errorf("%s copies %v: %v", kind, ListSortedKeys(copied), err)
		}
		writeTestFiles(t, dir, map[string]string{"files/final.pt": "result"})
		past := time.Unix(1e9, 0) // as after a copy that keeps the time
		err = errors.Join(os.Chtimes(dir+"/files/final.pt", past, past), addSavedFiles(saved, "w", dir, false),
			addSavedFiles(private, "w", dir, true))
		if got := fmt.Sprint(ListSortedKeys(saved), ListSortedKeys(private)); err != nil || got != "[files/w/final.pt] [files/w.withheld]" {
			t.Errorf("%s fetches %s: %v", kind, got, err)
		}
	}
}

func TestAnUpdateAppliesOnlyTheUsersEdits(t *testing.T) {
	root, there := t.TempDir(), t.TempDir()
	writeTestFiles(t, root, map[string]string{
		"run.yaml": "problem: {kind: program, command: [python, train.py]}", "train.py": "typo", "old.py": "code", "best.pt": "untrained",
	})
	cfg, err := config.Load(root+"/run.yaml", []string{"seed=7"})
	send := func() Project {
		project, packErr := PackRun(root+"/run.yaml", cfg, Spec{}, func(_, _ string) bool { return false })
		if err = errors.Join(err, packErr); err == nil {
			err = PipeData(project.write, func(r io.Reader) error { return installFiles(r, there, false) })
		}
		if err != nil {
			t.Fatal(err)
		}
		return project
	}
	l, err := Create(t.TempDir(), Spec{Kind: SlurmRun, Nodes: 1}, Plan{}, send(), func(*Launch, Project) error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	firstConfig, _ := os.ReadFile(there + "/config.yaml")
	writeTestFiles(t, there, map[string]string{"files/best.pt": "trained", "files/log.txt": "lines"})
	writeTestFiles(t, root, map[string]string{"train.py": "code", "new.py": "code", "run.yaml": "seed: 8"})
	cfg, err = l.LoadSourceConfig()
	err = errors.Join(err, os.Remove(root+"/old.py"))
	send()
	for name, want := range map[string]string{
		"files/train.py": "code", "files/new.py": "code", "files/old.py": "", "files/best.pt": "trained",
		"config.yaml": string(firstConfig),
	} {
		if got, _ := os.ReadFile(filepath.Join(there, name)); string(got) != want {
			t.Errorf("%s has %q, want %q", name, got, want)
		}
	}
	saved := map[string]string{}
	if err := addSavedFiles(saved, "w", there, false); err != nil ||
		fmt.Sprint(ListSortedKeys(saved)) != "[files/w/best.pt files/w/log.txt]" {
		t.Errorf("the trainer's files are %v: %v", saved, err)
	}
}
