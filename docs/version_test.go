package docs

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"weir/internal/build"
)

// The binary, the Python package, the table of releases and the changelog name the same versions.
func TestVersionsAgree(t *testing.T) {
	find := func(pattern, path string) (found []string) {
		for _, m := range regexp.MustCompile("(?m)"+pattern).FindAllStringSubmatch(read(t, path), -1) {
			found = append(found, m[1])
		}
		return found
	}
	if !strings.HasPrefix(build.Version(), "weir "+build.Number) {
		t.Errorf("weir --version prints %q, want %s", build.Version(), build.Number)
	}
	if python := find(`^__version__ = "(.*)"`, "../python/weir/__init__.py"); !slices.Equal(python, []string{build.Number}) {
		t.Errorf("the Python package has version %s, the binary %s", python, build.Number)
	}
	listed := find(`^\| (\d+\.\d+\.\d+\S*) \|`, "compatibility.md")
	if len(listed) == 0 || listed[len(listed)-1] != build.Number {
		t.Fatalf("compatibility.md lists %s, want %s last", listed, build.Number)
	}
	slices.Reverse(listed)
	listed[0], _, _ = strings.Cut(listed[0], ".dev")
	if sections := find(`^## (\S+)`, "../CHANGELOG.md"); !slices.Equal(sections, listed) {
		t.Errorf("CHANGELOG.md has the sections %s, want %s", sections, listed)
	}
}

// Each version of the changelog has a summary, and then only what its users must do.
func TestChangelogOrder(t *testing.T) {
	for _, section := range strings.Split(read(t, "../CHANGELOG.md"), "\n## ")[1:] {
		var headings []string
		for line := range strings.Lines(section) {
			if heading, found := strings.CutPrefix(line, "### "); found {
				headings = append(headings, strings.TrimSpace(heading))
			}
		}
		if !slices.Equal(headings, []string{"Action needed"}) {
			t.Errorf("%s has the headings %q, want only Action needed", strings.Fields(section)[0], headings)
		}
	}
}
