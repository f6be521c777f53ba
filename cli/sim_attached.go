package cli

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/config"
	"weir/problem"
	"weir/record"
)

// hasAttachedTrainer reports whether the program that started weir trains. One that states no roles does.
func (c *simCmd) hasAttachedTrainer() bool {
	return len(c.Attach) > 0 && (len(c.Code) == 0 || c.Code["trainer"] != "")
}

// describeMachine returns the simulation's machine, with the program that started weir.
func (c *simCmd) describeMachine(p *display.Progress) problem.Machine {
	m := problem.Machine{Data: c.Data, Attached: c.Attach, Print: p.PrintLine, ShowSteps: p.ShowSteps}
	if c.showsOneScript {
		m.PrintsErrors = true
		m.Print = func(line string) {
			if own, isOwn := strings.CutPrefix(line, "[client 0] "); isOwn || !strings.HasPrefix(line, "[client ") {
				p.PrintLine(own)
			}
		}
	}
	if len(c.Attach) == 2 && !c.hasAttachedTrainer() {
		m.Attached, m.Functions = nil, &problem.AttachedFunctions{
			Socket: c.Attach[0], Memory: c.Attach[1], Combines: c.Code["combine"] != "", Selects: c.Code["select"] != "",
		}
	}
	return m
}

// checkResumedRoles refuses a call of weir.simulate whose arguments are not those of the resumed run.
func (c *simCmd) checkResumedRoles() error {
	if len(c.Code) == 0 {
		return nil
	}
	cfg, err := config.LoadRun(filepath.Join(c.Resume, record.ConfigFile), nil)
	if err != nil {
		return err
	}
	code, err := record.ReadCode(c.Resume)
	if err != nil {
		return err
	}
	isUsed := map[string]bool{"trainer": cfg.Uses("problem.command"), "combine": cfg.Combines(), "select": cfg.Selection.UsesProgram()}
	for _, role := range slices.Sorted(maps.Keys(isUsed)) {
		if c.Code[role] != "" && !isUsed[role] {
			return console.Usagef("%s began without the argument %s of weir.simulate: leave it out, or start a new run", c.Resume, role)
		}
		if c.Code[role] == "" && code.Newest().Sources[role] != "" {
			return console.Usagef("%s began with the argument %s of weir.simulate: pass it again", c.Resume, role)
		}
	}
	return nil
}
