package reference

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v4"

	"weir/internal/json"
)

func compile(t *testing.T) *jsonschema.Schema {
	t.Helper()
	text, err := json.MarshalIndent(Schema())
	if err != nil {
		t.Fatal(err)
	}
	document, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	c := jsonschema.NewCompiler()
	if err := c.AddResource("weir.schema.json", document); err != nil {
		t.Fatal(err)
	}
	s, err := c.Compile("weir.schema.json")
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func validate(t *testing.T, s *jsonschema.Schema, text string) error {
	t.Helper()
	var document any
	if err := yaml.Unmarshal([]byte(text), &document); err != nil {
		t.Fatal(err)
	}
	return s.Validate(document)
}

// The schema accepts the shipped configs, which refer to it, and the examples of all keys.
func TestSchemaAcceptsConfigs(t *testing.T) {
	s := compile(t)
	files, err := filepath.Glob("../../configs/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("no configs found: %v", err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if err := validate(t, s, string(text)); err != nil {
			t.Errorf("%s: %v", file, err)
		}
		if !strings.HasPrefix(string(text), "# yaml-language-server: $schema=weir.schema.json\n") {
			t.Errorf("%s does not begin with a reference to the schema", file)
		}
	}
	if err := validate(t, s, "clients: {durations: [0.3s, 250ms, 2]}"); err != nil {
		t.Error(err)
	}
	for _, k := range Keys() {
		if k.IsSection() {
			continue
		}
		if err := validate(t, s, k.Example); err != nil {
			t.Errorf("%s: %v", k.Example, err)
		}
	}
}

func TestSchemaAcceptsSparseLoCo(t *testing.T) {
	s := compile(t)
	for _, name := range []string{"sparseloco.yaml", "sparseloco-buffered.yaml"} {
		text, err := os.ReadFile(filepath.Join("../../examples/gpt-shakespeare", name))
		if err != nil {
			t.Fatal(err)
		}
		if err := validate(t, s, string(text)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestSchemaRefusesFaults(t *testing.T) {
	s := compile(t)
	for _, text := range []string{
		"sede: 1",
		"seed: -1",
		"clients: 3",
		"clients: {count: 0}",
		"clients: {away: 10}",
		"clients: {link: {up: 10Mb}}",
		"clients: {durations: [1, a]}",
		"clients: {durations: [1], link: {up: 1Mbit}}",
		"evaluate: {split: train}",
		"local: {batch: some}",
		"local: {epochs: 1, steps: 5}",
		"staleness: {kind: hing}",
		"staleness: {kind: constant, a: 1}",
		"staleness: {kind: hinge, a: -1}",
	} {
		if validate(t, s, text) == nil {
			t.Errorf("%s is accepted", text)
		}
	}
}

func TestGeneratedFilesAreFresh(t *testing.T) {
	schema, err := json.MarshalIndent(Schema())
	if err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string]string{"configs/weir.schema.json": string(schema), "docs/config.md": Page()} {
		if got, err := os.ReadFile("../../" + file); err != nil || string(got) != want {
			t.Errorf("%s is stale: go generate ./config/reference (%v)", file, err)
		}
	}
}
