package cli

import (
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"weir/cli/console"
	"weir/cli/internal/flower"
	"weir/config"
)

// What weir init writes is what the manual shows.
func TestInitWritesWhatTheManualShows(t *testing.T) {
	page, err := os.ReadFile("../python/README.md")
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{"train.py": starterTrainerSource, "train.yaml": starterConfigYAML} {
		if !strings.Contains(string(page), " "+name+"\n"+text+"```") {
			t.Errorf("python/README.md has another %s", name)
		}
	}
	own, err := config.Load("quickstart", nil)
	if err != nil {
		t.Fatal(err)
	}
	shipped, err := config.Load("../configs/quickstart.yaml", nil)
	if diff := cmp.Diff(string(shipped.YAML()), string(own.YAML())); err != nil || diff != "" {
		t.Errorf("configs/quickstart.yaml differs: %v\n%s", err, diff)
	}
}

func TestInitGivesScriptsTheMethodsOfSharedData(t *testing.T) {
	dir := t.TempDir()
	if err := (&initCmd{Dir: dir, Script: true}).Run(console.Terminal{Out: io.Discard}); err != nil {
		t.Fatal(err)
	}
	own, err := config.Load(filepath.Join(dir, "train.yaml"), nil)
	if err != nil {
		t.Fatal(err)
	}
	shipped, err := config.Load("../configs/shared-data.yaml", nil)
	if err != nil {
		t.Fatal(err)
	}
	listMethods := func(c config.Config) []any {
		return []any{c.Compress, c.Aggregate, c.Staleness, c.Selection, c.Outer, c.Local.StepRule()}
	}
	got, want := listMethods(own), listMethods(shipped)
	if !reflect.DeepEqual(got, want) || own.Stop.Steps == 0 || !own.Local.HasAutoOverlap() {
		t.Errorf("got %+v with %d steps, want %+v with a budget and overlap", got, own.Stop.Steps, want)
	}
}

// The config of weir init names the Python that pip installed weir for, whatever is on PATH.
func TestInitFindsPython(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	in := func(name string) string { return filepath.Join(dir, name) }
	for _, name := range []string{"my venv/weir", "system/python", "debian/python3", "go/weir"} {
		if err := os.MkdirAll(filepath.Dir(in(name)), 0o777); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(in(name), nil, 0o777); err != nil {
			t.Fatal(err)
		}
	}
	for link, target := range map[string]string{"my venv/python": "system/python", "go/linked": "my venv/weir"} {
		if err := os.Symlink(in(target), in(link)); err != nil {
			t.Skip(err)
		}
	}
	inVenv := strconv.Quote(in("my venv/python"))
	for _, c := range []struct{ name, self, path, want string }{
		{"not activated", "my venv/weir", "system", inVenv},
		{"activated", "my venv/weir", "my venv", "python"},
		{"linked by pipx", "go/linked", "system", inVenv},
		{"go install", "go/weir", "system", "python"},
		{"only python3", "go/weir", "debian", "python3"},
		{"no Python yet", "go/weir", "go", "python"},
	} {
		t.Setenv("PATH", in(c.path))
		if got := flower.PythonCommand(in(c.self)); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

func TestInitKeepsTheUsersOwnScript(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "train.py"), "mine")
	if err := (&initCmd{Dir: dir, Script: true}).Run(console.Terminal{Out: io.Discard}); err != nil {
		t.Fatal(err)
	}
	script, _ := os.ReadFile(filepath.Join(dir, "train.py"))
	if _, err := config.Load(filepath.Join(dir, "train.yaml"), nil); err != nil || string(script) != "mine" {
		t.Errorf("the script is %q, and the config gives %v", script, err)
	}
}
