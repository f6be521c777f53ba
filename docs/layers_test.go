package docs

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Packages import only lower layers of docs/architecture.md, and their own folder.
func TestLayers(t *testing.T) {
	page, err := os.ReadFile("architecture.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "\n|---|---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	layers := map[string]int{} // by folder; 0 is the top
	for i, row := range strings.Split(table, "\n") {
		for _, m := range regexp.MustCompile(`\]\(\.\./([\w/]+)\)`).FindAllStringSubmatch(row, -1) {
			layers[m[1]] = i
		}
	}
	folder := func(path string) string { // the nearest one in the table
		for path != "" {
			if _, known := layers[path]; known {
				return path
			}
			path = path[:max(0, strings.LastIndexByte(path, '/'))]
		}
		return ""
	}
	list := exec.Command("go", "list", "-f", `{{.ImportPath}} {{join .Imports " "}}`, "weir/...")
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range strings.Split(strings.TrimSpace(string(out)), "\n") {
		imports := strings.Fields(line)
		path := strings.TrimPrefix(imports[0], "weir/")
		from := folder(path)
		if from == "" && path != "docs" {
			t.Errorf("architecture.md lacks %s", path)
			continue
		}
		for _, imported := range imports[1:] {
			to, ours := strings.CutPrefix(imported, "weir/")
			if to = folder(to); ours && to != from && layers[to] <= layers[from] {
				t.Errorf("%s imports %s, which is not in a lower layer", path, imported)
			}
		}
	}
}

// The packages that docs/architecture.md calls pure are those whose imports the linter checks. They
// start no goroutines either, for which it has no rule.
func TestPurePackages(t *testing.T) {
	all := func(path, from, until, folder string) (folders []string) {
		_, text, _ := strings.Cut(read(t, path), from)
		text, _, _ = strings.Cut(text, until)
		for _, m := range regexp.MustCompile(folder).FindAllStringSubmatch(text, -1) {
			folders = append(folders, m[1])
		}
		slices.Sort(folders)
		return folders
	}
	checked := all("../.golangci.yml", "pure:", "deny:", `"\*\*/([\w/]+)/\*\.go"`)
	if listed := all("architecture.md", "### Pure packages", "\n#", `\]\(\.\./([\w/]+)\)`); !slices.Equal(listed, checked) {
		t.Errorf("architecture.md calls other packages pure than .golangci.yml checks:\n%s\n%s", listed, checked)
	}
	for _, folder := range checked {
		files, err := filepath.Glob(filepath.Join("..", folder, "*.go"))
		if err != nil || len(files) == 0 {
			t.Fatalf("%s: %v, %v", folder, files, err)
		}
		for _, path := range files {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			ast.Inspect(file, func(n ast.Node) bool {
				if _, starts := n.(*ast.GoStmt); starts {
					t.Errorf("%s starts a goroutine", path)
				}
				return true
			})
		}
	}
}

// A package with property tests fixes their seed. Otherwise a commit could pass once and fail later.
func TestPropertyTestsAreSeeded(t *testing.T) {
	out, err := exec.Command("go", "list", "-f", `{{.ImportPath}} {{join .TestImports " "}} {{join .XTestImports " "}}`, "weir/...").Output()
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(out)) {
		imports := strings.Fields(line)
		if slices.Contains(imports, "pgregory.net/rapid") && !slices.Contains(imports, "weir/internal/suite/seeded") {
			t.Errorf("the tests of %s use rapid, and must import weir/internal/suite/seeded", imports[0])
		}
	}
}
