package trainer

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"weir/internal/atomicfile"
	"weir/internal/json"
	"weir/problem"
)

// ScriptResultFile is what a prepared script writes into its own folder at the end of its training: see PROTOCOL.md.
const ScriptResultFile = "weir-script.json"

// exitSuffix ends the name of a file beside a prepared script's log, which exists once the script has had the final model and has exited.
const exitSuffix = ".exit"

// maxScriptResultBytes bounds what is read of a file that a program has written.
const maxScriptResultBytes = 64 << 10

// ScriptEnding is what has become of a prepared script.
type ScriptEnding struct {
	Client int `json:"client"`
	// HasExited is false while the script runs, and if it has never had the final model or its machine has stopped first.
	HasExited bool `json:"exited"`
	// Error says why the script has not exited with status 0.
	Error string `json:"error,omitempty"`
	ScriptResult
}

// ScriptResult is the content of a ScriptResultFile.
type ScriptResult struct {
	// IsComplete says that the script has seen every validation, and has kept what it knew of them.
	IsComplete bool `json:"complete"`
	// Judges says that the script validates or saves within its loop, so that a missed validation may change its result.
	Judges bool `json:"judges,omitzero"`
	// HasOverwritten says that such a script has saved a model after it had become incomplete.
	HasOverwritten bool `json:"overwritten,omitzero"`
	// ValidationSeconds is the time of the last validation, which no round reports.
	ValidationSeconds float64 `json:"validation_seconds,omitzero"`
	// Final has the metrics that the script has measured after its training.
	Final map[string]float64 `json:"final,omitempty"`
}

// HasEndedWell reports whether the script has run the code after its loop, and has exited with status 0.
func (e ScriptEnding) HasEndedWell() bool { return e.HasExited && e.Error == "" }

type scriptExit struct {
	Error string `json:"error"`
}

func locateExit(logs string, client int) string {
	return filepath.Join(logs, fmt.Sprint(client, exitSuffix))
}

// recordExit notes how a prepared script has ended. If that fails, as on a full disk, the script has not ended well.
func (p *pool) recordExit(client int, failure error) {
	if !p.run.IsPrepared || p.config.Logs == "" {
		return
	}
	var exit scriptExit
	if failure != nil {
		exit.Error = problem.Brief(failure.Error())
	}
	if text, err := json.Marshal(exit); err == nil {
		_ = atomicfile.WriteBytes(locateExit(p.config.Logs, client), text)
	}
}

// forgetExit runs before a script starts, since the script then writes its files again.
func (p *pool) forgetExit(client int) {
	if p.run.IsPrepared && p.config.Logs != "" {
		ForgetExit(p.config.Logs, client)
	}
}

// ForgetExit removes from a folder of logs how a script has exited.
func ForgetExit(logs string, client int) {
	_ = os.Remove(locateExit(logs, client)) // most starts find none
}

// ReadScriptEndings returns what has become of each prepared script that has a log in the given folder.
func ReadScriptEndings(logs string) (all []ScriptEnding) {
	names, _ := fs.Glob(os.DirFS(logs), "*.log") // the pattern is valid
	for _, name := range names {
		var e ScriptEnding
		if _, err := fmt.Sscanf(name+"\n", "%d.log\n", &e.Client); err != nil {
			continue
		}
		var exit scriptExit
		e.HasExited = readSmallJSON(locateExit(logs, e.Client), &exit)
		e.Error = exit.Error
		if !readSmallJSON(filepath.Join(logs, fmt.Sprint(e.Client, OwnFolderSuffix), ScriptResultFile), &e.ScriptResult) {
			e.ScriptResult = ScriptResult{}
		}
		all = append(all, e)
	}
	slices.SortFunc(all, func(a, b ScriptEnding) int { return a.Client - b.Client })
	return all
}

func readSmallJSON(path string, value any) (isValid bool) {
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, maxScriptResultBytes))
	return err == nil && json.Unmarshal(text, value) == nil
}
