package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"weir/internal/json"
)

// settings are values in YAML by their dotted keys.
type settings map[string]string

// prerequisiteSettings has what a key, or a key=value, needs beyond the example that the release
// gives. An empty value removes a key.
var prerequisiteSettings = map[string]settings{
	"problem.kind=none":              {"problem.dim": "50"},
	"problem.kind=quadratic":         {"problem.file": "quadratic.json"},
	"problem.kind=waterfill":         {"problem.file": "configs/waterfill-game.json", "clients.count": "8"},
	"problem.kind=program":           {"problem.command": "[python, trainer_numpy.py]", "problem.processes": "1"},
	"problem.label":                  {"problem.label": "label"},
	"problem.clients":                {"problem.clients": "client", "problem.dataset": "csv:clients.csv"},
	"problem.exclude":                {"problem.exclude": "[b]"},
	"problem.test":                   {"problem.test": "clients.csv"},
	"problem.positive":               {"problem.positive": "0"},
	"problem.sheet":                  {"problem.dataset": "xlsx:plain.xlsx"},
	"clients.own_data=true":          {"problem.kind": "program", "problem.command": "[python, trainer_numpy.py]"},
	"compress.memory=per-client":     {"compress.feedback": "ef21"},
	"problem.missing=drop":           {"problem.dataset": "csv:unlabelled.csv"},
	"problem.missing=mean":           {"problem.dataset": "csv:missing.csv"},
	"problem.categories=columns":     {"problem.dataset": "csv:words.csv"},
	"problem.categories=drop":        {"problem.dataset": "csv:words.csv"},
	"problem.model.kind=cnn":         {"problem.dataset": "idx:data/few-images"},
	"problem.model.kind=char":        {"problem.dataset": "text:play.txt"},
	"problem.partition.kind=natural": {"problem.dataset": "csv:clients.csv"},
	"problem.partition.kind=file":    {"problem.partition.file": "partition.json"},
	"problem.dtype=float64":          {"problem.args": "{dtype: float64}"},
	"problem.blocks=true":            {"problem.args": "{blocks: true}"},
	"problem.isolate=true":           {"problem.processes": "", "clients.count": "2"},
	"problem.start":                  {"problem.start": "start/model.safetensors"},
	"clients.concurrency":            {"clients.concurrency": "4"},
	"clients.durations":              {"clients.durations": "[0.02, 0.03, 0.05, 0.07, 0.11, 0.13]", "clients.speed.median": ""},
	"clients.speed.kind=equal":       {"clients.speed.median": ""},
	"clients.speed.kind=listed":      {"clients.speed.median": "", "clients.speed.unit": "40ms", "clients.speed.times": "[1, 2, 4]"},
	"clients.file":                   {"clients.speed.median": ""},
	"local.start=predicted":          {"aggregate.kind": "co2"},
	"local.schedule.kind=cosine":     {"local.schedule.versions": "24"},
	"local.schedule.kind=budget":     {"stop.steps": "2000"},
	"local.shorten_slow_rounds=true": {"local.steps": "8"},
	"outer.schedule.kind=cosine":     {"outer.schedule.versions": "24"},
	"aggregate.size":                 {"aggregate.size": "3"},
	"aggregate.kind=program":         {"aggregate.command": "[python, rule.py]"},
	"aggregate.combine=program":      {"aggregate.command": "[python, rule.py]"},
	"aggregate.weights=block":        {"problem.kind": "waterfill", "problem.file": "configs/waterfill-game.json", "clients.count": "8"},
	"selection.kind":                 {"clients.concurrency": "3"},
	"selection.kind=program":         {"selection.command": "[python, choose.py]"},
	"staleness.kind=table":           {"staleness.factors": "[1, 0.7, 0.5]"},
	"compress.down.format=packed":    {"compress.kind": "topk", "compress.feedback": "ec"},
	"selection.kind=all":             {"clients.concurrency": ""},
	"selection.adapt_density=true":   {"compress.kind": "topk"},
	"stop.target.metric":             {"stop.target.metric": "loss", "stop.target.value": "0.001"},
	"stop.patience":                  {"stop.patience": "100000"},
	"evaluate.by=clients":            {"problem.kind": "program", "problem.command": "[python, trainer_numpy.py]"},
	"checkpoint.best":                {"checkpoint.best": "loss"},
}

