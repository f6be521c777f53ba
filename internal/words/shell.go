package words

import (
	"regexp"
	"strings"
)

var shellSafePattern = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// ShellQuote quotes a word for a POSIX shell, if it needs quoting.
func ShellQuote(word string) string {
	if shellSafePattern.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
