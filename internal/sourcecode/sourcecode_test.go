package sourcecode

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestCommandsHaveTheFilesThatTheyUse(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PYTHONPATH", "")
	for name, text := range map[string]string{
		"train.py":        "import os, a as b\n# import plot\ndef f():\n    from pkg import (\n  x, # (why)\n  deep)\n",
		"a.py":            "import train",
		"pkg/__init__.py": "", "pkg/deep.py": "from .near import *", "pkg/near.py": "", "pkg/__main__.py": "",
		"plot.py": "", "log.txt": "", "trainer": "\x7fELF", "go.sh": "exec python \"plot.py\"",
		"sub/far.py": "sys.path.insert(0, str(Path(__file__).parents[1] / 'lib'))\nimport tool", "lib/tool.py": "",
		"env/pyvenv.cfg": "", "env/bin/python": "", "env/x.py": "", "any.py": "importlib.import_module(name)",
	} {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	for command, want := range map[string]string{
		"env/bin/python train.py --log log.txt": "a.py pkg/__init__.py pkg/deep.py pkg/near.py train.py",
		"python -m pkg":                         "pkg/__init__.py pkg/__main__.py",
		"./trainer":                             "trainer",
		"sh go.sh":                              "go.sh plot.py",
		"python sub/far.py":                     "lib/tool.py sub/far.py",
		"python missing.py":                     "",
		"python any.py":                         "a.py any.py lib/tool.py pkg/__init__.py pkg/__main__.py pkg/deep.py pkg/near.py plot.py sub/far.py train.py",
	} {
		d := Programs{{Command: strings.Fields(command), Folder: dir}}.HashAll()
		if got := strings.Join(d.ListChanged(nil), " "); got != want {
			t.Errorf("%s: got %q, want %q", command, got, want)
		}
	}
}

func TestOnlyLoadedModulesIdentifyARun(t *testing.T) {
	dir, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	t.Setenv("PYTHONPATH", "")
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for name, text := range map[string]string{
		"train.py": "import late\nimport_module(name)", "net.py": "import layer", "layer.py": "", "plot.py": "", "path.py": "run_path(p)",
		"pyproject.toml": "serverapp = 'server:app'\nclientapp = \"net:app\"", "server.py": "",
	} {
		write(name, text)
	}
	if err := os.Symlink(dir, link); err != nil {
		t.Skip(err)
	}
	const all = "layer.py net.py path.py plot.py server.py train.py"
	for _, c := range []struct{ command, loaded, want string }{
		{"python train.py", "train.py net.py ../library.py", "layer.py net.py train.py"},
		{"python train.py", "plot.py", all}, // the report of another program
		{"python path.py", "path.py", all},
		{"python -m weir.flower", "net.py", "layer.py net.py pyproject.toml server.py"},
	} {
		var paths []string
		for name := range strings.FieldsSeq(c.loaded) {
			paths = append(paths, filepath.Join(dir, name))
		}
		p := Programs{{Command: strings.Fields(c.command), Folder: link}}
		if got := strings.Join(p.HashLoaded(paths).ListChanged(nil), " "); got != c.want {
			t.Errorf("%s: got %q, want %q", c.command, got, c.want)
		}
	}
	p := Programs{{Command: []string{"python", "train.py"}, Folder: dir}}
	everything, loaded := p.HashAll(), p.HashLoaded([]string{dir + "/train.py", dir + "/net.py"}) // release 0.6.0 recorded everything
	for _, c := range []struct{ edited, wantOfLoaded, wantOfEverything string }{
		{"new.py", "", ""},
		{"plot.py", "", "plot.py"},
		{"layer.py", "layer.py", "layer.py plot.py"},
		{"late.py", "late.py layer.py", "late.py layer.py plot.py"},
	} {
		write(c.edited, "edited = True")
		for want, recorded := range map[*string]Digests{&c.wantOfLoaded: loaded, &c.wantOfEverything: everything} {
			if got := strings.Join(p.HashAgain(recorded).ListChanged(recorded), " "); got != *want {
				t.Errorf("after writing %s, %q have changed, want %q", c.edited, got, *want)
			}
		}
	}
}

func FuzzListImports(f *testing.F) {
	f.Add("from . import (a,\n b as c); import d.e")
	f.Fuzz(func(t *testing.T, source string) {
		for _, module := range listImports(source) {
			if module == "" || strings.ContainsAny(module, " \n,#") {
				t.Errorf("%q imports %q", source, module)
			}
		}
	})
}

// A run has loaded train.py and parts/a.py. Each case says which later changes of the folder outdate that run.
func TestOnlyAFileThatCertainlyPlayedNoPartIsLeftOut(t *testing.T) {
	t.Setenv("PYTHONPATH", "")
	const byName = "import_module(name)\n"
	for _, c := range []struct{ name, source, command, mark, want string }{
		{"one process", byName, "python train.py", "", ""},
		{"a child process", byName, "python train.py", incompleteListMark, "parts/b.py"},
		{"a child before the import of weir", byName + "import multiprocessing", "python train.py", "", "parts/b.py"},
		{"a pool of processes", byName + "from concurrent.futures import ProcessPoolExecutor", "python train.py", "", "parts/b.py"},
		{"a pool of threads", byName + "from concurrent.futures import ThreadPoolExecutor", "python train.py", "", ""},
		{"threads of multiprocessing", byName + "from multiprocessing.pool import ThreadPool as Pool", "python train.py", "", ""},
		{"dummy processes", byName + "from multiprocessing.dummy import Pool", "python train.py", "", ""},
		{"both pools", byName + "from multiprocessing.pool import ThreadPool, Pool", "python train.py", "", "parts/b.py"},
		{"a module that is forgotten", byName + "del sys.modules[name]", "python train.py", "", "parts/b.py"},
		{"a script that runs first", "", "python prepare.py && python train.py", "", "parts/b.py"},
		{"a child, and no import by name", "import multiprocessing", "python train.py", incompleteListMark, ""},
		{"an optional module", `import_module("parts.new")`, "python train.py", "", "parts/new.py"},
		{"a search by pkgutil", byName + "iter_modules(path)", "python train.py", "", "parts/b.py parts/new.py"},
		{"a search by pattern", byName + `glob("*.py")`, "python train.py", "", "parts/b.py parts/new.py"},
		{"a search for data", byName + `glob("*.npz")`, "python train.py", "", ""},
	} {
		dir := t.TempDir()
		write := func(name, text string) {
			path := filepath.Join(dir, name)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		for name, text := range map[string]string{"train.py": c.source, "prepare.py": byName, "parts/a.py": "", "parts/b.py": ""} {
			write(name, text)
		}
		p := Programs{{Command: []string{"sh", "-c", c.command}, Folder: dir}}
		paths := []string{c.mark, filepath.Join(dir, "train.py"), filepath.Join(dir, "parts/a.py")}
		recorded := p.HashLoaded(paths)
		if presumed := p.ListPresumed(paths); slices.Contains(presumed, "parts/b.py") != strings.Contains(c.want, "parts/b.py") {
			t.Errorf("%s: %v are presumed", c.name, presumed)
		}
		trusting := Programs{{Command: p[0].Command, Folder: dir, TrustsModuleList: true}}
		trusted := trusting.HashLoaded(paths)
		if changed := p.HashAgain(recorded).ListChanged(recorded); len(changed) > 0 {
			t.Errorf("%s: %v have changed without an edit", c.name, changed)
		}
		write("parts/b.py", "edited = True")
		write("parts/new.py", "")
		if got := strings.Join(p.HashAgain(recorded).ListChanged(recorded), " "); got != c.want {
			t.Errorf("%s: %q have changed, want %q", c.name, got, c.want)
		}
		if changed := trusting.HashAgain(trusted).ListChanged(trusted); len(changed) > 0 && c.name != "an optional module" {
			t.Errorf("%s: %v have changed, although only loaded code counts", c.name, changed)
		}
	}
}

func TestAFileOfTheSameNameInAnotherFolderIsNoChange(t *testing.T) {
	t.Setenv("PYTHONPATH", "")
	trainer, rule := t.TempDir(), t.TempDir()
	for _, path := range []string{filepath.Join(trainer, "train.py"), filepath.Join(rule, "rule.py"), filepath.Join(rule, "train.py")} {
		if err := os.WriteFile(path, []byte("# "+path), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	p := Programs{{Command: []string{"python", "rule.py"}, Folder: rule}, {Command: []string{"python", "train.py"}, Folder: trainer}}
	if recorded := p.HashAll(); len(recorded) != 2 || p.HashAgain(recorded).Sum() != recorded.Sum() {
		t.Errorf("recorded %v, and found %v", recorded, p.HashAgain(recorded))
	}
}
