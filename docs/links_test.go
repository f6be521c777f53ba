// Package docs holds the pages; this test keeps their links whole.
package docs

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode"
)

var (
	heading  = regexp.MustCompile(`(?m)^#{1,6} (.+)$`)
	declared = regexp.MustCompile(`<a id="([\w-]+)"></a>`)
	link     = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	citation = regexp.MustCompile(`docs/[\w-]+\.(?:md|svg)(?:#[\w-]+)?`)
	source   = regexp.MustCompile("`([a-z/]+/\\w+\\.go)`")
	conflict = regexp.MustCompile(`(?m)^(?:<{7} |>{7} |={7}$)`)
)

// Every link between pages, every page that code cites, and every source file that a page names
// leads to a file and a heading.
func TestLinks(t *testing.T) {
	links := 0
	follow := func(from, base, target string) {
		links++
		path, anchor, _ := strings.Cut(target, "#")
		file := filepath.Join(base, path)
		if path == "" {
			file = from
		}
		if _, err := os.Stat(file); err != nil {
			t.Errorf("%s: %s: no such file", from, target)
		} else if anchor != "" && !anchors(t, file)[anchor] {
			t.Errorf("%s: %s: no such heading", from, target)
		}
	}
	err := filepath.WalkDir("..", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() {
			if name := entry.Name(); name == ".git" || name == "runs" || name == "shared" || name == "dist" {
				return filepath.SkipDir
			}
			return nil
		}
		switch filepath.Ext(path) {
		case ".md", ".go", ".yaml", ".yml", ".py", ".txt", "":
		default:
			return nil
		}
		text, err := os.ReadFile(path)
		if err != nil || len(text) > 1<<20 { // a binary
			return err
		}
		if conflict.Match(text) {
			t.Errorf("%s: a conflict marker", path)
		}
		for _, cited := range citation.FindAllString(string(text), -1) {
			follow(path, "..", cited)
		}
		if filepath.Ext(path) != ".md" {
			return nil
		}
		for _, m := range source.FindAllStringSubmatch(string(text), -1) {
			follow(path, "..", m[1])
		}
		for _, m := range link.FindAllStringSubmatch(string(text), -1) {
			if !strings.Contains(m[1], "://") {
				follow(path, filepath.Dir(path), m[1])
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if links < 50 {
		t.Errorf("%d links: the pages have more", links)
	}
}

// anchors are those that GitHub makes of a page's headings, and those that the page declares.
func anchors(t *testing.T, file string) map[string]bool {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]bool{}
	for _, m := range declared.FindAllStringSubmatch(string(text), -1) {
		all[m[1]] = true
	}
	for _, m := range heading.FindAllStringSubmatch(string(text), -1) {
		all[strings.Map(func(r rune) rune {
			switch {
			case r == ' ':
				return '-'
			case r == '-' || r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r):
				return unicode.ToLower(r)
			}
			return -1
		}, m[1])] = true
	}
	return all
}
