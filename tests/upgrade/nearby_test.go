package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// A guard or guess that asks something of some users must leave the correct programs nearby alone.
func TestEveryActionHasANearbyProgram(t *testing.T) {
	changelog, err := os.ReadFile("../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	list, err := os.ReadFile("testdata/nearby.txt")
	if err != nil {
		t.Fatal(err)
	}
	entries := map[string][]string{}
	for line := range strings.Lines(string(list)) {
		if i := strings.LastIndex(line, ": "); i > 0 && line[0] != '#' {
			entries[line[:i]] = strings.Fields(line[i+1:])
		}
	}
	isDefined := findTestFunctions(t)
	recent, _, _ := strings.Cut(string(changelog), "\n## 0.2.0")
	for _, section := range strings.Split(recent, "\n### Action needed")[1:] {
		section, _, _ = strings.Cut(section, "\n#")
		for _, action := range strings.Split(section, "\n* ")[1:] {
			isListed := false
			for words, tests := range entries {
				if strings.HasPrefix(action, words) {
					isListed = true
					requireTests(t, tests, isDefined)
					delete(entries, words)
				}
			}
			if !isListed {
				t.Errorf("test a nearby correct program, and name the test in testdata/nearby.txt: %s", action)
			}
		}
	}
	for words := range entries {
		t.Errorf("testdata/nearby.txt: no action begins with %q", words)
	}
}

func requireTests(t *testing.T, names []string, isDefined func(name string) bool) {
	t.Helper()
	for _, name := range names {
		if _, err := os.Stat("../../" + name); err == nil || strings.Contains(string(casesText), "-- "+name+".yaml --") {
			continue
		}
		if !isDefined(name) {
			t.Errorf("testdata/nearby.txt: there is no test %s", name)
		}
	}
}

// findTestFunctions searches the repository once, and returns a function that reports whether a Go or Python test exists.
// Outside a repository every name passes.
func findTestFunctions(t *testing.T) (isDefined func(name string) bool) {
	search := exec.CommandContext(t.Context(), "git", "grep", "--untracked", "-hoE", `^(func Test|def test)\w*\(`, "--", "../..")
	found, err := search.Output()
	if err != nil && search.ProcessState.ExitCode() != 1 { // 1 means no match
		t.Logf("the names of functions are not checked: %v", err)
		return func(string) bool { return true }
	}
	return func(name string) bool { return strings.Contains(string(found), " "+name+"(") }
}
