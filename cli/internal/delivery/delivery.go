// Package delivery decides whose files are the result of a prepared script, and whether its command has succeeded.
//
// Every machine runs the whole script, and so writes the same files. A simulation and a launch deliver those of one
// script. They ask this package which one, and what the user must be told of it.
package delivery

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"weir/internal/atomicfile"
	"weir/internal/finding"
	"weir/internal/json"
	"weir/trainer"
)

// File names the delivered script, in the folder of a fetched run.
const File = "delivery.json"

// Script is a script whose files may be delivered. The zero value stands for none.
type Script struct {
	Machine string `json:"machine,omitempty"` // empty unless ssh reaches it
	Worker  string `json:"worker,omitempty"`  // empty in a simulation
	trainer.ScriptEnding
	// IsDisturbed says that a script in the same working folder has failed, or has missed a validation. That script may
	// have overwritten a good file.
	IsDisturbed bool `json:"disturbed,omitzero"`
	// IsOverwritten says that such a script has saved models there, which it has chosen by only some validations.
	IsOverwritten bool `json:"overwritten_by_other,omitzero"`
	// AddedOutput names the delivered files and folders that come from the script's WEIR_FOLDER, and not from its working folder.
	AddedOutput []string `json:"added_output,omitempty"`
}

// ReadScripts returns the scripts that share one working folder. logs has the folder of each worker's trainers.
func ReadScripts(logs map[string]string) (scripts []Script) {
	for worker, dir := range logs {
		for _, ending := range trainer.ReadScriptEndings(dir) {
			scripts = append(scripts, Script{Worker: worker, ScriptEnding: ending})
		}
	}
	isDisturbed := slices.ContainsFunc(scripts, func(s Script) bool { return !s.IsWhole() })
	isOverwritten := slices.ContainsFunc(scripts, func(s Script) bool { return s.HasOverwritten })
	for i, s := range scripts {
		scripts[i].IsOverwritten = isOverwritten && s.IsWhole()
		scripts[i].IsDisturbed = isDisturbed && s.IsWhole()
	}
	Sort(scripts)
	return scripts
}

// IsWhole reports whether the script's files are the run's result beyond doubt.
func (s Script) IsWhole() bool { return s.HasEndedWell() && s.IsComplete && !s.IsDisturbed }

// Compare is negative if a's files are better than b's.
func Compare(a, b Script) int {
	list := func(s Script) []bool {
		return []bool{s.HasEndedWell(), s.IsComplete, !s.IsOverwritten, !s.IsDisturbed, s.HasExited}
	}
	for i, isTrue := range list(a) {
		if other := list(b)[i]; isTrue && !other {
			return -1
		} else if other && !isTrue {
			return 1
		}
	}
	return 0
}

// Sort puts the scripts in the order in which their files are wanted.
func Sort(scripts []Script) {
	slices.SortFunc(scripts, func(a, b Script) int { return cmp.Or(Compare(a, b), cmp.Compare(a.Client, b.Client)) })
}

// Choose returns the script with the best files.
func Choose(scripts []Script) Script {
	if len(scripts) == 0 {
		return Script{}
	}
	Sort(scripts)
	return scripts[0]
}

// Check returns the doubt about a delivered script's files, if there is one.
func (s Script) Check() (none finding.Finding) {
	switch evidence := (finding.Evidence{"hosts": s.Machine}); {
	case !s.HasEndedWell():
		return finding.New(finding.NoScriptEnded, evidence).Quoting(s.Error)
	case !s.IsComplete:
		return finding.New(finding.MissedValidations, evidence)
	case s.IsDisturbed:
		return finding.New(finding.DisturbedFolder, evidence)
	}
	return none
}

// ErrNoScriptEnded is the error of a command whose script would have failed alone too, or has been lost with its machine.
var ErrNoScriptEnded = errors.New("no script has come to its end with exit status 0")

// CheckStatus returns an error unless the command that delivers the script's files has succeeded.
func (s Script) CheckStatus(runDir string) error {
	switch {
	case !s.HasEndedWell():
		return fmt.Errorf("%w; the run's models and the scripts' logs are in %s", ErrNoScriptEnded, runDir)
	case s.Judges && !s.IsComplete || s.IsOverwritten:
		return fmt.Errorf("the training has finished, but the script's own checkpoint may not be its best (%s): load the run's "+
			`model with weir.read(%q).load_into(model, "best"), or "final" if the script reports no metric`, s.Check().Kind, runDir)
	}
	return nil
}

// Write notes in a run's folder that it has this script's files.
func (s Script) Write(runDir string) error {
	text, err := json.MarshalIndent(s)
	if err != nil {
		return err
	}
	return atomicfile.WriteBytes(filepath.Join(runDir, File), text)
}

// Read returns the script whose files a run's folder has. isDecided is false before the end of the run.
func Read(runDir string) (s Script, isDecided bool) {
	if text, err := os.ReadFile(filepath.Join(runDir, File)); err != nil || json.Unmarshal(text, &s) != nil {
		return Script{}, false
	}
	return s, true
}
