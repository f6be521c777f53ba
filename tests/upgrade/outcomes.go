package main

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
)

// outcomesFile has a line for each program: NAME DIGEST FACT: VALUE; FACT: VALUE.
const outcomesFile = "testdata/outcomes.txt"

const factSeparator = "; "

// outcomeStore has the facts that the programs gave with the newest release, so that no check builds or runs it.
type outcomeStore struct {
	path string
	mu   sync.Mutex
}

// hashScript identifies the text of the program that an outcome belongs to.
func hashScript(p program) string { return fmt.Sprintf("%.4x", sha256.Sum256([]byte(p.script))) }

func (s *outcomeStore) findFacts(p program) (map[string]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	lines, err := s.readLines()
	if err != nil {
		return nil, err
	}
	facts, isCurrent := strings.CutPrefix(lines[p.name], hashScript(p)+" ")
	if !isCurrent {
		return nil, fmt.Errorf("%s is new or has changed: record it with a checkout of the newest release: "+
			"go run ./tests/upgrade --record --source CHECKOUT --run NAME", p.name)
	}
	return parseFacts(strings.ReplaceAll(facts, factSeparator, "\n")), nil
}

func (s *outcomeStore) storeFacts(p program, facts map[string]string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	lines, err := s.readLines()
	if err != nil {
		return err
	}
	var items []string
	for _, name := range slices.Sorted(maps.Keys(facts)) {
		items = append(items, name+": "+facts[name])
	}
	lines[p.name] = hashScript(p) + " " + strings.Join(items, factSeparator)
	var text strings.Builder
	for _, other := range listPrograms() { // this drops the lines of programs that have ceased to exist
		if line := lines[other.name]; line != "" {
			fmt.Fprintln(&text, other.name, line)
		}
	}
	return os.WriteFile(s.path, []byte(text.String()), 0o666)
}

// readLines returns the lines of the file, by their first word and without it.
func (s *outcomeStore) readLines() (map[string]string, error) {
	text, err := os.ReadFile(s.path)
	if err != nil {
		return nil, err
	}
	lines := map[string]string{}
	for line := range strings.Lines(string(text)) {
		name, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		lines[name] = rest
	}
	return lines, nil
}
