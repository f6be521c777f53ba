package main

import (
	"context"
	"embed"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

//go:embed testdata/prelude.bash testdata/programs testdata/generated testdata/stored
var scriptFiles embed.FS

func readEmbedded(name string) string {
	text, err := scriptFiles.ReadFile(name)
	if err != nil {
		panic(err) // the names are constants, or come from a listing
	}
	return string(text)
}

// program is a user's program that follows the manual, as a shell script. It prints facts, as lines NAME: VALUE.
// testdata/prelude.bash says what it can use.
type program struct {
	name, script     string
	isGenerated      bool
	needsOldestTorch bool
}

// listPrograms returns the written programs and the clusters first, because some of them wait for a minute.
var listPrograms = sync.OnceValue(func() (programs []program) {
	files, _ := fs.Glob(scriptFiles, "testdata/programs/*.sh") //nolint:errcheck // the pattern is valid
	for _, file := range files {
		programs = append(programs, program{name: "program/" + strings.TrimSuffix(path.Base(file), ".sh"), script: readEmbedded(file)})
	}
	for _, f := range families {
		programs = append(programs, f.generatePrograms()...)
	}
	return programs
})

// listProgramChecks compare each program's facts with those that it gave with the release. With --record they replace those.
func listProgramChecks(today build, o options) (checks []check) {
	stored := &outcomeStore{path: filepath.Join(packageFolder, outcomesFile)}
	for _, p := range listPrograms() {
		checks = append(checks, check{
			name: p.name, needsPython: true, slow: p.isGenerated && !isSampled(p.name, o.Seed, generatedSampleDivisor),
			run: func(ctx context.Context, dir string) ([]difference, error) {
				got, err := p.run(ctx, today, dir)
				if err != nil {
					return nil, err
				}
				if o.Record {
					return nil, stored.storeFacts(p, got)
				}
				want, err := stored.findFacts(p)
				return compareProgramFacts(want, got), err
			},
		})
	}
	return checks
}

// run returns the program's facts with the build b as weir.
func (p program) run(ctx context.Context, b build, dir string) (map[string]string, error) {
	c := b.commandInDir(dir)
	if p.needsOldestTorch {
		oldest := filepath.Join(b.python, "../../../oldest") // .ci/run --install puts it beside the newest libraries
		if _, err := os.Stat(filepath.Join(oldest, "complete")); err != nil {
			return nil, errNoPython
		}
		c = c.withEnv("OLDEST_PYTHON=" + filepath.Join(oldest, "bin", "python"))
	}
	if err := runAfterPrelude(ctx, c, p.script); err != nil {
		return nil, err
	}
	text, err := os.ReadFile(filepath.Join(dir, "facts"))
	return parseFacts(string(text)), err
}

// runAfterPrelude runs a shell script in the command's empty folder.
func runAfterPrelude(ctx context.Context, c command, script string) error {
	port, err := reserveAdjacentPorts(4)
	if err != nil {
		return err
	}
	return c.withEnv(fmt.Sprint("PORT=", port)).runScript(ctx, readEmbedded("testdata/prelude.bash")+script)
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
