package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestPages runs no test and no soak: a documented one may take hours, or run TestPages again.
// Commands are recognised by the program that they start, whatever their variables and flags. What
// gets past that, inside a script for example, meets goWithoutTests.
const (
	testCommands = `((.*[ ;|&(])?(go test|\.ci/run|tests/soak/soak|go run \./tests/(soak/soakrun|upgrade)|git grep|-m conformance)|` +
		`(.*[;|&(] *)?(\w+=\S* |sudo |time )*make)( .*)?`
	benchmarkCommands = `go test \S+ .*-bench .*`
)

// goWithoutTests stands in for the go command. It runs each benchmark once, and refuses all else
// that tests.
const goWithoutTests = `#!/bin/sh
case " $* " in
*" test "*" -bench "*) exec "$REAL_GO" "$@" -run '^$' -fuzz '' -benchtime 1x ;;
*" test "* | *soakrun* | *tests/upgrade*) echo "pages run no tests: go $*" >&2; exit 1 ;;
esac
exec "$REAL_GO" "$@"
`

// pathWithoutTests returns the setting of PATH under which go is goWithoutTests.
func pathWithoutTests(t *testing.T) string {
	t.Helper()
	realGo, err := exec.LookPath("go")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	// The script is written by another process: a fork of this one could hold it open for writing.
	install := exec.Command("sh", "-c", `cat >"$0" && chmod +x "$0"`, filepath.Join(dir, "go"))
	install.Stdin = strings.NewReader(strings.ReplaceAll(goWithoutTests, "$REAL_GO", realGo))
	must(t, install)
	return "PATH=" + dir + string(filepath.ListSeparator) + os.Getenv("PATH")
}

func TestPagesRunNoTests(t *testing.T) {
	for _, command := range []string{
		"go test ./...", "WEIR_ANY_NAME=200 go test ./cli -run Kills -v", "time go test ./cli", "cd cli && go test", "make check",
		".ci/run", "sudo tests/soak/soak --minutes 30", "go run ./tests/upgrade --full", "python -m conformance --all",
	} {
		if elsewhere(command) < 0 {
			t.Errorf("TestPages would run %s", command)
		}
	}
	if elsewhere("weir keys make cluster.yaml") >= 0 {
		t.Error("TestPages takes a subcommand of weir for make")
	}
	for _, script := range []string{`sh -c 'go -C .. test ./internal/bom'`, "go build -o /dev/null ../tests/soak/soakrun"} {
		shell := exec.Command("sh", "-c", script)
		shell.Env = append(os.Environ(), pathWithoutTests(t))
		if out, err := shell.CombinedOutput(); err == nil || !strings.Contains(string(out), "pages run no tests") {
			t.Errorf("%s: %v: %s", script, err, out)
		}
	}
}

// Every go test in the pages, also in their text, selects a test that exists and does not skip for
// want of WEIR_TESTS, and sets only variables that the package's tests read.
func TestDocumentedTestsExist(t *testing.T) {
	var (
		commands  = regexp.MustCompile("((?:WEIR_\\w+=\\S+ )*)go test ((?:\\./[\\w/]+ +)+)(?:[^`\n]*-run '?([\\w|]+))?")
		variables = regexp.MustCompile(`(WEIR_\w+)=`)
		tests     = regexp.MustCompile(`(?m)^func (Test\w+)\(`)
	)
	read := func(pattern string) (text string) {
		files, err := filepath.Glob(filepath.Join("..", pattern))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			content, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			text += string(content)
		}
		return text
	}
	found := commands.FindAllStringSubmatch(read("*.md")+read("docs/*.md")+read("scripts/README.md")+read("tests/README.md"), -1)
	if len(found) < 20 {
		t.Errorf("only %d commands were found", len(found))
	}
	for _, command := range found {
		source := read("internal/suite/suite.go")
		for pkg := range strings.FieldsSeq(command[2]) {
			source += read(pkg + "/*_test.go")
		}
		for _, variable := range variables.FindAllStringSubmatch(command[1], -1) {
			if !strings.Contains(source, `"`+variable[1]+`"`) {
				t.Errorf("%s: no test reads %s", command[0], variable[1])
			}
		}
		for name := range strings.SplitSeq(command[3], "|") {
			if !slices.ContainsFunc(tests.FindAllStringSubmatch(source, -1), func(test []string) bool {
				return strings.Contains(test[1], name) &&
					(!strings.HasSuffix(test[1], "_Long") || strings.Contains(command[1], "WEIR_TESTS=")) &&
					(!strings.HasSuffix(test[1], "_Full") || strings.Contains(command[1], "WEIR_TESTS=full"))
			}) {
				t.Errorf("%s: no test %q runs", command[0], name)
			}
		}
	}
}
