package cli

import (
	"io"
	"path/filepath"
	"slices"
	"strings"

	"weir/cli/console"
	"weir/cli/local"
	"weir/internal/near"
	"weir/internal/words"
	"weir/record"
)

// formatInvocation returns the user's command for the record of its run. People share a report, and the values of --setup and
// --env may hold credentials, so they are left out.
func formatInvocation(args []string) string {
	const omitted = "..."
	line, previous := []string{"weir"}, ""
	for i, word := range args {
		flag, value, hasValue := strings.Cut(word, "=")
		switch name, _, _ := strings.Cut(value, "="); {
		case slices.Contains(args[:i], "--"):
		case previous == "--setup":
			word = omitted
		case previous == "--env", flag == "--setup" && hasValue:
			word = flag + "=" + omitted
		case flag == "--env" && hasValue:
			word = flag + "=" + name + "=" + omitted
		}
		line, previous = append(line, words.ShellQuote(word)), word
	}
	return strings.Join(line, " ")
}

// recordInvocation gives a run's folder and its report the command, and what it has found out.
func recordInvocation(runDir string, i record.Invocation) error {
	if err := i.Write(runDir); err != nil {
		return err
	}
	_, err := local.WriteReport(runDir)
	return err
}

// publishComparison prints the lines of a comparison. Those of --compare are measured, so the run's record gets them too.
func (c *runCmd) publishComparison(out io.Writer, runDir string, lines []string, verdict string) error {
	if _, err := io.WriteString(out, strings.Join(lines, "\n")+"\n"); err != nil || !c.Compare {
		return err
	}
	return recordInvocation(runDir, record.Invocation{Command: c.invocation, Comparison: lines, Verdict: verdict})
}

// checkScriptExists finds a misspelt script before any machine is asked for it. A path, or a name that resembles no script
// here, may be that of a file which only the machines have.
func (c *runCmd) checkScriptExists() error {
	if len(c.Command) < 2 || !strings.HasPrefix(filepath.Base(c.Command[0]), "python") {
		return nil
	}
	script := c.Command[1]
	scripts, _ := filepath.Glob("*.py") // the pattern is valid
	isPresent := slices.ContainsFunc(slices.Concat(scripts, c.Copy), func(path string) bool { return filepath.Base(path) == script })
	if isPresent || filepath.Ext(script) != ".py" || filepath.Base(script) != script {
		return nil
	}
	if meant, isSimilar := near.Closest(script, scripts); isSimilar {
		return console.Usagef("%s: no such file here: did you mean %s? If only the machines have it, write ./%[1]s", script, meant)
	}
	return nil
}
