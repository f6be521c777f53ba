package main

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// programFiles are users' programs, as shell scripts. Each prints facts, as lines NAME: VALUE.
// prelude.bash says what they can use.
//
//go:embed testdata/programs
var programFiles embed.FS

const programsFolder = "testdata/programs"

// programChecks run each program with the release's build and with today's.
func (p *releasePair) programChecks() (checks []check) {
	files, _ := fs.Glob(programFiles, programsFolder+"/*.sh") //nolint:errcheck // the pattern is valid
	for _, file := range files {
		text, err := programFiles.ReadFile(file)
		if err == nil && !p.canRun(string(text)) {
			continue
		}
		checks = append(checks, check{
			name: "program/" + strings.TrimSuffix(path.Base(file), ".sh"), needsPython: true,
			run: func(ctx context.Context, dir string) ([]difference, error) {
				want, oldErr := p.runWrittenProgram(ctx, p.old, filepath.Join(dir, "old"), string(text))
				got, todayErr := p.runWrittenProgram(ctx, p.current, filepath.Join(dir, "new"), string(text))
				return compareProgramFacts(want, got), errors.Join(err, oldErr, todayErr)
			},
		})
	}
	return checks
}

// runWrittenProgram returns the facts that a program has printed with the build b as weir.
func (p *releasePair) runWrittenProgram(ctx context.Context, b build, dir, program string) (map[string]string, error) {
	if err := os.Mkdir(dir, 0o777); err != nil {
		return nil, err
	}
	return runProgram(ctx, b.commandInDir(dir).withEnv("RELEASE_DIR="+p.old.dir, "SOURCE="+b.sourceDir), program)
}

// runProgram runs a shell script after the prelude, in the command's empty folder, and returns its facts.
func runProgram(ctx context.Context, c command, program string) (map[string]string, error) {
	prelude, err := programFiles.ReadFile(programsFolder + "/prelude.bash")
	if err != nil {
		return nil, err
	}
	port, err := reserveAdjacentPorts(4)
	if err != nil {
		return nil, err
	}
	c = c.withEnv(fmt.Sprint("PORT=", port))
	script, err := c.start(ctx, "program.log", "bash", "-c", string(prelude)+program)
	if err != nil {
		return nil, err
	}
	defer script.cmd.Cancel() //nolint:errcheck // it ends the processes that a failed program has left, if any
	if err := script.wait(ctx); err != nil || script.err != nil {
		return nil, errors.Join(err, script.exitError())
	}
	text, err := os.ReadFile(filepath.Join(c.dir, "facts"))
	return parseFacts(string(text)), err
}

func parseFacts(text string) map[string]string {
	facts := map[string]string{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(line, ":")
		facts[name] = strings.TrimSpace(value)
	}
	return facts
}

func compareProgramFacts(want, got map[string]string) (differences []difference) {
	names := slices.AppendSeq(slices.Collect(maps.Keys(want)), maps.Keys(got))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if want[name] != got[name] {
			detail := fmt.Sprintf("is %q, and %q in the release", got[name], want[name])
			differences = append(differences, difference{item: name, detail: detail})
		}
	}
	return differences
}
