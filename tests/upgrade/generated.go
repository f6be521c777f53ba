package main

import (
	"fmt"
	"strings"
)

// generatedSampleDivisor makes the short form run one in this many generated programs.
const generatedSampleDivisor = 12

// generatePrograms returns a program for each cell of the family.
func (f *family) generatePrograms() (programs []program) {
	for _, c := range f.listCells() {
		programs = append(programs, program{
			name: "generated/" + f.name + "/" + c.String(), script: f.composeScript(c), isGenerated: true,
			needsOldestTorch: c.hasAny("oldest-torch"),
		})
	}
	return programs
}

// composeScript returns the text that follows prelude.bash.
func (f *family) composeScript(c cell) string {
	script, source := readEmbedded("testdata/generated/"+f.script), readEmbedded("testdata/generated/"+f.program)
	variables := []string{"export", "CELL=" + c.String()}
	for i, a := range f.axes {
		if a.name != "" {
			variables = append(variables, a.name+"="+c[i])
		}
	}
	if c.hasAny("density") { // otherwise the measured cost of a round decides how much of a sparse update arrives
		script = strings.Replace(script, "density) sets=(", "density) sets=(clients.link.latency=50ms ", 1)
	}
	return fmt.Sprintf("%s\ncat >train.py <<'END'\n%sEND\n%s", strings.Join(variables, " "), source, script)
}
