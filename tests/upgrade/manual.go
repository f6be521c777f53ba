package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"weir/config"
)

// The pages on commands and keys are generated, and other tests fail while they are stale.

func (p comparison) compareCommands(context.Context, string) ([]difference, error) {
	return p.comparePage("docs/commands.md", listCommandsAndFlags)
}

func (p comparison) compareKeys(context.Context, string) ([]difference, error) {
	return p.comparePage("docs/config.md", listKeys)
}

// comparePage returns the names that the release's page has, and today's lacks.
func (p comparison) comparePage(page string, listNames func(text string) []string) (differences []difference, err error) {
	before, errBefore := os.ReadFile(filepath.Join(p.old.sourceDir, page))
	after, errAfter := os.ReadFile(filepath.Join(p.today.sourceDir, page))
	if err := errors.Join(errBefore, errAfter); err != nil {
		return nil, err
	}
	released, current := listNames(string(before)), listNames(string(after))
	if len(released) == 0 {
		return nil, fmt.Errorf("found no names in the release's %s", page)
	}
	for _, name := range released {
		if !slices.Contains(current, name) {
			differences = append(differences, difference{item: name, detail: "is missing from " + page})
		}
	}
	return differences, nil
}

var (
	flagPattern = regexp.MustCompile("[` ](--?[\\w\\[\\]-]+)")
	keyPattern  = regexp.MustCompile("(?m)^\\| `([a-z][\\w.]*)`")
)

// listCommandsAndFlags returns names such as data.get and data.get--json.
func listCommandsAndFlags(page string) (names []string) {
	var command string
	for line := range strings.Lines(page) {
		if words, isHeading := strings.CutPrefix(line, "### weir "); isHeading {
			command = strings.Join(strings.Fields(words), ".")
			names = append(names, command)
		}
		flags, isShared := strings.CutPrefix(line, "As above:")
		if strings.HasPrefix(line, "| `-") {
			flags = strings.Split(line, "|")[1]
		} else if !isShared {
			continue
		}
		for _, flag := range flagPattern.FindAllStringSubmatch(flags, -1) {
			names = append(names, command+flag[1])
		}
	}
	return names
}

func listKeys(page string) (keys []string) {
	for _, row := range keyPattern.FindAllStringSubmatch(page, -1) {
		keys = append(keys, row[1])
	}
	return keys
}

// loadShippedConfigs returns the configs in the release's configs/ and examples/ that today's build refuses.
func (p comparison) loadShippedConfigs(context.Context, string) (differences []difference, err error) {
	source := os.DirFS(p.old.sourceDir)
	for _, pattern := range []string{"configs/*.yaml", "configs/*/*.yaml", "examples/*/*.yaml"} {
		files, err := fs.Glob(source, pattern)
		if err != nil {
			return nil, err
		}
		for _, file := range files {
			text, err := fs.ReadFile(source, file)
			if err != nil {
				return nil, err
			}
			var sections map[string]any
			if err := yaml.Unmarshal(text, &sections); err != nil {
				return nil, fmt.Errorf("%s: %w", file, err)
			}
			isSweep, isNetwork, needsOtherKinds := sections["runs"] != nil, sections["regions"] != nil, path.Dir(file) == "examples/extend"
			if isSweep || isNetwork || needsOtherKinds {
				continue
			}
			if _, err := config.Load(filepath.Join(p.old.sourceDir, file), nil); err != nil {
				differences = append(differences, difference{item: file, detail: err.Error()})
			}
		}
	}
	return differences, nil
}
