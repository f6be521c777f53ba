package cli

import (
	"io"
	"os"
	"strings"
	"testing"

	"weir/cli/console"
)

// The page is current, and has every command with every flag that --help shows.
func TestCommandReferenceIsFresh(t *testing.T) {
	app := newParser(console.Terminal{Out: io.Discard, Err: io.Discard}).Model
	want := formatCommandReference(app)
	if page, err := os.ReadFile("../docs/commands.md"); err != nil || string(page) != want {
		t.Errorf("docs/commands.md is stale: go generate ./config/reference (%v)", err)
	}
	for _, command := range app.Leaves(true) {
		section := findSection(want, command.FullPath())
		if section == "" {
			t.Errorf("the reference lacks %s: give it one of commandGroups", command.FullPath())
		}
		for _, flag := range command.Flags {
			describing := section
			if _, target, isLinked := strings.Cut(section, "[`"+flag.String()+"`](#"); isLinked {
				target, _, _ = strings.Cut(target, ")")
				describing = findSection(want, strings.ReplaceAll(target, "-", " "))
			}
			if !flag.Hidden && !strings.Contains(describing, formatArgumentRow(flag.String(), flag.Value)) {
				t.Errorf("the reference lacks %s --%s", command.FullPath(), flag.Name)
			}
		}
	}
}

func findSection(page, command string) string {
	_, section, _ := strings.Cut(page, "\n### "+command+"\n")
	section, _, _ = strings.Cut(section, "\n### ")
	return section
}

func TestHelpTextBecomesMarkdown(t *testing.T) {
	var page strings.Builder
	writeHelpText(&page, "Reads *.csv in <dir>, with --all.\n\nExamples:\n\n  weir a *\n\n  weir b\nThe end.")
	const want = "\nReads \\*.csv in &lt;dir>, with `--all`.\n\nExamples:\n\n```text\nweir a *\n\nweir b\n```\n\nThe end.\n"
	if page.String() != want {
		t.Errorf("got %q, want %q", page.String(), want)
	}
}
