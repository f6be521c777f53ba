package main

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// outcomeStore has the facts that the generated programs gave with each release, so that no check builds
// or runs a release for them. A release's file has a line for each program: NAME DIGEST FACT: VALUE; FACT: VALUE.
type outcomeStore struct {
	dir string
	mu  sync.Mutex
}

const factSeparator = "; "

// findFacts returns a program's facts with a release.
func (s *outcomeStore) findFacts(version string, g generatedProgram) (map[string]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	lines, err := s.readLines(version)
	if err != nil {
		return nil, err
	}
	facts, isCurrent := strings.CutPrefix(lines[g.name()], g.hashScript()+" ")
	if !isCurrent {
		return nil, fmt.Errorf("%s is new or has changed: go run ./tests/upgrade --record --run %s/recorded/%s/", g.name(), version, g.family.name)
	}
	return parseFacts(strings.ReplaceAll(facts, factSeparator, "\n")), nil
}

// storeFacts stores a program's facts with a release.
func (s *outcomeStore) storeFacts(version string, g generatedProgram, facts map[string]string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	lines, err := s.readLines(version)
	if err != nil {
		return err
	}
	var items []string
	for _, name := range slices.Sorted(maps.Keys(facts)) {
		items = append(items, name+": "+facts[name])
	}
	lines[g.name()] = g.hashScript() + " " + strings.Join(items, factSeparator)
	var text strings.Builder
	for _, other := range listGeneratedPrograms() { // this drops the lines of cells that have ceased to exist
		if line := lines[other.name()]; line != "" {
			fmt.Fprintln(&text, other.name(), line)
		}
	}
	return os.WriteFile(s.findPath(version), []byte(text.String()), 0o666)
}

func (s *outcomeStore) findPath(version string) string { return filepath.Join(s.dir, version+".txt") }

// readLines returns the lines of a release's file, by their first word and without it.
func (s *outcomeStore) readLines(version string) (map[string]string, error) {
	text, err := os.ReadFile(s.findPath(version))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	lines := map[string]string{}
	for line := range strings.Lines(string(text)) {
		name, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		lines[name] = rest
	}
	return lines, nil
}
