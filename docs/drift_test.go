package docs

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// manual returns the text of all pages by their paths.
func manual(t *testing.T) map[string]string {
	pages := map[string]string{}
	for _, pattern := range []string{
		"../*.md", "*.md", "../python/README.md", "../scripts/README.md", "../tests/README.md",
		"../examples/README.md", "../examples/*/README.md",
	} {
		files, err := filepath.Glob(pattern)
		if err != nil || len(files) == 0 {
			t.Fatalf("%s: %v, %v", pattern, files, err)
		}
		for _, path := range files {
			pages[path] = read(t, path)
		}
	}
	return pages
}

var (
	goTest   = regexp.MustCompile("go test ([^`\n]*)")
	argument = regexp.MustCompile(`'[^']*'|"[^"]*"|\S+`)
	testFunc = regexp.MustCompile(`(?m)^func (Test\w+)\(`)
)

// Every documented go test -run X finds a test.
func TestDocumentedTests(t *testing.T) {
	checked := 0
	for path, text := range manual(t) {
		for _, m := range goTest.FindAllStringSubmatch(text, -1) {
			command, _, _ := strings.Cut(m[1], " #")
			args := argument.FindAllString(command, -1)
			i := slices.Index(args, "-run")
			if i < 0 || strings.Contains(command, "$") { // a loop of the shell, or no test but benchmarks
				continue
			}
			if i+1 == len(args) {
				t.Errorf("%s: go test %s: the name of the test belongs on the same line", path, command)
				continue
			}
			checked++
			name, below, _ := strings.Cut(strings.Trim(args[i+1], `'"`), "/")
			for _, folder := range args {
				if strings.HasPrefix(folder, "./") && !hasTest(t, filepath.Join("..", folder), name, below) {
					t.Errorf("%s: go test %s: %s has no such test", path, command, folder)
				}
			}
		}
	}
	if checked < 10 {
		t.Errorf("%d commands: the pages have more", checked)
	}
}

// hasTest reports whether a test of the package matches name, and has a part called below.
func hasTest(t *testing.T, folder, name, below string) bool {
	files, err := filepath.Glob(filepath.Join(folder, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	found, part := false, below == ""
	for _, path := range files {
		text := read(t, path)
		for _, m := range testFunc.FindAllStringSubmatch(text, -1) {
			found = found || regexp.MustCompile(name).MatchString(m[1])
		}
		part = part || strings.Contains(text, `"`+below)
	}
	scripts, err := filepath.Glob(filepath.Join(folder, "testdata", "*", below+"*"))
	if err != nil {
		t.Fatal(err)
	}
	return found && (part || len(scripts) > 0)
}

// Every command has its place in the manual, and the manual names no other one.
func TestCommandsAreListed(t *testing.T) {
	commands := map[string]bool{} // whether a page names it
	for _, m := range regexp.MustCompile("(?m)^\t([A-Z]\\w+) +\\w+Cmd +`cmd:\"\"[^`]* help:").FindAllStringSubmatch(
		read(t, "../cli/main.go"), -1) {
		commands[strings.ToLower(m[1])] = false
	}
	if len(commands) < 20 {
		t.Fatalf("%d commands: there are more", len(commands))
	}
	for path, text := range manual(t) {
		if path == filepath.Join("..", "CHANGELOG.md") || path == "commands.md" { // the latter names every command
			continue
		}
		for _, m := range regexp.MustCompile("(?m)(?:`|^)weir ([a-z]+)\\b").FindAllStringSubmatch(text, -1) {
			if _, known := commands[m[1]]; known {
				commands[m[1]] = true
			} else if strings.HasPrefix(m[0], "`") {
				t.Errorf("%s: weir %s: no such command", path, m[1])
			}
		}
	}
	for _, command := range slices.Sorted(maps.Keys(commands)) {
		if !commands[command] {
			t.Errorf("no page has weir %s", command)
		}
	}
}

// Every example is in the list of examples.
func TestExamplesAreListed(t *testing.T) {
	list := read(t, "../examples/README.md")
	entries, err := os.ReadDir("../examples")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if e.IsDir() && !strings.HasPrefix(e.Name(), ".") && !strings.HasPrefix(e.Name(), "_") &&
			!strings.Contains(list, "]("+e.Name()+")") {
			t.Errorf("examples/README.md lacks %s", e.Name())
		}
	}
}

var (
	code   = regexp.MustCompile("`[^`]*`")
	toPage = regexp.MustCompile(`\]\((docs/[\w-]+\.md)[^)]*\)`)
	figure = regexp.MustCompile(`(?:\d+(?:[.,]\d+)+|\.\d+|\d\d+)%?`)
)

// Every figure of the README stands on a page to which its row, or its paragraph, links.
func TestFiguresHaveASource(t *testing.T) {
	checked := 0
	for _, paragraph := range regexp.MustCompile(`\n\n|\n[|*]`).Split(read(t, "../README.md"), -1) {
		links := toPage.FindAllStringSubmatch(paragraph, -1)
		if len(links) == 0 {
			continue
		}
		sources := ""
		for _, l := range links {
			sources += read(t, filepath.Join("..", l[1]))
		}
		for _, f := range figure.FindAllString(code.ReplaceAllString(toPage.ReplaceAllString(paragraph, ""), ""), -1) {
			checked++
			number, percent := strings.CutSuffix(f, "%")
			wants := regexp.QuoteMeta(strings.TrimPrefix(number, "0"))
			if percent {
				wants = `(?:` + wants + `%|\.` + wants + `)`
			}
			if !regexp.MustCompile(`(?:^|[^\d.,])0?` + wants + `(?:$|\D)`).MatchString(sources) {
				t.Errorf("README.md: %s is on no page that its paragraph links to:\n%s", f, paragraph)
			}
		}
	}
	if checked < 5 {
		t.Errorf("%d figures: the README has more", checked)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
