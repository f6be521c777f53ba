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
			// A program stands for the first release that could run it.
			slow: !strings.Contains(string(text), "# since: "+p.version+"\n"),
			run: func(ctx context.Context, dir string) ([]difference, error) {
				want, oldErr := p.runProgram(ctx, p.old, filepath.Join(dir, "old"), string(text))
				got, todayErr := p.runProgram(ctx, p.current, filepath.Join(dir, "new"), string(text))
				return compareProgramFacts(want, got), errors.Join(err, oldErr, todayErr)
			},
		})
	}
	return checks
}

// runProgram returns the facts that a program has printed with the build b as weir.
func (p *releasePair) runProgram(ctx context.Context, b build, dir, program string) (map[string]string, error) {
	prelude, err := programFiles.ReadFile(programsFolder + "/prelude.bash")
	if err = errors.Join(err, os.Mkdir(dir, 0o777)); err != nil {
		return nil, err
	}
	port, err := reserveAdjacentPorts(4)
	if err != nil {
		return nil, err
	}
	c := b.commandInDir(dir).withEnv("RELEASE_DIR="+p.old.dir, "SOURCE="+b.sourceDir, fmt.Sprint("PORT=", port))
	script, err := c.start(ctx, "program.log", "bash", "-c", string(prelude)+program)
	if err != nil {
		return nil, err
	}
	defer script.cmd.Cancel() //nolint:errcheck // it ends the processes that a failed program has left, if any
	if err := script.wait(ctx); err != nil || script.err != nil {
		return nil, errors.Join(err, script.exitError())
	}
	text, err := os.ReadFile(filepath.Join(dir, "facts"))
	facts := map[string]string{}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		facts[name] = value
	}
	return facts, err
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
