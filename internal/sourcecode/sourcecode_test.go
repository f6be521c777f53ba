package sourcecode

import (
	"errors"
	"os"
	"path/filepath"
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
		d := Digests{}
		d.AddCommand(strings.Fields(command), dir)
		if got := strings.Join(d.ListChanged(nil), " "); got != want {
			t.Errorf("%s: got %q, want %q", command, got, want)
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
