package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// A commit can add a release to the table, but cannot drop one or point it to another commit.
func TestReleasesStayListed(t *testing.T) {
	root := t.TempDir()
	git := func(args ...string) string {
		t.Helper()
		args = append([]string{"-c", "user.name=test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false"}, args...)
		out, err := command{dir: root}.output(t.Context(), "git", args...)
		if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(out)
	}
	commit := func(page string) string {
		t.Helper()
		if err := os.WriteFile(filepath.Join(root, releasesPage), []byte(page), 0o666); err != nil {
			t.Fatal(err)
		}
		git("add", ".")
		git("commit", "--message", "Edit the page")
		return git("rev-parse", "--short", "HEAD")
	}
	row := func(version, commit string) string { return fmt.Sprintf("| %s | `%s` | 0 |\n", version, commit) }
	git("init")
	if err := os.Mkdir(filepath.Join(root, "docs"), 0o777); err != nil {
		t.Fatal(err)
	}
	first := commit("no release yet\n")
	second := commit(row("0.1.0", first))
	both := row("0.1.0", first) + row("0.2.0", second)
	for _, c := range []struct{ page, wantErr string }{
		{both, ""},
		{row("0.2.0", second), "once listed release 0.1.0"},
		{row("0.1.0", first), "once listed release 0.2.0"},
		{both + "restored\n", ""},
		{row("0.1.0", second) + row("0.2.0", second), "once listed release 0.1.0"},
	} {
		commit(c.page)
		releases, err := readReleases(t.Context(), root)
		if c.wantErr == "" && (err != nil || len(releases) != 2) || c.wantErr != "" && !strings.Contains(fmt.Sprint(err), c.wantErr) {
			t.Errorf("%s: got %v, %v, want error %q", c.page, releases, err, c.wantErr)
		}
	}
}

func TestAllowedDifferences(t *testing.T) {
	const changelog = "## 0.2.0\n### Action needed\n* Write `a`, and not `b`.\n### Added\n* A flag.\n" +
		"## 0.1.0\n### Action needed\n* Run it again.\n"
	allowed, err := parseAllowed("# comment\nchangelog: Write `a`\n  api/keys b c\n\nundocumented: an alias\n  api/go pub.Old\n", changelog)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		check       string
		differences []difference
		want        []string
	}{
		{"api/keys", []difference{{item: "b"}, {item: "c"}}, nil},
		{"api/keys", []difference{{item: "b"}, {item: "d", detail: "x"}, {item: "c"}}, []string{"d: x"}},
		{"api/keys", []difference{{item: "b"}}, []string{"c: no longer differs: remove it from allowed.txt"}},
		{"api/python", []difference{{item: "b", detail: "x"}}, []string{"b: x"}},
	} {
		if got := allowed.findFailures(c.check, c.differences); !slices.Equal(got, c.want) {
			t.Errorf("%s %v: got %q, want %q", c.check, c.differences, got, c.want)
		}
	}
	if allowed.requireKnownChecks([]check{{name: "api/go"}}) == nil {
		t.Error("an entry for a check that does not exist is accepted")
	}
	for text, want := range map[string]string{
		"  api/keys b":                             "below a reason",
		"undocumented: a\n\n  api/keys b":          "below a reason",
		"undocumented: a\n  api/keys":              "and its items",
		"undocumented:\n  api/keys b":              "want changelog:",
		"corrected: a\n  api/keys b":               "want changelog:",
		"changelog: A flag\n  api/keys b":          "no upgrade step",
		"changelog: Run it again\n  api/keys b":    "no upgrade step",
		"changelog: Write `a`\n  stored/0.1.0/a b": "must open",
	} {
		if _, err := parseAllowed(text, changelog); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestDocumentedNames(t *testing.T) {
	const commands = "### weir sim\n| `<config>` | A file. |\n| `-o`, `--out=DIR` | Not `--in`. |\n" +
		"### weir data get\n| `--[no-]wait` | |\nAs above: [`<config>`](#weir-sim), [`-o, --out=DIR`](#weir-sim).\n"
	want := []string{"data.get", "data.get--[no-]wait", "data.get--out", "data.get-o", "sim", "sim--out", "sim-o"}
	if got := slices.Sorted(slices.Values(listCommandsAndFlags(commands))); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := listKeys("| key |\n| `local.lr` | 0.05 | see `outer.lr` |\n"); !slices.Equal(got, []string{"local.lr"}) {
		t.Errorf("got the keys %q", got)
	}
}

// sources is an importer of packages that consist of one text each.
type sources map[string]string

func (s sources) Import(path string) (*types.Package, error) {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, s[path], 0)
	if err != nil {
		return nil, err
	}
	return (&types.Config{Importer: s}).Check(path, files, []*ast.File{file}, nil)
}

