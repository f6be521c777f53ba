package agent

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/rogpeppe/go-internal/diff"

	"weir/internal/json"
	"weir/record"
	"weir/service/bundle"
	"weir/service/keeper"
	"weir/service/member"
)

// This file prepares what a reviewer reads: a run's settings, and how its program has changed.

// Limits of the diff of one file. A reviewer is told what was left out.
const (
	maxDiffedFileBytes = 1 << 20
	maxDiffLines       = 200
)

// ConfigPath returns the path of the run's config at the site in dir.
func (r *Review) ConfigPath(dir string) string {
	return filepath.Join(keeper.RunFolder(dir, r.Run), member.BundleFolder, record.ConfigFile)
}

// LastApproved returns the approval to compare a review with: the newest one, preferably of the
// same signer, and then of the same run name.
func (r *Review) LastApproved(dir string) (last Review, found bool) {
	var best []int64
	entries, _ := os.ReadDir(filepath.Join(dir, approvalsFolder)) //nolint:errcheck // the folder may not exist yet
	for _, e := range entries {
		var approved Review
		text, err := os.ReadFile(filepath.Join(dir, approvalsFolder, e.Name()))
		info, statErr := e.Info()
		if cmp.Or(err, statErr, json.Unmarshal(text, &approved)) != nil || len(approved.Code.Command) == 0 {
			continue
		}
		rank := []int64{0, 0, info.ModTime().UnixNano()}
		if approved.Key == r.Key {
			rank[0] = 1
		}
		if approved.Name == r.Name {
			rank[1] = 1
		}
		if slices.Compare(rank, best) > 0 {
			last, best = approved, rank
		}
	}
	return last, best != nil
}

// DiffFrom returns the lines that describe how the program differs from an approved one.
func (r *Review) DiffFrom(dir string, approved *Review) (lines []string) {
	if approved.Key != r.Key {
		lines = append(lines, fmt.Sprintf("signer: was %s:%s", approved.By, approved.Key))
	}
	if !slices.Equal(approved.Code.Command, r.Code.Command) || approved.Code.Folder != r.Code.Folder {
		lines = append(lines, fmt.Sprintf("command: was %q in %s", approved.Code.Command, approved.Code.Folder))
	}
	files := map[string][2]bundle.CodeFile{} // before and after, by name
	for i, code := range []bundle.Code{approved.Code, r.Code} {
		for _, f := range code.Files {
			both := files[f.Name]
			both[i] = f
			files[f.Name] = both
		}
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		before, after := files[name][0], files[name][1]
		oldPath, newPath := filepath.Join(dir, auditProgramsFolder, approved.ID, name), filepath.Join(r.FilesFolder(dir), name)
		switch {
		case before.Digest == after.Digest:
		case after.Name == "":
			lines = append(lines, name+": removed")
		case before.Name == "":
			lines = slices.Concat(lines, []string{name + ": added"}, diffFiles(os.DevNull, newPath, after.Size))
		default:
			lines = slices.Concat(lines, []string{name + ": changed"}, diffFiles(oldPath, newPath, max(before.Size, after.Size)))
		}
	}
	return lines
}

// diffFiles returns the hunks of a unified diff of two text files, the larger of which has size
// bytes, or one line that says why there is no diff.
func diffFiles(oldPath, newPath string, size int64) []string {
	if size > maxDiffedFileBytes {
		return []string{"(not shown: the file is too large; read it in the folder)"}
	}
	before, oldErr := os.ReadFile(oldPath)
	after, newErr := os.ReadFile(newPath)
	switch both := slices.Concat(before, after); {
	case oldErr != nil || newErr != nil:
		return []string{"(not shown: the site has no copy to compare; read the file in the folder)"}
	case !utf8.Valid(both) || bytes.IndexByte(both, 0) >= 0:
		return []string{"(not shown: the file is not text)"}
	}
	const headerLines = 3
	lines := strings.Split(strings.TrimSuffix(string(diff.Diff("old", before, "new", after)), "\n"), "\n")
	lines = lines[min(headerLines, len(lines)):]
	if rest := len(lines) - maxDiffLines; rest > 0 {
		return append(lines[:maxDiffLines], fmt.Sprintf("(%d more lines are not shown; read the file in the folder)", rest))
	}
	return lines
}
