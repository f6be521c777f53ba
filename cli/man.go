package cli

import (
	"fmt"
	"strings"

	"github.com/alecthomas/kong"

	"weir/cli/console"
)

type manCmd struct {
	Markdown bool `help:"Print the command reference as Markdown."`
}

func (manCmd) Help() string {
	return `The page contains the help of every command. Examples:

  weir man | man -l -
  weir man > /usr/local/share/man/man1/weir.1`
}

// manWidth is the width of a manual page's text on a terminal of 80 columns.
const manWidth = 72

// Run prints the help of all commands as a manual page.
func (c manCmd) Run(parsed *kong.Context, term console.Terminal) error {
	if c.Markdown {
		fmt.Fprint(term.Out, formatCommandReference(parsed.Model))
		return nil
	}
	var help strings.Builder
	parsed.Stdout = &help
	if err := kong.ConfigureHelp(kong.HelpOptions{Compact: true, WrapUpperBound: manWidth}).Apply(parsed.Kong); err != nil {
		return err
	}
	fmt.Fprint(term.Out, `.TH WEIR 1
.SH NAME
weir \- asynchronous and federated training, simulated or on a cluster
.SH SYNOPSIS
.B weir
.I command
.RI [ arguments ]
.SH COMMANDS
`)
	for _, command := range parsed.Model.Leaves(true) {
		path := command.FullPath()
		traced, err := kong.Trace(parsed.Kong, strings.Fields(path)[1:])
		if err != nil {
			return err
		}
		if err := traced.PrintUsage(false); err != nil {
			return err
		}
		fmt.Fprintf(term.Out, ".SS %s\n.nf\n%s.fi\n", path, roffEscaper.Replace("\n" + help.String())[1:])
		help.Reset()
	}
	return nil
}

// roffEscaper escapes the characters that roff would interpret: backslashes, hyphens, and dots and
// quotes at the start of a line.
var roffEscaper = strings.NewReplacer(`\`, `\e`, "-", `\-`, "\n.", "\n\\&.", "\n'", "\n\\&'")
