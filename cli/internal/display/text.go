package display

import (
	"strings"
	"unicode"

	"weir/cli/internal/builtin"
	"weir/internal/words"
)

// FormatCommand returns the command line that runs a config with the given overrides.
func FormatCommand(command, path string, sets []string) string {
	text := "weir " + command + " " + ShellQuote(builtin.Abbreviate(path))
	for _, set := range sets {
		text += " --set " + ShellQuote(set)
	}
	return text
}

// ShellQuote quotes a word for a POSIX shell, if it needs quoting.
func ShellQuote(word string) string { return words.ShellQuote(word) }

// ReplaceUnprintable replaces unprintable characters, so that text from the network cannot move the
// cursor.
func ReplaceUnprintable(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsGraphic(r) { // unlike IsPrint, this admits the no-break space before a unit
			return '?'
		}
		return r
	}, text)
}
