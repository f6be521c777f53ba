package main

import (
	"context"
	_ "embed" // for gates.txt
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"weir/internal/json"
)

// A gate keeps an earlier release's reading of stored bytes. One that no test misses could be deleted by mistake, or is
// not needed. So each gate is forced on for all runs, in a build that reads its name from a variable, and a test must then fail.

//go:embed gates.txt
var gateTestsText string

const (
	forcedGateVariable = "WEIR_FORCED_GATE"
	goGatesFile        = "internal/semantics/semantics.go"
	pythonGatesFile    = "python/weir/_protocol/semantics.py"
)

var (
	goGatePattern     = regexp.MustCompile(`(?m)^\t(\w+) +Behaviour = (\w+)$`)
	pythonGatePattern = regexp.MustCompile(`(?m)^([A-Z]\w+) = _since\((\w+)\)$`)
)

// gateForcer makes the build in which a gate can be forced on, once and only if a check needs it.
type gateForcer struct {
	today, forced build
	goText        string
	pythonText    string
	once          sync.Once
	err           error
}

// listGateChecks returns a check for each gate of the build, and for each line of gates.txt that has none.
func listGateChecks(today build, folders []storedFolder, dir string) (checks []check, err error) {
	goText, goErr := os.ReadFile(filepath.Join(today.sourceDir, goGatesFile))
	pythonText, pythonErr := os.ReadFile(filepath.Join(today.sourceDir, pythonGatesFile))
	if err := errors.Join(goErr, pythonErr); err != nil {
		return nil, err
	}
	f := &gateForcer{today: today, goText: string(goText), pythonText: string(pythonText)}
	f.forced = build{dir: dir, sourceDir: filepath.Join(dir, "source"), python: today.python}
	var gates []string
	goGates, pythonGates := goGatePattern.FindAllStringSubmatch(f.goText, -1), pythonGatePattern.FindAllStringSubmatch(f.pythonText, -1)
	for _, m := range append(goGates, pythonGates...) {
		gates = append(gates, m[1])
	}
	tests := parseGateTests(gateTestsText)
	for _, gate := range slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(slices.Clone(gates), maps.Keys(tests))))) {
		checks = append(checks, check{
			name: "gate/" + gate, slow: true, needsPython: true,
			run: func(ctx context.Context, dir string) ([]difference, error) {
				if !slices.Contains(gates, gate) {
					return nil, errors.New("there is no such gate: remove it from gates.txt")
				}
				return nil, f.requireFailure(ctx, gate, tests[gate], folders, dir)
			},
		})
	}
	return checks, nil
}

// parseGateTests returns the words that follow each gate's name.
func parseGateTests(text string) map[string][]string {
	tests := map[string][]string{}
	for line := range strings.Lines(text) {
		if words := strings.Fields(line); len(words) > 1 && words[0] != "#" {
			tests[words[0]] = words[1:]
		}
	}
	return tests
}

var errTestPasses = errors.New("its test passes although the gate is forced on")

// requireFailure runs a gate's test, as the head of gates.txt describes it, with that gate forced on.
func (f *gateForcer) requireFailure(ctx context.Context, gate string, test []string, folders []storedFolder, dir string) error {
	if len(test) == 0 {
		return errors.New("name a test in gates.txt that fails when this gate is forced on")
	}
	if f.once.Do(func() { f.err = f.makeBuild(ctx) }); f.err != nil {
		return f.err
	}
	forced := f.forced
	forced.forcedGate = gate
	var out, failureMark string
	var err error
	switch i := slices.IndexFunc(folders, func(s storedFolder) bool { return s.nameCheck() == test[0] }); {
	case i >= 0:
		err = folders[i].resume(ctx, forced, dir)
	case test[0] == "go" && len(test) == 3:
		c := command{dir: f.today.sourceDir, timeout: buildTimeout}.withEnv(forcedGateVariable + "=" + gate)
		out, err = c.output(ctx, "go", "test", "-overlay", f.findOverlay(), "-vet=off", "-count=1", "-run", "^"+test[2]+"$", test[1])
		failureMark = "--- FAIL: " + test[2]
	case test[0] == "pytest" && len(test) == 2:
		c := forced.commandInDir(filepath.Join(forced.sourceDir, "python"))
		out, err = c.output(ctx, forced.python, "-m", "pytest", "-qx", "-p", "no:cacheprovider", test[1])
		failureMark = "FAILED " + test[1]
	default:
		return fmt.Errorf("gates.txt: %s is no stored folder, Go test or Python test", test)
	}
	switch {
	case err == nil:
		return errTestPasses
	case errors.Is(err, errNoNamespaces) || errors.Is(err, fs.ErrNotExist) || !strings.Contains(out, failureMark):
		return err
	}
	return nil
}

func (f *gateForcer) findOverlay() string { return filepath.Join(f.forced.dir, "overlay.json") }

// makeBuild compiles weir with variables in place of the gates' constants, and copies the Python package with the like.
func (f *gateForcer) makeBuild(ctx context.Context) error {
	goText := goGatePattern.ReplaceAllString(f.goText, "")
	goText = strings.Replace(goText, "\npackage semantics\n", "\npackage semantics\nimport \"os\"\n", 1)
	goText += fmt.Sprintf("func force(name string, b Behaviour) Behaviour { if os.Getenv(%q) == name { return 0 }; return b }\n",
		forcedGateVariable)
	for _, m := range goGatePattern.FindAllStringSubmatch(f.goText, -1) {
		goText += fmt.Sprintf("var %s = force(%[1]q, %s)\n", m[1], m[2])
	}
	pythonText := pythonGatePattern.ReplaceAllString(f.pythonText,
		fmt.Sprintf(`$1 = _since(0 if __import__("os").environ.get(%q) == "$1" else $2)`, forcedGateVariable))
	patched := filepath.Join(f.forced.dir, "semantics.go")
	overlay, err := json.Marshal(map[string]any{"Replace": map[string]string{filepath.Join(f.today.sourceDir, goGatesFile): patched}})
	if err != nil {
		return err
	}
	err = errors.Join(
		os.CopyFS(filepath.Join(f.forced.sourceDir, "python"), os.DirFS(filepath.Join(f.today.sourceDir, "python"))),
		os.WriteFile(filepath.Join(f.forced.sourceDir, pythonGatesFile), []byte(pythonText), 0o666),
		os.WriteFile(patched, []byte(goText), 0o666), os.WriteFile(f.findOverlay(), overlay, 0o666))
	if err != nil {
		return err
	}
	_, err = newGoCommand(f.today.sourceDir).output(ctx, "go", "build", "-overlay", f.findOverlay(), "-ldflags=-w",
		"-o", f.forced.binary(), "./cmd/weir")
	return err
}
