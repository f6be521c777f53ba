package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// check compares a release with today's build in one respect.
type check struct {
	name        string
	slow        bool // left out of the short form
	needsPython bool
	run         checkFunc
}

// checkFunc works in the empty folder dir. An error is a failure that allowed.txt cannot excuse.
type checkFunc func(ctx context.Context, dir string) ([]difference, error)

// difference is one way in which the current build behaves differently from the release.
type difference struct {
	item   string // one word that names it within its check: a fact, a flag, a key, a Go name
	detail string
}

// runner runs checks and reports their results.
type runner struct {
	workDir           string
	maxParallelChecks int
	verbose           bool
	keepsFolders      bool
	allowed           allowList
	out               io.Writer

	mu                      sync.Mutex
	passed, failed, skipped int
}

func (r *runner) runAll(ctx context.Context, checks []check) error {
	began := time.Now()
	var group errgroup.Group
	group.SetLimit(r.maxParallelChecks)
	for _, c := range checks {
		group.Go(func() error {
			if ctx.Err() != nil {
				return nil
			}
			return r.runCheck(ctx, c)
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	if r.skipped > 0 && os.Getenv("CI") == "true" {
		return fmt.Errorf("%d checks cannot run: %w", r.skipped, errNoPython)
	} else if r.skipped > 0 {
		fmt.Fprintf(r.out, "left out: %d checks: %v\n", r.skipped, errNoPython)
	}
	fmt.Fprintf(r.out, "%d checks passed, %d failed, in %v\n", r.passed, r.failed, time.Since(began).Round(time.Second))
	if r.failed > 0 {
		return errors.New("upgrade checks failed; to inspect one check: go run ./tests/upgrade --run NAME --keep DIR")
	}
	return nil
}

func (r *runner) runCheck(ctx context.Context, c check) error {
	parent := filepath.Join(r.workDir, filepath.Dir(c.name))
	if err := os.MkdirAll(parent, 0o777); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(parent, strings.NewReplacer("=", "-", ":", "-").Replace(filepath.Base(c.name))+"-")
	if err != nil {
		return err
	}
	began := time.Now()
	differences, err := c.run(ctx, dir)
	if !r.keepsFolders { // the folders are in memory
		_ = os.RemoveAll(dir) //nolint:errcheck // what is left goes with the work folder
	}
	var failures []string
	if err != nil {
		failures = []string{err.Error()}
	} else {
		failures = r.allowed.findFailures(c.name, differences)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case ctx.Err() != nil:
	case errors.Is(err, errNoPython):
		r.skipped++
	case errors.Is(err, errNoNamespaces):
		fmt.Fprintf(r.out, "left out: %s: %v\n", c.name, errNoNamespaces)
	case len(failures) > 0:
		r.failed++
		fmt.Fprintf(r.out, "FAIL %s (%.1f s)\n", c.name, time.Since(began).Seconds())
		for _, failure := range failures {
			fmt.Fprintf(r.out, "    %s\n", strings.ReplaceAll(failure, "\n", "\n        "))
		}
	default:
		r.passed++
		if r.verbose {
			fmt.Fprintf(r.out, "ok   %s (%.1f s)\n", c.name, time.Since(began).Seconds())
		}
	}
	return nil
}
