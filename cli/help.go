package cli

import (
	"fmt"
	"slices"

	"github.com/alecthomas/kong"
)

// commonCommands are the commands that weir --help shows. With them it fits a screen of 24 lines.
var commonCommands = []string{"run", "init", "check", "sim", "sweep", "report", "runs", "config", "up", "status", "stop", "launch"}

// isHelpForAll reports whether the command line asks for the list of all commands.
func isHelpForAll(args []string) bool {
	return slices.Equal(args, []string{"help", "--all"})
}

// printShortHelp prints the common commands for weir itself, and the whole help for a command.
func printShortHelp(options kong.HelpOptions, parsed *kong.Context) error {
	if parsed.Selected() != nil {
		return kong.DefaultHelpPrinter(options, parsed)
	}
	fmt.Fprintf(parsed.Stdout, "Usage: weir <command> [flags]\n\n%s\n\nCommon commands:\n", parsed.Model.Help)
	for _, command := range parsed.Model.Children {
		if slices.Contains(commonCommands, command.Name) {
			fmt.Fprintf(parsed.Stdout, "  %-8s %s\n", command.Name, command.Help)
		}
	}
	_, err := fmt.Fprint(parsed.Stdout, `
"weir <command> --help" explains a command. "weir --version" shows the build.
"weir help --all" lists all commands, also those for teams and predictions.
`)
	return err
}
