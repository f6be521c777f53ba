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
	allowed, err := parseAllowed("# comment\nwording: shorter\n  0.1.0/script/run 7 9\n  0.2.0/new/table seed:1->2\n", "0.2.0")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		check       string
		differences []difference
		want        []string
	}{
		{"0.1.0/script/run", []difference{{item: "7"}, {item: "9"}}, nil},
		{"0.1.0/script/run", []difference{{item: "7"}, {item: "9", skipped: true}, {item: "11", skipped: true}}, nil},
		{"0.1.0/script/run", []difference{{item: "7"}, {item: "8", detail: "x"}, {item: "9"}}, []string{"8: x"}},
		{"0.1.0/script/run", []difference{{item: "7"}}, []string{"9: no longer differs: remove it from allowed.txt"}},
		{"0.2.0/new/table", []difference{{item: "seed:1->2"}, {item: "seed:1->3", detail: "x"}}, []string{"seed:1->3: x"}},
		{"0.2.0/script/run", []difference{{item: "7", detail: "x"}}, []string{"7: x"}},
	} {
		if got := allowed.findFailures(c.check, c.differences); !slices.Equal(got, c.want) {
			t.Errorf("%s %v: got %q, want %q", c.check, c.differences, got, c.want)
		}
	}
	if allowed.requireKnownChecks([]check{{name: "0.1.0/script/up"}}) == nil {
		t.Error("an entry for a check that does not exist is accepted")
	}
	for text, want := range map[string]string{
		"  0.1.0/script/run 7":                          "below a reason",
		"wording: a\n\n  0.1.0/script/run 7":            "below a reason",
		"wording: a\n  0.1.0/script/run":                "and its items",
		"wording:\n  0.1.0/script/run 7":                "and the reason",
		"changelog: it says so\n  0.1.0/script/run 7":   "want wording:",
		"superseded: a\n  0.2.0/script/run 7":           "no release has superseded",
		"corrected: a\n  0.2.0/new/* result":            "name each config",
		"corrected: a\n  0.2.0/new/* seed:1->2":         "name each config",
		"wording: a\n  0.4.0/script/run 7":              "only a corrected wrong result",
		"extended: a\n  0.4.0/new/table result":         "only a message",
		"superseded: a\n  0.4.0/new/table result":       "only a corrected wrong result",
		"corrected: a\n  0.1.0/new/table result":        "compared only with 0.2.0",
		"corrected: a\n  0.2.0/api/go config.Something": "must stay",
	} {
		if _, err := parseAllowed(text, "0.2.0"); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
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

func TestOnlyTheShortFormLeavesOutOlderReleases(t *testing.T) {
	releases := []release{{version: "0.1.0"}, {version: "0.2.0"}, {version: "0.3.0"}}
	for o, want := range map[options]string{
		{}:                                "0.3.0",
		{List: true}:                      "0.3.0",
		{Full: true}:                      "0.1.0 0.2.0 0.3.0",
		{Run: "generated/sweep/"}:         "",
		{Run: "resume/"}:                  "0.1.0 0.2.0 0.3.0",
		{Run: "0.2.0/(new|join)/"}:        "0.2.0",
		{Run: "0.2.0/new/|0.1.0/resume/"}: "0.1.0 0.2.0 0.3.0",
	} {
		var versions []string
		for _, r := range selectReleases(releases, o) {
			versions = append(versions, r.version)
		}
		if got := strings.Join(versions, " "); got != want {
			t.Errorf("%+v: got %s, want %s", o, got, want)
		}
	}
}

func TestSampleFollowsItsSeed(t *testing.T) {
	sample := func(seed uint64) (names []string) {
		for i := range 10_000 {
			if name := fmt.Sprint("0.1.0/new/", i); isSampled(name, seed, schemaSampleDivisor) {
				names = append(names, name)
			}
		}
		return names
	}
	first := sample(1)
	if want := 10_000 / schemaSampleDivisor; len(first) < want*3/4 || len(first) > want*5/4 {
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

func TestCompletionsMayOnlyGrow(t *testing.T) {
	const failure = "  FAIL: testdata/completion.txtar:4: stdout and answers.txt differ\n"
	for out, want := range map[string]bool{
		"  -weir a -> x z y\n  +weir a -> x y\n" + failure:                                                     true,
		"  -weir a -> x z\n  +weir a -> x y\n" + failure:                                                       false,
		"  +weir a -> x y\n" + failure:                                                                         false,
		"  -weir a -> x z y\n  +weir a -> x y\n" + failure + "  FAIL: testdata/completion.txtar:9: no match\n": false,
	} {
		if hasOnlyNewCompletions(out) != want {
			t.Errorf("want %v for\n%s", want, out)
		}
	}
}
