package ssh

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"strings"

	"weir/cli/internal/launch"
	"weir/internal/words"
)

// sshd gives a command to the user's login shell, which may be tcsh or fish, and may print a greeting. So
// every command runs in sh, and prints a mark before and after its output.

// markedOutput passes on what a remote command has printed between its marks.
type markedOutput struct {
	out                io.Writer
	begin, end         string
	held               []byte // what may be the first part of a mark
	hasBegun, hasEnded bool
}

func newMarkedOutput(out io.Writer) *markedOutput {
	if out == nil {
		out = io.Discard
	}
	nonce := rand.Text()
	return &markedOutput{out: out, begin: "weir-begin-" + nonce, end: "weir-end-" + nonce}
}

// markCommand returns a command for sh that prints the marks too.
func (m *markedOutput) markCommand(command string) string {
	return fmt.Sprintf("printf %s; ( %s ); weir_status=$?; printf %s; exit $weir_status", m.begin, command, m.end)
}

func (m *markedOutput) Write(p []byte) (int, error) {
	if m.hasEnded {
		return len(p), nil
	}
	data := p
	if len(m.held) > 0 { // that is rare, and a copy of every write would slow the fetch of a model
		data = append(m.held, p...)
	}
	if !m.hasBegun {
		_, rest, isFound := bytes.Cut(data, []byte(m.begin))
		if !isFound {
			m.held = bytes.Clone(data[max(0, len(data)-len(m.begin)):])
			return len(p), nil
		}
		data, m.hasBegun = rest, true
	}
	data, _, m.hasEnded = bytes.Cut(data, []byte(m.end))
	certain := max(0, len(data)-len(m.end))
	for certain < len(data) && (m.hasEnded || !strings.HasPrefix(m.end, string(data[certain:]))) {
		certain++
	}
	m.held = bytes.Clone(data[certain:])
	if certain == 0 {
		return len(p), nil
	}
	_, err := m.out.Write(data[:certain])
	return len(p), err
}

// checkComplete returns an error unless the whole output has arrived.
func (m *markedOutput) checkComplete() error {
	if !m.hasEnded {
		return fmt.Errorf("%w: ssh has succeeded, but the output of its command lacks its end", launch.ErrIncomplete)
	}
	return nil
}

// portableQuoter quotes for sh, tcsh and fish. Inside single quotes, tcsh expands ! and fish reads \.
var portableQuoter = strings.NewReplacer(`'`, `'"'"'`, `\`, `'\\'`, `!`, `'\!'`)

// formatForLoginShell returns a line with which any login shell runs a command in sh.
func formatForLoginShell(command string) string {
	if !strings.Contains(command, "\n") {
		return "exec sh -c '" + portableQuoter.Replace(command) + "'"
	}
	// No quoting of a line break suits both sh and tcsh.
	escaped := strings.NewReplacer(`\`, `\\`, "\n", `\n`).Replace(command)
	return formatForLoginShell(`eval "$(printf %b ` + words.ShellQuote(escaped) + `)"`)
}

// runStdinCommand runs the script on stdin. A login shell that understands assignments does so itself, since
// lines of --setup may need its functions and built-ins, such as module and source.
const runStdinCommand = `eval weir_shell=posix && eval 'eval "$(cat)"'; exec sh -c 'eval "$(cat)"'`

// formatSetupScript returns the script for runStdinCommand that runs a command after some lines of shell.
func formatSetupScript(setup, command string) string {
	return `weir_home=$PWD; eval ` + words.ShellQuote(setup) + ` >&2; cd "$weir_home"; exec sh -c ` + words.ShellQuote(command) + "\n"
}
