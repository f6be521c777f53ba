package config

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"weir/problem/program"
)

// problem.args takes any names, and keeps what they hold through the copy in a run's folder.
func TestArgs(t *testing.T) {
	path := filepath.Join(t.TempDir(), "x.yaml")
	file := `problem:
  kind: program
  command: [python, train.py]
  args:
    rate: 1e-3
    depth: 3
    name: "1e-3"
    flags: [true, "true", null, 0.5, {a: b}]
    nested: {x: {y: 1}, z: inf}
`
	if err := os.WriteFile(path, []byte(file), 0o666); err != nil {
		t.Fatal(err)
	}
	c, err := Load(path, []string{"problem.args.depth=4", "problem.args.nested.x.new=yes, a text"})
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]any{
		"rate": 1e-3, "depth": int64(4), "name": "1e-3",
		"flags":  []any{true, "true", nil, 0.5, map[string]any{"a": "b"}},
		"nested": map[string]any{"x": map[string]any{"y": int64(1), "new": "yes, a text"}, "z": "inf"},
	}
	p := c.Problem.Config.(program.Config)
	if !reflect.DeepEqual(p.Args, want) {
		t.Errorf("got  %v\nwant %v", p.Args, want)
	}
	if want := filepath.Dir(path); string(p.Folder) != want {
		t.Errorf("the trainer runs in %s: want %s, the config's folder", p.Folder, want)
	}
	copied := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(copied, c.YAML(), 0o666); err != nil {
		t.Fatal(err)
	}
	again, err := Load(copied, nil)
	if err != nil || !reflect.DeepEqual(again.Problem, c.Problem) {
		t.Errorf("read again: %+v, %v\nwant %+v\nfrom\n%s", again.Problem, err, c.Problem, c.YAML())
	}
	if again.Digest() != c.Digest() {
		t.Error("the digest differs")
	}

	for set, want := range map[string]string{
		"problem.args=3":                   "must be a section such as {depth: 3}",
		"problem.command=python x.py":      "must be a list such as [python, train.py]",
		"problem.args.x=!!binary aGVsbG8=": "YAML anchors, aliases and tags are not supported",
	} {
		if _, err := Load(path, []string{set}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("--set %s: got %v, want %s", set, err, want)
		}
	}
}