// placeholderConfigKeys are keys that the release adds to the examples of their neighbours.
var placeholderConfigKeys = []string{
	"problem.start", "problem.label", "problem.clients", "problem.sheet", "problem.exclude", "checkpoint.best",
	"problem.test", "problem.positive",
}

// schemaCases returns a config for each kind and switch of the release's schema, and one for each
// other key.
func (p *releasePair) schemaCases(ctx context.Context) (cases []runCase, err error) {
	out, err := p.old.runWeir(ctx, p.inputsDir, "config", "list", "--json")
	if err != nil {
		return nil, err
	}
	// The model of problem.start.
	if _, err := p.old.runWeir(ctx, p.inputsDir, "sim", "sweep.yaml", "--out=start",
		"--set=problem={dataset: csv:plain.csv, model: {hidden: [64]}}"); err != nil {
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
		example, err := flattenConfig([]byte(key.Example))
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
			text := completeExample(example, key.Name).render()
			if example["aggregate.secure"] == "true" { // only a service runs it, as in pytest/secure_aggregation
				continue
			}
			if example["outer.schedule.kind"] == "budget" { // the schema lists it, and the config refuses it by name
				continue
			}
			if example["problem.prepared"] == "true" || example["outer.kind"] == "gain" { // it needs a script, as in the family prepared
				continue
			}
			needsPython := strings.Contains(text, "[python,")
			c := runCase{
				name: name, configPath: filepath.Join(p.inputsDir, fmt.Sprintf("schema-%d.yaml", len(cases))),
				skipClusterInShortMode: !isChoice || needsPython, skipResumeInShortMode: !isChoice, needsPython: needsPython, emulate: true,
			}
			c.isNewOnly = example["evaluate.only"] == "true"                                // it has no version to resume
			if strings.Contains(text, "trainer_private.py") && key.Name != "privacy.kind" { // each process imports torch
				c.slow, c.isNewOnly = true, true
			}
			if err := os.WriteFile(c.configPath, []byte(text), 0o666); err != nil {
				return nil, err
			}
			if key.Name == "stop.time" { // on a busy machine it would pass before the first upgrade
				if err := c.writeConfigWithoutStop([]byte(text)); err != nil {
					return nil, err
				}
			}
			cases = append(cases, c)
		}
	}
	return cases, nil
}

// completeExample extends the schema's example for a key to the config of a small run.
func completeExample(example settings, key string) settings {
	s := settings{"clients.count": "6", "clients.speed.median": "40ms", "stop.versions": "24"}
	for _, name := range slices.Sorted(maps.Keys(example)) {
		if name == key || !slices.Contains(placeholderConfigKeys, name) {
			s[name] = example[name]
		}
	}
	// What the case's own key needs comes last, and wins.
	for _, name := range append(slices.Sorted(maps.Keys(s)), key) {
		for _, needed := range []string{name, name + "=" + s[name]} {
			maps.Copy(s, prerequisiteSettings[needed])
		}
	}
	if s["privacy.kind"] == "sample" {
		s["problem.kind"], s["problem.command"], s["problem.processes"] = "program", "[python, trainer_private.py]", "1"
	}
	if kind := s["problem.kind"]; (kind == "" || kind == "learn") && s["problem.dataset"] == "" {
		s["problem.dataset"] = "csv:plain.csv"
	}
	maps.DeleteFunc(s, func(_, value string) bool { return value == "" })
	return s
}

// flattenConfig returns the settings of a config.
func flattenConfig(config []byte) (settings, error) {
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
