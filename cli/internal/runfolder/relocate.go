package runfolder

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"weir/cli/internal/builtin"
	"weir/config"
	"weir/internal/atomicfile"
	"weir/record"
)

// movedFiles finds the input files of a run whose project has been renamed or copied to another
// machine. A run's config.yaml has absolute paths. For one that no longer exists, every tail of the
// path is tried below each of the roots.
type movedFiles struct {
	roots    []string          // the parents of the run folder, nearest first, then the data folder
	digests  FileDigests       // of the input files, by their former paths
	commands map[string]string // by section, such as problem: the words of its command
	moves    map[string]string // from former paths to present ones
}

// FollowMovedFiles updates the paths in the run folder dir to where its input files are now, and
// reports each change. It leaves a user's path alone if the path exists, or if it finds no file that matches.
func FollowMovedFiles(dir, dataDir string, notices io.Writer) error {
	path := filepath.Join(dir, record.ConfigFile)
	text, err := config.ReadFile(path)
	if err != nil {
		return nil //nolint:nilerr // loading the config reports it
	}
	m := movedFiles{roots: listSearchRoots(dir, dataDir), commands: map[string]string{}, moves: map[string]string{}}
	if m.digests, err = readDigests(dir); err != nil {
		return err
	}
	settings, _ := config.Flatten(text) //nolint:errcheck // loading the config reports it
	for _, s := range settings {
		if section, isCommand := strings.CutSuffix(s.Key, ".command"); isCommand {
			m.commands[section] = strings.Trim(s.Value, "[]")
		}
	}
	if text, _ = config.MoveRunPaths(text, m.locate); text == nil { //nolint:errcheck // loading the config reports it
		return nil
	}
	for _, from := range slices.Sorted(maps.Keys(m.moves)) {
		if !isPresent(from) {
			fmt.Fprintf(notices, "weir: %s is gone: the run continues with %s\n", from, m.moves[from])
		}
	}
	if len(m.digests) > 0 {
		if err := m.moveDigests().write(dir); err != nil {
			return err
		}
	}
	return atomicfile.WriteBytes(path, text)
}

func listSearchRoots(dir, dataDir string) (roots []string) {
	for at, err := filepath.Abs(dir); err == nil && at != filepath.Dir(at); {
		at = filepath.Dir(at)
		roots = append(roots, at)
	}
	for _, other := range []string{".", dataDir} {
		if other, err := filepath.Abs(other); err == nil {
			roots = append(roots, other)
		}
	}
	return roots
}

// locate returns the present path of a key's file or folder.
func (m *movedFiles) locate(key, path string) string {
	// The cache may have been cleared. And a sweep finds the runs of another build only by this build's paths.
	if own := builtin.UnpackAgain(path); own != "" && own != path && m.holdsSameFiles(path, own, !isPresent(path)) {
		m.moves[path] = own
		return own
	}
	if isPresent(path) {
		return path
	}
	if dir := filepath.Dir(path); strings.ContainsAny(path, "*?[") && m.digests[path] == "" && dir != path { // a pattern
		return filepath.Join(m.locate(key, dir), filepath.Base(path))
	}
	section, name, _ := strings.Cut(key, ".")
	parts := strings.Split(filepath.ToSlash(path), "/")
	for _, root := range m.roots {
		for i := 1; i <= len(parts); i++ {
			candidate := filepath.Join(root, filepath.Join(parts[i:]...))
			matches := m.holdsSameFiles(path, candidate, i < len(parts))
			if name == "folder" {
				matches = holdsProgram(candidate, m.commands[section])
			}
			if matches {
				m.moves[path] = candidate
				return candidate
			}
		}
	}
	if name == "command" && strings.HasPrefix(m.commands[section], path+" ") { // an interpreter of another machine
		if program, err := exec.LookPath(filepath.Base(path)); err == nil {
			m.moves[path] = program
			return program
		}
	}
	return path
}

func isPresent(path string) bool {
	_, plain := os.Stat(path)
	_, compressed := os.Stat(path + ".gz")
	return plain == nil || compressed == nil
}

// holdsSameFiles reports whether candidate has the content that the run recorded for path. Without
// such a record, it must at least have the same name.
func (m *movedFiles) holdsSameFiles(path, candidate string, hasSameName bool) bool {
	if !isPresent(candidate) {
		return false
	}
	isRecorded := false
	for file, digest := range m.digests {
		if rest, found := CutPathPrefix(file, path); found {
			if isRecorded = true; hashFile(candidate+rest) != digest {
				return false
			}
		}
	}
	return isRecorded || hasSameName
}

// CutPathPrefix returns the rest of file after path, if file is path, its compressed form, or in it.
func CutPathPrefix(file, path string) (rest string, found bool) {
	rest, found = strings.CutPrefix(file, path)
	return rest, found && (rest == "" || rest == ".gz" || os.IsPathSeparator(rest[0]))
}

// holdsProgram reports whether a command can run in dir: dir has the script or the Python module
// that the command names, or the Flower app.
func holdsProgram(dir, command string) bool {
	words := strings.Fields(command)
	for i, word := range words {
		names := []string{word}
		if i > 0 && words[i-1] == "-m" {
			module := strings.ReplaceAll(word, ".", "/")
			names = []string{module + ".py", module + "/__main__.py", "pyproject.toml"}
		}
		if filepath.IsAbs(word) && i > 0 {
			names = []string{filepath.Base(word)}
		}
		for _, name := range names {
			if info, err := os.Stat(filepath.Join(dir, name)); err == nil && !info.IsDir() {
				return true
			}
		}
	}
	return false
}

// moveDigests returns the digests by the files' present paths. A file that the config does not name,
// such as test.csv, has kept its place relative to one that it does.
func (m *movedFiles) moveDigests() FileDigests {
	moved := FileDigests{}
	for file, digest := range m.digests {
		to := cmp.Or(m.moves[file], file)
		for _, from := range slices.Sorted(maps.Keys(m.moves)) {
			relative, err := filepath.Rel(from, file)
			if candidate := filepath.Join(m.moves[from], relative); err == nil && !isPresent(to) && isPresent(candidate) {
				to = candidate
			}
		}
		moved[to] = digest
	}
	return moved
}
