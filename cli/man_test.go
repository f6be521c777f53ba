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
		_, section, found := strings.Cut(want, "\n### "+command.FullPath()+"\n")
		if !found {
			t.Errorf("the reference lacks %s: give it one of commandGroups", command.FullPath())
		}
		section, _, _ = strings.Cut(section, "\n### ")
		for _, flag := range command.Flags {
			if !flag.Hidden && !strings.Contains(section, "| `"+strings.ReplaceAll(flag.String(), "|", `\|`)+"` |") {
				t.Errorf("the reference lacks %s --%s", command.FullPath(), flag.Name)
			}
		}
	}
}

func TestHelpTextBecomesMarkdown(t *testing.T) {
	var page strings.Builder
	writeHelpText(&page, "Reads *.csv in <dir>, with --all.\n\nExamples:\n\n  weir a *\n\n  weir b\nThe end.")
	const want = "\nReads \\*.csv in &lt;dir>, with `--all`.\n\nExamples:\n\n```text\nweir a *\n\nweir b\n```\n\nThe end.\n"
	if page.String() != want {
		t.Errorf("got %q, want %q", page.String(), want)
	}
}
