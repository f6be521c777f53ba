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

// lenientReleases may also differ in their wording, or because a later release contradicts them.
var lenientReleases = []string{"0.1.0", "0.2.0", "0.3.0"}

// parseAllowed reads the format that the head of allowed.txt describes.
func parseAllowed(text, newest string) (allowList, error) {
	allowed, category := allowList{}, ""
	for i, line := range strings.Split(text, "\n") {
		fail := func(message string) error { return fmt.Errorf("allowed.txt:%d: %s", i+1, message) }
		words := strings.Fields(line)
		switch {
		case len(words) == 0:
			category = ""
		case strings.HasPrefix(line, "#"):
		case !strings.HasPrefix(line, " "):
			category = strings.TrimSuffix(words[0], ":")
			if !slices.Contains([]string{"wording", "corrected", "superseded", "extended"}, category) || len(words) < 2 {
				return nil, fail("want wording:, corrected:, superseded: or extended:, and the reason")
			}
		case category == "" || len(words) < 2:
			return nil, fail("want the name of a check and its items, below a reason")
		case category == "superseded" && strings.HasPrefix(words[0], newest+"/"):
			return nil, fail("no release has superseded " + newest)
		case strings.Contains(words[0], "/api/") && category != "superseded":
			return nil, fail("a name or signature of a release must stay: add the new one beside it")
		case strings.Contains(words[0], "*"):
			return nil, fail("no difference is allowed for a whole group: name each config")
		case category == "extended" && !strings.Contains(words[0], "/script/"):
			return nil, fail("only a message that a testscript compares may list further values")
		case category != "corrected" && category != "extended" && !slices.Contains(lenientReleases, strings.Split(words[0], "/")[0]):
			return nil, fail("from release 0.4.0 on, only a corrected wrong result may differ")
		case strings.Contains(words[0], "/new/") && !strings.HasPrefix(words[0], newest+"/") && words[1] != "refused":
			return nil, fail("new runs are compared only with " + newest + ": remove the entry")
		default:
			allowed[words[0]] = append(allowed[words[0]], words[1:]...)
		}
	}
	return allowed, nil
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
		if !d.skipped && !slices.Contains(a[check], d.item) {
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
