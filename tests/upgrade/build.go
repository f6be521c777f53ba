package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// build is a weir binary with its source, which has the Python package.
type build struct {
	dir       string // has the binary weir
	sourceDir string
	python    string // the interpreter; empty if there is none

	forcedGate string // see gates.go
}

func (b build) binary() string { return filepath.Join(b.dir, "weir") }

// commandInDir returns a command that runs in dir, and finds this build as weir and as the Python package.
func (b build) commandInDir(dir string) command {
	path := []string{b.dir, os.Getenv("PATH")}
	if b.python != "" {
		path = slices.Insert(path, 1, filepath.Dir(b.python))
	}
	return command{dir: dir, env: []string{
		"PATH=" + strings.Join(path, string(os.PathListSeparator)), "WEIR_BINARY=" + b.binary(),
		"PYTHONPATH=" + filepath.Join(b.sourceDir, "python"), "SOURCE=" + b.sourceDir, forcedGateVariable + "=" + b.forcedGate,
	}}
}

var errNoPython = errors.New("there is no Python environment: .ci/run --install makes one")

func findPython(given string) (string, error) {
	if given == "" {
		cache, err := os.UserCacheDir()
		if err != nil {
			return "", err
		}
		environment := filepath.Join(cache, "weir-ci", "python")
		if _, err := os.Stat(filepath.Join(environment, "complete")); err != nil {
			return "", nil //nolint:nilerr // the checks that need it are left out, and say so
		}
		given = filepath.Join(environment, "bin", "python")
	}
	path, err := exec.LookPath(given)
	if err != nil {
		return "", fmt.Errorf("--python: %w", err)
	}
	return filepath.Abs(path)
}

// makeBuild builds the source tree under test into dir.
func makeBuild(ctx context.Context, o options, dir string) (b build, err error) {
	b.dir = dir
	if b.sourceDir, err = filepath.Abs(cmp.Or(o.Source, ".")); err != nil {
		return b, err
	}
	if b.python, err = findPython(o.Python); err != nil {
		return b, err
	}
	if err := os.MkdirAll(dir, 0o777); err != nil || o.List {
		return b, err
	}
	if o.Binary != "" {
		return b, os.Symlink(o.Binary, b.binary())
	}
	_, err = newGoCommand(b.sourceDir).output(ctx, "go", "build", "-ldflags=-w", "-o", b.binary(), "./cmd/weir")
	return b, err
}

// newGoCommand returns a command whose compiler and linker collect garbage less often. It must not run weir, whose own
// memory limits the variables would override.
func newGoCommand(dir string) command {
	return command{dir: dir, timeout: buildTimeout, env: []string{"GOGC=400", "GOMEMLIMIT=4GiB"}}
}
