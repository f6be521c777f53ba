package bundle

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/config"
)

func TestWhatTravelsToSites(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"run.yaml": "problem: {kind: program, command: [python, t.py]}\n", "t.py": "", ".env": "TOKEN=1", "lib/.env.local": "",
		"runs/first-1/model.safetensors": "", "start.safetensors": "", "ignored.safetensors": "", ".gitignore": "ignored.*\n",
	} {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ set, travels, refused string }{
		{set: "seed=1", travels: ".gitignore start.safetensors t.py"},
		{set: "problem.start=" + dir + "/start.safetensors", travels: ".gitignore start.safetensors t.py"},
		{set: "problem.command=[dotenv, -f, .env, run, python, t.py]", travels: ".env .gitignore start.safetensors t.py"},
		{set: "problem.start=" + dir + "/runs/first-1/model.safetensors", refused: "problem.start: runs/first-1/model.safetensors is not sent to the sites"},
		{set: "problem.start=" + dir + "/ignored.safetensors", refused: "problem.start: ignored.safetensors is not sent to the sites"},
	} {
		file := filepath.Join(dir, "run.yaml")
		cfg, err := config.Load(file, []string{c.set})
		if err != nil {
			t.Fatal(err)
		}
		b, err := Pack(file, cfg)
		if err != nil {
			t.Fatal(err)
		}
		err = b.PrepareForSites(file)
		if c.refused != "" {
			if err == nil || !strings.HasPrefix(err.Error(), c.refused) {
				t.Errorf("%s: got %v, want %s", c.set, err, c.refused)
			}
			continue
		}
		if withheld := b.Withheld; slices.Contains(withheld, ".env") == strings.HasPrefix(c.travels, ".env") ||
			slices.Contains(withheld, "ignored.safetensors") {
			t.Errorf("%s: the warning names %q", c.set, withheld)
		}
		var names []string
		for _, f := range b.Files {
			names = append(names, f.Name)
		}
		if got := strings.Join(names, " "); err != nil || got != c.travels || !slices.Contains(b.LeftOut, "lib/.env.local") {
			t.Errorf("%s: %s travel, %v are left out, error %v; want %s", c.set, got, b.LeftOut, err, c.travels)
		}
	}
}
