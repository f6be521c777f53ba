package sourcecode

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// The marks of the lines of a module list that name other files: python/weir/_protocol/read_files.py.
const (
	readMark    = "<" // followed by the file's time of change in nanoseconds, a space, and the path
	writtenMark = ">"
)

const (
	// maxHashedInputBytes keeps a sweep from reading a data set again for each run.
	maxHashedInputBytes = 1 << 20
	// stampPrefix begins the digest of an input that is known only by its size and time.
	stampPrefix = "size and time "
	// EditedInput is the digest of a file that has changed while a run used it. No file matches it.
	EditedInput = "edited during the run"
)

// InputSearch finds the files other than code on which the result of a run depends.
type InputSearch struct {
	Programs Programs
	Began    time.Time // the run has itself made the files that were newer when it read them
	RunDir   string    // its files are no inputs either
	// IsPrivate identifies all files by size and time, since a digest would confirm a guess at the data.
	IsPrivate bool
}

// Hash returns the digests of the files that the lines of a module list call read, and not written.
func (s InputSearch) Hash(lines []string) Digests {
	isWritten, inputs := map[string]bool{}, Digests{}
	for _, line := range lines {
		if path, isFound := strings.CutPrefix(line, writtenMark); isFound {
			isWritten[path] = true
		}
	}
	for _, line := range lines {
		rest, isRead := strings.CutPrefix(line, readMark)
		stamp, path, _ := strings.Cut(rest, " ")
		nanoseconds, err := strconv.ParseInt(stamp, 10, 64)
		changed := time.Unix(0, nanoseconds)
		isOwn := isWritten[path] || changed.After(s.Began) && changed.Before(time.Now()) || findName(s.RunDir, path) != ""
		if !isRead || err != nil || isOwn || len(s.Programs) == 0 || len(inputs) >= maxFiles {
			continue
		}
		name := findName(s.Programs[0].Folder, path)
		if name == "" {
			name = path
		}
		if info, err := os.Stat(path); err != nil || !info.ModTime().Equal(changed) {
			inputs[name] = EditedInput
		} else if inputs[name] == "" {
			inputs[name] = hashInput(path, s.IsPrivate || info.Size() > maxHashedInputBytes)
		}
	}
	return inputs
}

// findName returns a path relative to dir, or "" if it is not below that. Python resolves the links in the path of its folder.
func findName(dir, path string) string {
	dir, _ = filepath.Abs(dir)                //nolint:errcheck // no path is below an empty one
	resolved, _ := filepath.EvalSymlinks(dir) //nolint:errcheck // likewise
	for _, root := range []string{dir, resolved} {
		if name, err := filepath.Rel(root, path); err == nil && filepath.IsLocal(name) {
			return name
		}
	}
	return ""
}

// hashInput returns "" for a file that is missing or unreadable.
func hashInput(path string, isStamp bool) string {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return ""
	} else if isStamp {
		return fmt.Sprintf("%s%d %d", stampPrefix, info.Size(), info.ModTime().UnixNano())
	}
	_, digest, _ := readAndHash(path) //nolint:errcheck // a wrong digest costs only a repetition
	return digest
}

// ListChangedInputs returns the sorted names of the files that no longer have the digests of InputSearch.Hash.
func (ps Programs) ListChangedInputs(recorded Digests) []string {
	now := Digests{}
	for name, digest := range recorded {
		path := name
		if !filepath.IsAbs(name) && len(ps) > 0 {
			path = filepath.Join(ps[0].Folder, name)
		}
		now[name] = hashInput(path, strings.HasPrefix(digest, stampPrefix))
	}
	return now.ListChanged(recorded)
}
