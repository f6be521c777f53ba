package main

import (
	"context"
	"crypto/sha256"
	"embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

//go:embed testdata/generated/*.sh testdata/generated/*.py
var generatedFiles embed.FS

const (
	generatedFolder = "testdata/generated"
	generatedGroup  = "generated/"
	// generatedSampleDivisor makes the short form run one in this many generated programs.
	generatedSampleDivisor = 12
)

// generatedProgram is one cell of a family.
type generatedProgram struct {
	family *family
	cell   cell
}

var listGeneratedPrograms = sync.OnceValue(func() (programs []generatedProgram) {
	for i := range families {
		for _, c := range families[i].listCells() {
			programs = append(programs, generatedProgram{&families[i], c})
		}
	}
	return programs
})

func (g generatedProgram) name() string { return g.family.name + "/" + g.cell.String() }

// composeScript returns the text that follows prelude.bash.
func (g generatedProgram) composeScript() string {
	script, _ := generatedFiles.ReadFile(generatedFolder + "/" + g.family.script)   //nolint:errcheck // a test reads all
	program, _ := generatedFiles.ReadFile(generatedFolder + "/" + g.family.program) //nolint:errcheck // as above
	variables := []string{"export", "CELL=" + g.cell.String()}
	for i, a := range g.family.axes {
		if a.name != "" {
			variables = append(variables, a.name+"="+g.cell[i])
		}
	}
	if g.cell.hasAny("density") { // otherwise the measured cost of a round decides how much of a sparse update arrives
		script = []byte(strings.Replace(string(script), "density) sets=(", "density) sets=(clients.link.latency=50ms ", 1))
	}
	return fmt.Sprintf("%s\ncat >train.py <<'END'\n%sEND\n%s", strings.Join(variables, " "), program, script)
}

// hashScript identifies the program that an outcome belongs to.
func (g generatedProgram) hashScript() string {
	return fmt.Sprintf("%.4x", sha256.Sum256([]byte(g.composeScript())))
}

// run returns the program's facts with the build b as weir.
func (g generatedProgram) run(ctx context.Context, b build, dir string) (map[string]string, error) {
	c := b.commandInDir(dir)
	if g.cell.hasAny("oldest-torch") {
		oldest := filepath.Join(b.python, "../../../oldest") // .ci/run --install puts it beside the newest libraries
		if _, err := os.Stat(filepath.Join(oldest, "complete")); err != nil {
			return nil, errNoPython
		}
		c = c.withEnv("OLDEST_PYTHON=" + filepath.Join(oldest, "bin", "python"))
	}
	return runProgram(ctx, c, g.composeScript())
}

// listGeneratedChecks runs each program once with today's build, and compares it with the outcomes of all releases.
func listGeneratedChecks(today build, stored *outcomeStore, seed uint64) (checks []check) {
	for _, g := range listGeneratedPrograms() {
		name := generatedGroup + g.name()
		checks = append(checks, check{
			name: name, needsPython: true, slow: !isSampled(name, seed, generatedSampleDivisor),
			run: func(ctx context.Context, dir string) (differences []difference, err error) {
				got, err := g.run(ctx, today, dir)
				for _, version := range listReleasesOf(g.cell) {
					want, storeErr := stored.findFacts(version, g)
					err = errors.Join(err, storeErr)
					for _, d := range compareProgramFacts(want, got) {
						differences = append(differences, difference{item: version + ":" + d.item, detail: d.detail})
					}
				}
				return differences, err
			},
		})
	}
	return checks
}

// recordedChecks run the generated programs with the release itself. They show that its stored outcomes are true,
// and do not depend on chance. With isRecording they replace those outcomes.
func (p *releasePair) recordedChecks(stored *outcomeStore, isRecording bool) (checks []check) {
	for _, g := range listGeneratedPrograms() {
		if !slices.Contains(listReleasesOf(g.cell), p.version) {
			continue
		}
		checks = append(checks, check{
			name: "recorded/" + g.name(), needsPython: true, slow: true,
			run: func(ctx context.Context, dir string) ([]difference, error) {
				got, err := g.run(ctx, p.old, dir)
				switch {
				case err != nil:
					return nil, err
				case isRecording:
					return nil, stored.storeFacts(p.version, g, got)
				}
				want, err := stored.findFacts(p.version, g)
				return compareProgramFacts(want, got), err
			},
		})
	}
	return checks
}
