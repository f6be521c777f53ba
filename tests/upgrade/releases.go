package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
)

// release is a row of the table in docs/compatibility.md.
type release struct{ version, commit string }

const releasesPage = "docs/compatibility.md"

// releaseRowPattern matches a row of the table, on the page or as a line that a commit added.
var releaseRowPattern = regexp.MustCompile("(?m)^\\+?\\| (\\d+\\.\\d+\\.\\d+) \\| `([0-9a-f]{7,40})` \\|")

// readReleases returns the releases, oldest first. Every row that the page has ever had must still
// be there, so that no commit gets past a release by dropping it or by naming another commit.
func readReleases(ctx context.Context, root string) ([]release, error) {
	page, err := os.ReadFile(filepath.Join(root, releasesPage))
	if err != nil {
		return nil, fmt.Errorf("%w: run this command in the root of the repository", err)
	}
	history, err := command{dir: root}.output(ctx, "git", "log",
		"--full-history", "-m", "--format=", "--patch", "--no-color", "--", releasesPage)
	if err != nil {
		return nil, err
	}
	var releases []release
	var versions []string
	for _, row := range releaseRowPattern.FindAllStringSubmatch(string(page), -1) {
		releases, versions = append(releases, release{version: row[1], commit: row[2]}), append(versions, row[1])
	}
	for _, row := range releaseRowPattern.FindAllStringSubmatch(history, -1) {
		if i := slices.Index(versions, row[1]); i < 0 || releases[i].commit != row[2] {
			return nil, fmt.Errorf("%s once listed release %s as commit %s: restore that row, since people use the release",
				releasesPage, row[1], row[2])
		}
	}
	if len(releases) == 0 {
		return nil, errors.New(releasesPage + " lists no release")
	}
	for _, r := range releases {
		if _, err := (command{dir: root}).output(ctx, "git", "cat-file", "-e", r.commit+"^{commit}"); err != nil {
			return nil, fmt.Errorf("commit %s of release %s is missing: git fetch --unshallow brings it", r.commit, r.version)
		}
	}
	return releases, nil
}

// extract copies the release's files, or those under the paths, from git into dir.
func (r release) extract(ctx context.Context, dir string, paths ...string) error {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	args := append([]string{"-o", "pipefail", "-c", `git archive "$@" | tar x -C "$0"`, dir, r.commit}, paths...)
	_, err := command{}.output(ctx, "bash", args...)
	return err
}
