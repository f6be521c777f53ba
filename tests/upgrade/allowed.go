package main

import (
	_ "embed" // for allowed.txt
	"fmt"
	"maps"
	"slices"
	"strings"
)

//go:embed allowed.txt
var allowListText string

// allowList has the items that may differ, by the name of their check.
type allowList map[string][]string

// parseAllowed reads the format that the head of allowed.txt describes.
func parseAllowed(text, changelog string) (allowList, error) {
	allowed, hasReason := allowList{}, false
	for i, line := range strings.Split(text, "\n") {
		fail := func(message string) error { return fmt.Errorf("allowed.txt:%d: %s", i+1, message) }
		words := strings.Fields(line)
		switch {
		case len(words) == 0:
			hasReason = false
		case strings.HasPrefix(line, "#"):
		case !strings.HasPrefix(line, " "):
			category, reason, _ := strings.Cut(line, ": ")
			if category != "changelog" && category != "undocumented" {
				return nil, fail("want changelog: or undocumented:, and the reason")
			}
			if category == "changelog" && !strings.Contains(findNextUpgradeSteps(changelog), "\n* "+reason) {
				return nil, fail("no upgrade step of the next version in CHANGELOG.md begins with these words")
			}
			hasReason = true
		case !hasReason || len(words) < 2:
			return nil, fail("want the name of a check and its items, below a reason")
		case strings.HasPrefix(words[0], "stored/"):
			return nil, fail("what a release has stored must open")
		default:
			allowed[words[0]] = append(allowed[words[0]], words[1:]...)
		}
	}
	return allowed, nil
}

// findNextUpgradeSteps returns the first section "Action needed" of the changelog.
func findNextUpgradeSteps(changelog string) string {
	_, steps, _ := strings.Cut(changelog, "### Action needed")
	steps, _, _ = strings.Cut(steps, "\n#")
	return steps
}

// requireKnownChecks fails for an entry whose check does not exist.
func (a allowList) requireKnownChecks(checks []check) error {
	for _, name := range slices.Sorted(maps.Keys(a)) {
		if !slices.ContainsFunc(checks, func(c check) bool { return c.name == name }) {
			return fmt.Errorf("allowed.txt: there is no check %s: remove the entry", name)
		}
	}
	return nil
}

// findFailures returns a message for each difference that is not allowed, and for each allowed one
// that did not occur.
func (a allowList) findFailures(check string, differences []difference) (failures []string) {
	for _, d := range differences {
		if !slices.Contains(a[check], d.item) {
			failures = append(failures, d.item+": "+d.detail)
		}
	}
	for _, item := range a[check] {
		if !slices.ContainsFunc(differences, func(d difference) bool { return d.item == item }) {
			failures = append(failures, item+": no longer differs: remove it from allowed.txt")
		}
	}
	return failures
}
