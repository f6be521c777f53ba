package main

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"weir/internal/json"
)

// runCase is a config that a user of the release could have.
type runCase struct {
	name        string
	config      string   // path of the file
	sets        []string // that shorten a shipped config
	slow        bool
	slowJoin    bool // only the check on a cluster is slow
	needsPython bool
	emulate     bool // its rounds are short enough for a worker to wait them out
	isSweep     bool
}

// args returns the flags with which a command reads the case.
func (c runCase) args(more ...string) []string {
	args := []string{"--data", "data"}
	for _, set := range slices.Concat(c.sets, more) {
		args = append(args, "--set", set)
	}
	return args
}

// collectCases writes the release's inputs, and returns its cases.
func (p *pair) collectCases(ctx context.Context) ([]runCase, error) {
	if err := p.writeInputs(ctx); err != nil {
		return nil, err
	}
	written, err := p.writtenCases()
	if err != nil {
		return nil, err
	}
	shipped, err := p.shippedCases()
	if err != nil {
		return nil, err
	}
	schema, err := p.schemaCases(ctx)
	return slices.Concat(written, shipped, schema), err
}

// caseTag matches a comment of cases.txtar, such as "# since: 0.2.0".
var caseTag = regexp.MustCompile(`(?m)^# (since|until): (\S+)$`)

// writtenCases are those of testdata/cases.txtar that the release can run.
func (p *pair) writtenCases() (cases []runCase, err error) {
	for _, file := range writtenConfigs() {
		if slices.ContainsFunc(caseTag.FindAllStringSubmatch(string(file.Data), -1), func(tag []string) bool {
			return tag[1] == "since" && slices.Contains(p.later, tag[2]) || tag[1] == "until" && slices.Contains(p.earlier, tag[2])
		}) {
			continue
		}
		text := string(file.Data)
		c := runCase{
			name: strings.TrimSuffix(file.Name, ".yaml"), config: filepath.Join(p.inputs, file.Name),
			needsPython: strings.Contains(text, "[python,"), slow: strings.Contains(text, "# slow\n"),
			slowJoin: strings.Contains(text, "_torch.py"), emulate: true,
		}
		if err := os.WriteFile(c.config, file.Data, 0o666); err != nil {
			return nil, err
		}
		cases = append(cases, c)
	}
	return cases, nil
}

// heavyTrainer matches the examples that need a download or minutes. Their configs run with a small
// trainer in their place; the examples' own tests run the real ones.
var heavyTrainer = regexp.MustCompile(`^examples/(cifar10|fashion-mnist|gpt-shakespeare|jax|lora)/`)

// shippedCases are the configs and sweeps in the release's configs/ and examples/.
func (p *pair) shippedCases() (cases []runCase, err error) {
	inputs := os.DirFS(p.inputs)
	for _, pattern := range []string{"configs/*.yaml", "configs/*/*.yaml", "examples/*/*.yaml"} {
		files, err := fs.Glob(inputs, pattern)
		if err != nil {
			return nil, err
		}
		for _, file := range files {
			text, err := fs.ReadFile(inputs, file)
			if err != nil {
				return nil, err
			}
			var sections map[string]any
			if err := yaml.Unmarshal(text, &sections); err != nil {
				return nil, fmt.Errorf("%s: %w", file, err)
			}
			if sections["regions"] != nil || path.Dir(file) == "examples/extend" { // a lab's network; another binary's kinds
				continue
			}
			c := runCase{
				name: strings.ReplaceAll(strings.TrimSuffix(file, ".yaml"), "/", ":"), config: filepath.Join(p.inputs, file),
				sets: []string{"stop={versions: 6}"}, needsPython: strings.HasPrefix(file, "examples/"), isSweep: sections["runs"] != nil,
			}
			if heavyTrainer.MatchString(file) {
				c.sets = append(c.sets, "problem.command=[python, trainer_numpy.py]", "problem.folder="+p.inputs)
			}
			cases = append(cases, c)
		}
	}
	return cases, nil
}

// settings are values in YAML by their dotted keys.
type settings map[string]string

// prerequisites has what a key, or a key=value, needs beyond the example that the release gives.
var prerequisites = map[string]settings{
	"problem.kind=quadratic":         {"problem.file": "quadratic.json"},
	"problem.kind=waterfill":         {"problem.file": "configs/waterfill-game.json", "clients.count": "8"},
	"problem.kind=program":           {"problem.command": "[python, trainer_numpy.py]"},
	"problem.kind=none":              {"problem.dim": "50"},
	"problem.model.kind=cnn":         {"problem.dataset": "idx:data/few-images"},
	"problem.model.kind=char":        {"problem.dataset": "text:play.txt"},
	"problem.partition.kind=natural": {"problem.dataset": "csv:clients.csv"},
	"problem.partition.kind=file":    {"problem.partition.file": "partition.json"},
	"aggregate.kind=program":         {"aggregate.command": "[python, rule.py]"},
	"aggregate.combine=program":      {"aggregate.command": "[python, rule.py]"},
}

