package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"

	"weir/internal/json"
)

// result is what two runs must share to count as the same run.
type result struct {
	Digest    string `json:"model_digest"`
	Clients   int    `json:"clients"`
	Versions  int    `json:"versions"`
	StoppedBy string `json:"stopped_by"`
	Updates   struct {
		Committed int `json:"committed"`
		Refused   int `json:"refused"`
		Late      int `json:"late"`
	} `json:"updates"`
}

func (r result) String() string {
	return fmt.Sprintf("digest %.12s after %d versions, stopped by %s, updates %+v", r.Digest, r.Versions, r.StoppedBy, r.Updates)
}

func readResult(run string) (r result, err error) {
	text, err := os.ReadFile(filepath.Join(run, "summary.json"))
	if err != nil {
		return r, err
	}
	if err := json.Unmarshal(text, &r); err != nil {
		return r, err
	}
	if r.Digest == "" {
		return r, errors.New(run + " has no model digest")
	}
	return r, nil
}

// requireResult fails unless the run in a folder has the release's result.
func requireResult(run string, want result) error {
	got, err := readResult(run)
	if err == nil && got != want {
		err = fmt.Errorf("the run ends with  %v\nthe release's with %v", got, want)
	}
	return err
}

// referenceSimulation is the release's uninterrupted simulation of a case, which its checks share.
type referenceSimulation struct {
	once   sync.Once
	dir    string
	result result
	err    error
}

func (p *releasePair) simulate(ctx context.Context, b build, c runCase, out string) (result, error) {
	if _, err := b.runWeir(ctx, p.inputsDir, append([]string{"sim", c.configPath, "--quiet", "--out", out}, c.args()...)...); err != nil {
		return result{}, err
	}
	return readResult(out)
}

// nearbyCasePrefix marks a correct config that resembles one whose result a release has changed. Its
// own result must be the same under every release.
const nearbyCasePrefix = "nearby-"

// caseChecks returns the checks of each config.
func (p *releasePair) caseChecks(cases []runCase) (checks []check) {
	for _, c := range cases {
		add := func(group string, slow bool, run checkFunc) {
			checks = append(checks, check{name: group + "/" + c.name, slow: c.slow || slow, needsPython: c.needsPython, run: run})
		}
		if c.isSweep {
			add("new", true, func(ctx context.Context, dir string) ([]difference, error) {
				args := append([]string{"sweep", c.configPath, "--seeds=1", "--quiet", "--out", dir}, c.args()...)
				_, err := p.current.runWeir(ctx, p.inputsDir, args...)
				return refusalDifference(err), nil
			})
			continue
		}
		ref := &referenceSimulation{}
		if c.isNewOnly {
			add("new", false, func(ctx context.Context, dir string) ([]difference, error) { return p.compareNewRun(ctx, dir, c, ref) })
			continue
		}
		withReference := func(run func(context.Context, string, runCase, *referenceSimulation) error) checkFunc {
			return withoutAllowList(func(ctx context.Context, dir string) error {
				if err := p.ensureReferenceSimulation(ctx, c, ref); err != nil {
					return err
				}
				return run(ctx, dir, c, ref)
			})
		}
		add("resume", c.skipResumeInShortMode, withReference(p.resumeSimulation))
		add("join", c.skipClusterInShortMode, withReference(p.checkJoin))
		if strings.HasPrefix(c.name, rollingUpgradeCasePrefix) {
			add("roll", c.name != rollingUpgradeCasePrefix+"logistic", withReference(p.checkRollingUpgrade))
		}
		add("new", false, func(ctx context.Context, dir string) ([]difference, error) { return p.compareNewRun(ctx, dir, c, ref) })
	}
	return checks
}

// ensureReferenceSimulation simulates the case with the release, unless another check has done so.
func (p *releasePair) ensureReferenceSimulation(ctx context.Context, c runCase, ref *referenceSimulation) error {
	ref.once.Do(func() {
		var dir string // it outlives the check's own folder
		if dir, ref.err = os.MkdirTemp(filepath.Dir(p.inputsDir), "reference-"); ref.err != nil {
			return
		}
		ref.dir = filepath.Join(dir, "reference")
		if ref.result, ref.err = p.simulate(ctx, p.old, c, ref.dir); ref.err != nil {
			ref.err = fmt.Errorf("the release fails on this case: %w", ref.err)
		}
	})
	return ref.err
}

func refusalDifference(err error) []difference {
	if err == nil {
		return nil
	}
	return []difference{{item: "refused", detail: err.Error()}}
}

