package sourcecode

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// ModuleListVariable names the file to which a Python program appends the path of each module that it
// has loaded: python/weir/_protocol/loaded_modules.py.
const ModuleListVariable = "WEIR_MODULE_LIST"

// maxModuleListBytes is far more than the processes of one run report.
const maxModuleListBytes = 64 << 20

// ReadModuleList returns the sorted paths in such a file, or nothing if that is incomplete.
func ReadModuleList(path string) []string {
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close() //nolint:errcheck // it was only read
	text, err := io.ReadAll(io.LimitReader(f, maxModuleListBytes))
	if err != nil || len(text) == maxModuleListBytes {
		return nil
	}
	return slices.Compact(slices.Sorted(strings.FieldsFuncSeq(string(text), func(r rune) bool { return r == '\n' })))
}

// incompleteListMark is the line by which a program says that other processes may have loaded further modules.
const incompleteListMark = "*"

// addLoaded adds the project's own modules among paths. It reports whether those are certainly all that this
// program has loaded: another language, or an earlier Python package, reports nothing.
func (s *search) addLoaded(paths []string) (isComplete bool) {
	var own []string
	for _, path := range paths {
		if path = s.locateInRoots(path); path != "" {
			own = append(own, path)
		}
	}
	if !slices.ContainsFunc(own, func(path string) bool { return s.digests[path] != "" }) {
		return false
	}
	for _, path := range own {
		s.addFile(path)
	}
	if s.trustsModuleList {
		return true
	}
	// Such a file, as a script that prepares the data, may have run in a process that reports nothing.
	hasUnreportedImporter := slices.ContainsFunc(s.importersByName, func(path string) bool { return !slices.Contains(own, path) })
	return !hasUnreportedImporter && !s.mayHideModules && !s.findsModules && !slices.Contains(paths, incompleteListMark)
}

// locateInRoots returns the path by which the search knows a module, or "" if it is not the project's own.
// Python resolves the links in the path of a script's folder.
func (s *search) locateInRoots(path string) string {
	if isInstalled(path) || filepath.Ext(path) != ".py" {
		return ""
	}
	for _, root := range s.roots {
		resolved, _ := filepath.EvalSymlinks(root) //nolint:errcheck // no path is below an empty one
		for _, dir := range []string{root, resolved} {
			if name, err := filepath.Rel(dir, path); err == nil && filepath.IsLocal(name) {
				return filepath.Join(root, name)
			}
		}
	}
	return ""
}
