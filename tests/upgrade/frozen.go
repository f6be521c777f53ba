package main

import (
	"context"
	"encoding/xml"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// slowTestsPattern are the release's tests that the short form leaves out: those that start large
// frameworks again and again, or train for long.
var slowTestsPattern = regexp.MustCompile(`^(pytest/(bench|export|jax|join|models|notebook|protocol|state|testing)|` +
	`pytest/(binding|consortium|flower|join_habits|keep|kept|noise|overlap|pretrained|private|ranks|start)|` +
	`pytest/(after_training|auto_overlap|co2|ending|five_methods|join_report|modules|parallel|private_models|slurm)|` +
	`pytest/(hf_progress|interruptions|joining|secure_aggregation|stalling|steering|validation|waits|whole_scripts)|` +
	`example/(actors|cifar10|classp|fashion|graph|gymnasium|halpern|languages|lora|operators|personal|news|spirals))$`)

const (
	testscriptsPattern  = "cli/testdata/*.txtar"
	packageTestsPattern = "python/tests/test_*.py"
	exampleTestsPattern = "examples/*/test_*.py"
)

// releaseTestChecks run the release's own tests against today's build.
func (p *releasePair) releaseTestChecks() (checks []check) {
	source := os.DirFS(p.old.sourceDir)
	glob := func(pattern string) []string {
		files, _ := fs.Glob(source, pattern) //nolint:errcheck // the patterns are valid
		return files
	}
	for _, file := range append(glob(packageTestsPattern), glob(exampleTestsPattern)...) {
		name := strings.TrimSuffix(strings.TrimPrefix(path.Base(file), "test_"), ".py")
		if name == "api_reference" { // it compares a page of the release's manual; the group api compares the signatures
			continue
		}
		group := "pytest/"
		if strings.HasPrefix(file, "examples/") {
			group = "example/"
		}
		checks = append(checks, check{
			name: group + name, needsPython: true, digest: hashTest(source, file),
			run: func(ctx context.Context, dir string) ([]difference, error) { return p.runPytest(ctx, dir, file) },
		})
	}
	for _, file := range glob(testscriptsPattern) {
		name := strings.TrimSuffix(path.Base(file), ".txtar")
		checks = append(checks, check{
			name: "script/" + name, digest: hashTest(source, file),
			run: func(ctx context.Context, _ string) ([]difference, error) { return p.runScript(ctx, name) },
		})
	}
	for i := range checks {
		checks[i].slow = slowTestsPattern.MatchString(checks[i].name)
	}
	return checks
}

// scriptFailurePattern matches what testscript logs of a failed line: the command, its output, the
// reason.
var scriptFailurePattern = regexp.MustCompile(`(?m)^\s*FAIL: testdata/[\w-]+\.txtar:(\d+): .*`)

// runScript runs one testscript. Each line that fails is a difference.
func (p *releasePair) runScript(ctx context.Context, name string) (differences []difference, err error) {
	c := p.current.commandInDir(filepath.Join(p.old.sourceDir, "cli")).withEnv("WEIR_TESTS=long")
	c.timeout = buildTimeout
	out, err := c.output(ctx, filepath.Join(p.old.dir, scriptRunnerProgram.name), "-test.v",
		"-test.run", "^TestScripts(_Long)?$/^"+name+"$")
	if name == "completion" && hasOnlyNewCompletions(out) {
		return nil, nil
	}
	for _, at := range scriptFailurePattern.FindAllStringSubmatchIndex(out, -1) {
		differences = append(differences, difference{item: out[at[2]:at[3]], detail: lastLines(out[:at[1]], 6)})
	}
	switch {
	case len(differences) > 0 && regexp.MustCompile(`--- FAIL: TestScripts(_Long)?/`+name+" ").MatchString(out):
		return differences, nil
	case err == nil && !regexp.MustCompile(`--- (PASS|SKIP): TestScripts(_Long)?/`+name+" ").MatchString(out):
		return nil, errors.New("the script did not run:\n" + lastLines(out, 8))
	}
	return nil, err
}

// completionDiffPattern matches a line of the script's difference: - for today's answer, + for the release's.
var completionDiffPattern = regexp.MustCompile(`(?m)^\s*([-+])(weir .*?) ->(.*)$`)

// hasOnlyNewCompletions reports whether the release's script failed only because a list of completions
// has grown. The script has whole lists, so every new key would otherwise fail it.
func hasOnlyNewCompletions(out string) bool {
	answers := map[string]map[string][]string{"-": {}, "+": {}}
	for _, m := range completionDiffPattern.FindAllStringSubmatch(out, -1) {
		answers[m[1]][m[2]] = strings.Fields(m[3])
	}
	for line, released := range answers["+"] {
		isMissing := func(word string) bool { return !slices.Contains(answers["-"][line], word) }
		if len(released) == 0 || slices.ContainsFunc(released, isMissing) {
			return false
		}
	}
	failures := scriptFailurePattern.FindAllString(out, -1)
	return len(answers["+"]) > 0 && len(answers["+"]) == len(answers["-"]) && len(failures) > 0 &&
		!slices.ContainsFunc(failures, func(f string) bool { return !strings.HasSuffix(f, "answers.txt differ") })
}

// runPytest runs one file of tests in a copy of the release, whose Python package is today's. Each
// test that fails is a difference.
func (p *releasePair) runPytest(ctx context.Context, dir, file string) ([]difference, error) {
	if err := p.extract(ctx, dir, "python", "examples", "configs", "docs", "trainer"); err != nil {
		return nil, err
	}
	pkg := filepath.Join(dir, "python", "weir")
	if err := errors.Join(os.RemoveAll(pkg), os.Symlink(filepath.Join(p.current.sourceDir, "python", "weir"), pkg)); err != nil {
		return nil, err
	}
	c := p.current.commandInDir(dir)
	c.timeout = buildTimeout
	c.env = append(c.env, "OMP_NUM_THREADS=1") // the tests compute their expected values too
	_, failed := c.output(ctx, p.current.python, "-m", "pytest", "-q", "--tb=short", "--junitxml=report.xml", "--basetemp=tmp", file)
	text, err := os.ReadFile(filepath.Join(dir, "report.xml"))
	if err != nil {
		return nil, errors.Join(failed, err)
	}
	var report struct {
		Tests []struct {
			Name    string    `xml:"name,attr"`
			Failure string    `xml:"failure"`
			Error   string    `xml:"error"`
			Skipped *struct{} `xml:"skipped"`
		} `xml:"testsuite>testcase"`
	}
	if err := xml.Unmarshal(text, &report); err != nil || len(report.Tests) == 0 {
		return nil, errors.Join(errors.New("pytest ran no test"), failed, err)
	}
	var differences []difference
	for _, test := range report.Tests {
		d := difference{item: strings.ReplaceAll(test.Name, " ", "_"), skipped: test.Skipped != nil}
		d.detail = lastLines(test.Failure+test.Error, 10)
		if d.detail != "" || d.skipped {
			differences = append(differences, d)
		}
	}
	return differences, nil
}
