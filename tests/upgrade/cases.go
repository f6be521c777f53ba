package main

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// runCase is a config that a user of the release could have.
type runCase struct {
	name                   string
	configPath             string   // path of the file
	configPathWithoutStop  string   // for clusters: a copy without the section stop, if that could end the run too soon
	overrides              []string // --set overrides that shorten a shipped config
	slow                   bool
	skipClusterInShortMode bool // the short form does not run it on a cluster
	skipResumeInShortMode  bool // the short form does not resume it
	needsPython            bool
	emulate                bool // rounds are short enough to run with --emulate
	isSweep                bool
	isNewOnly              bool // it is neither resumed nor run on a cluster
}

// args returns the flags with which a command reads the case.
func (c runCase) args(more ...string) []string {
	args := []string{"--data", "data"}
	for _, set := range slices.Concat(c.overrides, more) {
		args = append(args, "--set", set)
	}
	return args
}

// collectCases writes the release's inputs, and returns its cases.
func (p *releasePair) collectCases(ctx context.Context) ([]runCase, error) {
	if err := p.writeInputs(ctx); err != nil {
		return nil, err
	}
	written, err := p.handWrittenCases()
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

// versionTagPattern matches a comment of cases.txtar, such as "# since: 0.2.0".
var versionTagPattern = regexp.MustCompile(`(?m)^# (since|until): (\S+)$`)

// canRun reports whether the comments of a config or a program include the release.
func (r release) canRun(text string) bool {
	return !slices.ContainsFunc(versionTagPattern.FindAllStringSubmatch(text, -1), func(tag []string) bool {
		return tag[1] == "since" && slices.Contains(r.laterVersions, tag[2]) ||
			tag[1] == "until" && slices.Contains(r.earlierVersions, tag[2])
	})
}

// handWrittenCases are those of testdata/cases.txtar that the release can run.
func (p *releasePair) handWrittenCases() (cases []runCase, err error) {
	for _, file := range handWrittenConfigs() {
		text := string(file.Data)
		if !p.canRun(text) {
			continue
		}
		c := runCase{
			name: strings.TrimSuffix(file.Name, ".yaml"), configPath: filepath.Join(p.inputsDir, file.Name),
			needsPython: strings.Contains(text, "[python,"), slow: strings.Contains(text, "# slow\n"),
			skipClusterInShortMode: strings.Contains(text, "_torch.py"), emulate: true,
			isNewOnly: strings.HasPrefix(file.Name, nearbyCasePrefix),
		}
		if err := os.WriteFile(c.configPath, file.Data, 0o666); err != nil {
			return nil, err
		}
		cases = append(cases, c)
	}
	return cases, nil
}

// slowExamplePattern matches the examples that need a download or minutes. Their configs run with a
// small trainer in their place; the examples' own tests run the real ones.
var slowExamplePattern = regexp.MustCompile(`^examples/(cifar10|classp|fashion-mnist|gpt-shakespeare|jax|lora|thin-links)/`)

var stopSectionPattern = regexp.MustCompile(`(?m)^stop:.*\n( .*\n)*`)

func (c *runCase) writeConfigWithoutStop(text []byte) error {
	c.configPathWithoutStop = strings.TrimSuffix(c.configPath, ".yaml") + "-endless.yml"
	replacement := ""
	if strings.Contains(string(stopSectionPattern.Find(text)), "steps:") { // a schedule may need a budget
		replacement = "stop: {steps: 100000000}\n"
	}
	return os.WriteFile(c.configPathWithoutStop, stopSectionPattern.ReplaceAll(text, []byte(replacement)), 0o666)
}

// shippedCases are the configs and sweeps in the release's configs/ and examples/.
func (p *releasePair) shippedCases() (cases []runCase, err error) {
	inputs := os.DirFS(p.inputsDir)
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
				name: strings.ReplaceAll(strings.TrimSuffix(file, ".yaml"), "/", ":"), configPath: filepath.Join(p.inputsDir, file),
				overrides: []string{"stop={versions: 6}"}, needsPython: strings.HasPrefix(file, "examples/"),
				isSweep:                sections["runs"] != nil,
				skipClusterInShortMode: true,
			}
			c.slow = strings.HasPrefix(file, "examples/hospitals/") // its private steps take a minute
			if file == "configs/experiments/selection.yaml" {       // its tables need the whole length
				c.overrides = []string{"problem.model={kind: logistic}"}
			}
			if err := c.writeConfigWithoutStop(text); err != nil {
				return nil, err
			}
			if slowExamplePattern.MatchString(file) {
				command := "[python, trainer_numpy.py]"
				if local, _ := sections["local"].(map[string]any); local["overlap"] != nil {
					// Only a script can overlap, and without keep it loses its local steps at a restart.
					command, c.slow, c.isNewOnly = "[python, trainer_torch.py, plain, join]", true, true
				}
				c.overrides = append(c.overrides, "problem.command="+command, "problem.folder="+p.inputsDir, "problem.dtype=float32")
			}
			cases = append(cases, c)
		}
	}
	return cases, nil
}