// Of a package that is not public, only the types that public signatures lead to must stay.
func TestGoAPIFollowsSignatures(t *testing.T) {
	const (
		public = `package pub; import "weir/inner"; func Run() map[string][]*inner.Result { return nil }; func Load() {}`
		inner  = `package inner; type Result struct{ Part Part }; type Part struct{ Size int }; func (*Part) Close() {}; type Unused int`
	)
	for _, c := range []struct{ old, new, want string }{
		{"func Load() {}", "func Load() {}; func Save() {}", ""},
		{"func Load() {}", "", "pub.Load"},
		{"func Load()", "func Load(int)", "pub.Load"},
		{"type Unused int", "", ""},
		{"Size int", "Size uint", "inner.Part.Size"},
		{"func (*Part) Close() {};", "", "inner.(*Part).Close"},
		{"Part Part", "Part Part; More []int", "inner.Result"},
	} {
		edit := strings.NewReplacer(c.old, c.new).Replace
		old, today := sources{"weir/pub": public, "weir/inner": inner}, sources{"weir/pub": edit(public), "weir/inner": edit(inner)}
		differences, err := diffPackages(old, today, []string{"weir/pub"})
		var items []string
		for _, d := range differences {
			items = append(items, d.item)
		}
		if got := strings.Join(items, " "); err != nil || got != c.want {
			t.Errorf("%q to %q: got %q, %v, want %q", c.old, c.new, got, err, c.want)
		}
	}
}

func TestSampleFollowsItsSeed(t *testing.T) {
	sample := func(seed uint64) (names []string) {
		for i := range 10_000 {
			if name := fmt.Sprint("generated/", i); isSampled(name, seed, generatedSampleDivisor) {
				names = append(names, name)
			}
		}
		return names
	}
	first := sample(1)
	if want := 10_000 / generatedSampleDivisor; len(first) < want*3/4 || len(first) > want*5/4 {
		t.Errorf("%d of 10,000 checks, want about %d", len(first), want)
	}
	if !slices.Equal(first, sample(1)) || slices.Equal(first, sample(2)) {
		t.Error("the sample does not follow from the seed")
	}
}

func TestInternalTypesInPublicSignaturesNeedAnAlias(t *testing.T) {
	const public = `package pub; import "weir/internal/inner"; func Run() inner.Result { return 0 };`
	for alias, want := range map[string]int{"": 1, "type result = inner.Result": 1, "type Result = inner.Result": 0} {
		today := sources{"weir/pub": public + alias, "weir/internal/inner": `package inner; type Result int; type Unused int`}
		if leaks, err := findUnnameableTypes(today, []string{"weir/pub"}); err != nil || len(leaks) != want {
			t.Errorf("%q: %v, %v", alias, leaks, err)
		}
	}
}

func TestEveryReleaseHasItsStoredFolders(t *testing.T) {
	page, err := os.ReadFile("../../" + releasesPage)
	if err != nil {
		t.Fatal(err)
	}
	var versions, want []string
	for _, row := range releaseRowPattern.FindAllStringSubmatch(string(page), -1) {
		versions = append(versions, row[1])
	}
	for _, s := range listStoredFolders(versions) {
		want = append(want, s.findArchive())
	}
	slices.Sort(want)
	got, err := filepath.Glob(archivesFolder + "/*/*")
	if diff := cmp.Diff(want, got); err != nil || len(got) == 0 || diff != "" {
		t.Errorf("store what is missing with --record --release VERSION --source CHECKOUT: %v\n%s", err, diff)
	}
}
