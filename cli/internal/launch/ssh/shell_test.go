package ssh

import (
	"os/exec"
	"strings"
	"testing"

	"weir/cli/internal/launch"
	"weir/internal/words"
)

func TestEveryLoginShellRunsTheSameCommand(t *testing.T) {
	for _, shell := range []string{"sh", "bash", "zsh", "tcsh", "fish"} {
		t.Run(shell, func(t *testing.T) {
			if _, err := exec.LookPath(shell); err != nil {
				t.Skip(err)
			}
			t.Setenv("HOME", t.TempDir())
			for _, text := range []string{`it's "$HOME" !! \\ \' {a,b} * ~ %s`, "two\nlines \\n!"} {
				for _, hasSetup := range []bool{false, true} {
					var got strings.Builder
					out := newMarkedOutput(&got)
					command := out.markCommand(`printf %s "$A"` + words.ShellQuote(text) + "; ")
					line, stdin, want := formatForLoginShell(command), "", text
					if hasSetup {
						line, stdin, want = runStdinCommand, formatSetupScript("echo loaded; export A=a\n", command), "a"+text
					}
					err := launch.RunProgram(t.Context(), nil, strings.NewReader(stdin), out, shell, "-c", "echo Welcome; "+line)
					if err != nil || out.checkComplete() != nil || got.String() != want {
						t.Errorf("got %q, want %q: %v", &got, want, err)
					}
				}
			}
		})
	}
}

func FuzzMarkedOutput(f *testing.F) {
	f.Add("Welcome\nweir-", "weir-end-weir", uint8(3), uint8(200))
	f.Add("", "text", uint8(40), uint8(70))
	f.Fuzz(func(t *testing.T, greeting, text string, pieceBytes, arrivedBytes uint8) {
		var got strings.Builder
		out := newMarkedOutput(&got)
		all := greeting + out.begin + text + out.end
		for rest := (all + greeting)[:min(len(all+greeting), int(arrivedBytes))]; rest != ""; {
			n, _ := out.Write([]byte(rest[:min(len(rest), int(pieceBytes)+1)]))
			rest = rest[n:]
		}
		if isWhole := int(arrivedBytes) >= len(all); (out.checkComplete() == nil) != isWhole || isWhole && got.String() != text ||
			!strings.HasPrefix(text, got.String()) {
			t.Errorf("got %q: %v", &got, out.checkComplete())
		}
	})
}
