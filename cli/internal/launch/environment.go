package launch

import (
	"fmt"
	"os"
	"regexp"
	"strings"

	"weir/cli/console"
	"weir/internal/words"
)

// Environment is what the processes of a launch get besides their files.
type Environment struct {
	Env []string `json:",omitempty"` // NAME=VALUE
	// Secrets has only names: of Secrets on Kubernetes, and elsewhere of variables in the operator's shell.
	Secrets []string `json:",omitempty"`
	Setup   []string `json:",omitempty"` // lines of shell that run before the processes
}

var variablePattern = regexp.MustCompile(`^[A-Za-z_]\w*$`)

// Validate checks the names. Its errors repeat no value, which may be a secret.
func (e Environment) Validate(hasShell bool) error {
	for _, variable := range e.Env {
		if name, _, hasValue := strings.Cut(variable, "="); !hasValue || !variablePattern.MatchString(name) {
			return console.Usagef("--env %q: must be NAME=VALUE", name)
		}
	}
	for _, secret := range e.Secrets {
		if name, _, hasValue := strings.Cut(secret, "="); hasValue || name == "" || hasShell && !variablePattern.MatchString(name) {
			return console.Usagef("--secret %q: must be only a name, since a launch stores no secret", name)
		}
	}
	return nil
}

// FormatSetup returns lines of shell that prepare the environment, or exit.
func (e Environment) FormatSetup() string {
	var text strings.Builder
	for _, line := range e.Setup {
		fmt.Fprintf(&text, "eval %s || { printf '%%s\\n' %s >&2; exit 1; }\n", words.ShellQuote(line),
			words.ShellQuote("this line of --setup has failed: "+line))
	}
	for _, variable := range e.Env {
		fmt.Fprintf(&text, "export %s\n", words.ShellQuote(variable))
	}
	return text.String()
}

// FormatSecrets returns lines of shell that export this process's values of the secrets.
func (e Environment) FormatSecrets() (string, error) {
	var text strings.Builder
	for _, name := range e.Secrets {
		if os.Getenv(name) == "" {
			return "", console.Usagef("the launch has --secret %s, which is not set: export it, and repeat the command", name)
		}
		fmt.Fprintf(&text, "export %s\n", words.ShellQuote(name+"="+os.Getenv(name)))
	}
	return text.String(), nil
}