// resumeSimulation has the release simulate the first third of a run, and today's build the rest.
func (p *releasePair) resumeSimulation(ctx context.Context, dir string, c runCase, ref *referenceSimulation) error {
	for _, rule := range []struct {
		prefix string
		count  int
	}{{"refused-", ref.result.Updates.Refused}, {"late-", ref.result.Updates.Late}} {
		if strings.HasPrefix(c.name, rule.prefix) && rule.count < 5 {
			return fmt.Errorf("the case needs at least 5 refused or late updates, as its name says: %v", ref.result)
		}
	}
	run := filepath.Join(dir, "run")
	args := append([]string{"sim", c.configPath, "--quiet", "--out", run}, c.args()...)
	_, exit := p.old.commandInDir(p.inputsDir).withEnv(fmt.Sprint("INTERRUPT_AT=", max(1, ref.result.Versions/3))).
		output(ctx, filepath.Join(p.old.dir, interruptibleProgram.name), args...)
	begun, err := readResult(run)
	if err != nil || begun.StoppedBy != "interrupt" || begun.Versions == 0 || begun.Versions >= ref.result.Versions {
		return errors.Join(fmt.Errorf("the release's run was not interrupted half-way: %v", begun), err, exit)
	}
	finishers := []build{p.current}
	if strings.HasPrefix(c.name, "trainer-") { // the binary is upgraded, and the Python package is not
		finishers = append(finishers, build{dir: p.current.dir, sourceDir: p.old.sourceDir, python: p.old.python})
	}
	for i, b := range finishers {
		copied := fmt.Sprint(run, "-", i+1)
		if err := os.CopyFS(copied, os.DirFS(run)); err != nil {
			return err
		}
		_, err = b.runWeir(ctx, p.inputsDir, "sim", "--resume", copied, "--quiet", "--data", "data")
		if err == nil && !p.differsOnlyByRounding(ref, copied) {
			err = requireResult(copied, ref.result)
		}
		if err != nil && i > 0 {
			return fmt.Errorf("with the release's Python package: %w", err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// compareNewRun starts a run with today's build. It must have the settings, files and result of the
// newest release's run. Earlier releases, which that one may contradict, only require that it runs.
func (p *releasePair) compareNewRun(ctx context.Context, dir string, c runCase, ref *referenceSimulation) ([]difference, error) {
	if err := p.ensureReferenceSimulation(ctx, c, ref); err != nil {
		return nil, err
	}
	run := filepath.Join(dir, "run")
	got, err := p.simulate(ctx, p.current, c, run)
	switch {
	case err == nil && len(p.laterVersions) == 0:
		return compareRuns(ref.dir, run, ref.result, got)
	case err == nil && strings.HasPrefix(c.name, nearbyCasePrefix):
		return nil, requireResult(run, ref.result)
	}
	return refusalDifference(err), nil
}

// compareRuns lists the differences between the release's run in oldRun and today's in run.
func compareRuns(oldRun, run string, want, got result) (differences []difference, err error) {
	if got != want {
		differences = append(differences, difference{item: "result", detail: fmt.Sprintf("%v\nthe release has %v", got, want)})
	}
	before, errBefore := describeRun(oldRun)
	after, errAfter := describeRun(run)
	if got != want { // the record's values follow from the result, which one line of allowed.txt may accept
		for name := range before {
			if _, found := after[name]; recordValuePattern.MatchString(name) && (found || listItemPattern.MatchString(name)) {
				delete(before, name)
			}
		}
	}
	return append(differences, compareFacts(before, after)...), errors.Join(errBefore, errAfter)
}

var (
	recordValuePattern = regexp.MustCompile(`^\w+\.(csv|json):`)
	listItemPattern    = regexp.MustCompile(`\.\d+(\.|$)`)
)

// describeChange returns the item of a changed value, so that allowed.txt can accept only that change.
func describeChange(name, before, now string) string {
	return strings.ReplaceAll(name+":"+before+"->"+now, " ", "_")
}

// describeRun returns what programs rely on in a run's folder: the settings, columns and fields with
// their values, the tensors with their shapes, and the names of files.
func describeRun(run string) (map[string]string, error) {
	files := map[string][]byte{}
	entries, err := os.ReadDir(run)
	for _, entry := range entries {
		if files[entry.Name()] = nil; err == nil && !entry.IsDir() {
			files[entry.Name()], err = os.ReadFile(filepath.Join(run, entry.Name()))
		}
	}
	if err != nil {
		return nil, err
	}
	facts, err := flattenConfig(files["config.yaml"])
	if err != nil {
		return nil, err
	}
	if facts["origin.rules"] != "" { // a new run has the rules of its release
		facts["origin.rules"] = ""
	}
	for name, content := range files {
		facts[name] = ""
		if strings.HasSuffix(name, ".csv") {
			err = errors.Join(err, addCSVValues(facts, name, string(content)))
		}
	}
	if err := errors.Join(err, addJSONValues(facts, "summary.json", string(files["summary.json"]))); err != nil {
		return nil, err
	}
	if model := files["model.safetensors"]; len(model) > 8 {
		var tensors map[string]map[string]any
		if err := json.Unmarshal(model[8:][:min(uint64(len(model)-8), binary.LittleEndian.Uint64(model))], &tensors); err != nil {
			return nil, err
		}
		for name, tensor := range tensors {
			facts["model.safetensors:"+name] = fmt.Sprint(tensor["dtype"], tensor["shape"])
		}
	}
	return facts, nil
}