// schemaCases returns a config for each kind and switch of the release's schema, and one for each
// other key.
func (p *pair) schemaCases(ctx context.Context) (cases []runCase, err error) {
	out, err := p.old.weir(ctx, p.inputs, "config", "list", "--json")
	if err != nil {
		return nil, err
	}
	var keys []struct {
		Name    string   `json:"key"`
		Type    string   `json:"type"`
		Example string   `json:"example"`
		Of      []string `json:"of"`
		Options []struct {
			Name string `json:"name"`
		} `json:"options"`
	}
	if err := json.Unmarshal([]byte(out), &keys); err != nil {
		return nil, err
	}
	for _, key := range keys {
		if key.Type == "section" {
			continue
		}
		example, err := flatten([]byte(key.Example))
		if err != nil {
			return nil, fmt.Errorf("the example of %s: %w", key.Name, err)
		}
		name := key.Name
		if slices.ContainsFunc(cases, func(c runCase) bool { return strings.Split(c.name, "=")[0] == name }) {
			name += ":" + key.Of[0] // the same key of another kind
		}
		variants := map[string]string{} // values by the name of their case
		for _, option := range key.Options {
			variants[name+"="+option.Name] = option.Name
		}
		if key.Type == "true or false" {
			variants[name+"=true"], variants[name+"=false"] = "true", "false"
		}
		isChoice := len(variants) > 0
		if !isChoice {
			variants[name] = example[key.Name]
		}
		for _, name := range slices.Sorted(maps.Keys(variants)) {
			example[key.Name] = variants[name]
			text := complete(example, key.Name).render()
			c := runCase{
				name: name, config: filepath.Join(p.inputs, fmt.Sprintf("schema-%d.yaml", len(cases))),
				slowJoin: !isChoice, needsPython: strings.Contains(text, "[python,"), emulate: true,
			}
			if err := os.WriteFile(c.config, []byte(text), 0o666); err != nil {
				return nil, err
			}
			cases = append(cases, c)
		}
	}
	return cases, nil
}

// complete makes a small run of the example of a key.
func complete(example settings, key string) settings {
	s := settings{"clients.count": "6", "clients.concurrency": "4", "clients.speed.median": "40ms", "stop.versions": "24"}
	if kind := example["problem.kind"]; kind == "" || kind == "learn" {
		s["problem.dataset"] = "csv:plain.csv"
	}
	maps.Copy(s, example)
	for _, name := range slices.Sorted(maps.Keys(example)) {
		maps.Copy(s, prerequisites[name+"="+example[name]])
	}
	maps.Copy(s, prerequisites[key])
	maps.DeleteFunc(s, func(_, value string) bool { return value == "" })
	return s
}

// flatten returns the settings of a config.
func flatten(config []byte) (settings, error) {
	var document yaml.Node
	if err := yaml.Unmarshal(config, &document); err != nil || len(document.Content) == 0 {
		return settings{}, err
	}
	s := settings{}
	var walk func(key string, node *yaml.Node)
	walk = func(key string, node *yaml.Node) {
		switch {
		case node.Kind == yaml.SequenceNode:
			var items []string
			for _, item := range node.Content {
				items = append(items, item.Value)
			}
			s[key] = "[" + strings.Join(items, ", ") + "]"
		case node.Kind != yaml.MappingNode:
			s[key] = node.Value
		case len(node.Content) == 0:
			s[key] = "{}"
		default:
			for entry := range slices.Chunk(node.Content, 2) {
				walk(strings.TrimPrefix(key+"."+entry[0].Value, "."), entry[1])
			}
		}
	}
	walk("", document.Content[0])
	return s, nil
}

// render returns the settings as a config.
func (s settings) render() string {
	var text strings.Builder
	opened := map[string]bool{}
	for _, key := range slices.Sorted(maps.Keys(s)) {
		parts := strings.Split(key, ".")
		last := len(parts) - 1
		for depth, part := range parts[:last] {
			if section := strings.Join(parts[:depth+1], "."); !opened[section] {
				opened[section] = true
				fmt.Fprintf(&text, "%s%s:\n", strings.Repeat("  ", depth), part)
			}
		}
		fmt.Fprintf(&text, "%s%s: %s\n", strings.Repeat("  ", last), parts[last], s[key])
	}
	return text.String()
}
