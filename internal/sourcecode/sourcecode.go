// Package sourcecode finds and hashes the project's own source files that a command uses.
//
// It reads the files and runs nothing, because a sweep must know whether a finished run is still
// current without starting its program. A program that has run adds the modules that it has loaded.
// Installed libraries are not the project's own.
package sourcecode

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Limits of one search.
const (
	maxFiles         = 2000
	maxWalkedEntries = 20_000
	maxParsedBytes   = 4 << 20
)

// sourceExtensions tell code from a command's other arguments, which may be data or its own output.
var sourceExtensions = []string{".py", ".sh", ".bash", ".r", ".jl", ".js", ".lua", ".rb", ".pl", ".go", ".jar"}

// Digests has SHA-256 digests, by the path of a file from its command's folder or by the role of a function.
type Digests map[string]string

// Sum returns one digest for all, or "" if there are none. It ignores folders, so a project may move.
func (d Digests) Sum() string {
	if len(d) == 0 {
		return ""
	}
	var lines []string
	for name, digest := range d {
		lines = append(lines, filepath.Base(name)+" "+digest)
	}
	slices.Sort(lines)
	return fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(lines, "\n"))))
}

// ListChanged returns the sorted names that differ between d and other, or that one of them lacks.
func (d Digests) ListChanged(other Digests) []string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(d)), maps.Keys(other))
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return d[name] == other[name] })
}

// Includes reports whether d has every file of other, with the same content.
func (d Digests) Includes(other Digests) bool {
	for name, digest := range other {
		if d[name] != digest {
			return false
		}
	}
	return true
}

// Program is a command, and the folder in which it runs.
type Program struct {
	Command []string
	Folder  string
	// TrustsModuleList says that the modules which the program reports are all that matter: problem.loaded_code_only.
	TrustsModuleList bool
}

// Programs are the programs of one run.
type Programs []Program

// HashAll returns the files that the commands name, and the modules that these may import. For a program that imports
// modules by name, those are all in its folder.
func (ps Programs) HashAll() Digests {
	return ps.hash(func(s *search) {
		if s.importsByName || s.runsByPath {
			s.addAllModules()
		}
	})
}

// HashLoaded is HashAll for programs that have run, and have reported the paths of their modules. It leaves out only
// files that certainly played no part: a needless repetition of a run costs time, but a wrong reuse gives a wrong table.
func (ps Programs) HashLoaded(paths []string) Digests {
	return ps.hash(func(s *search) {
		if isComplete := s.addLoaded(paths); s.importsByName && !isComplete || s.runsByPath {
			s.addAllModules()
		}
	})
}

// ListPresumed returns the sorted files of HashLoaded that count only because a program may have loaded them unseen.
func (ps Programs) ListPresumed(paths []string) []string {
	trusting := slices.Clone(ps)
	for i := range trusting {
		trusting[i].TrustsModuleList = true
	}
	return ps.HashLoaded(paths).ListChanged(trusting.HashLoaded(paths))
}

// HashUnloaded returns the other modules in the programs' folders, if the programs have chosen some of loaded as they
// ran. Another seed may choose others from the same code.
func (ps Programs) HashUnloaded(loaded Digests) Digests {
	all, named := ps.hash((*search).addAllModules), ps.hash(func(*search) {})
	hasChosen := false
	for name := range loaded {
		hasChosen = hasChosen || all[name] != "" && named[name] == ""
		delete(all, name)
	}
	if !hasChosen {
		return nil
	}
	return all
}

// HashAgain returns the present digests of the files that a run has recorded, and of all that its commands
// would use now. Other files, such as a new script beside them, are no part of that run.
func (ps Programs) HashAgain(recorded Digests) Digests {
	all, isFound := ps.HashAll(), map[string]bool{}
	used := ps.hash(func(s *search) {
		for _, name := range slices.Sorted(maps.Keys(recorded)) { // a module that was loaded by name may import a new one
			path := s.resolve(name)
			if filepath.Ext(name) != ".py" || isFound[name] || !isRegular(path) {
				continue
			}
			// The folder of another program may have an unrelated file of this name.
			if _, digest, err := readAndHash(path); err == nil && (all[name] == "" || all[name] == digest) {
				isFound[name] = true
				s.addFile(path)
			}
		}
		if s.findsModules && !s.trustsModuleList && (s.importsByName || s.runsByPath) {
			s.addAllModules()
		}
	})
	for name := range recorded {
		if digest := all[name]; digest != "" {
			used[name] = digest
		}
	}
	return used
}

// hash returns the files that the text of the programs refers to, and those that complete adds.
func (ps Programs) hash(complete func(*search)) Digests {
	d := Digests{}
	for _, p := range ps {
		folder, err := filepath.Abs(p.Folder)
		if err != nil || len(p.Command) == 0 {
			continue
		}
		s := &search{folder: folder, digests: Digests{}, trustsModuleList: p.TrustsModuleList}
		s.addCommand(p.Command)
		complete(s)
		for path, digest := range s.digests {
			name, _ := filepath.Rel(folder, path)    //nolint:errcheck // both paths are absolute
			for d[name] != "" && d[name] != digest { // another command's folder has a file of this name
				name = filepath.Base(folder) + "/" + name
			}
			d[name] = digest
		}
	}
	return d
}

// search collects the files of one command.
type search struct {
	folder  string
	roots   []string // where Python looks for modules
	digests Digests  // by absolute path
	// importsByName says that only the running program knows its modules. With runsByPath, not even Python keeps a list.
	importsByName, runsByPath bool
	importersByName           []string // the files that import by name
	mayHideModules            bool     // as by loading them in another process
	trustsModuleList          bool     // that of Program
	findsModules              bool     // the program looks for modules in a folder
}

// addCommand adds the files that a command names, and the modules that their import statements name.
func (s *search) addCommand(command []string) {
	for _, root := range append([]string{".", "src"}, filepath.SplitList(os.Getenv("PYTHONPATH"))...) {
		s.addRoot(s.resolve(root))
	}
	// A compiled trainer is its own code. An interpreter or a launcher is not.
	if path := s.resolve(command[0]); strings.Contains(command[0], "/") && !isInstalled(path) &&
		(!filepath.IsAbs(command[0]) || strings.HasPrefix(path, s.folder+"/")) {
		s.addFile(path)
	}
	s.addWords(command)
	s.addWords(splitShellWords(strings.Join(command, " "))) // as in sh -c "python train.py"
}

func (s *search) resolve(path string) string {
	if filepath.IsAbs(path) {
		return filepath.Clean(path)
	}
	return filepath.Join(s.folder, path)
}

func splitShellWords(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(" \t\r\n\"';&|=()", r) })
}

func (s *search) addWords(all []string) {
	for i, word := range all {
		switch {
		case word == "weir.flower":
			s.addFlowerApp()
		case i > 0 && (all[i-1] == "-m" || all[i-1] == "--module"):
			s.addModule(s.roots, word+".__main__")
		case slices.Contains(sourceExtensions, strings.ToLower(filepath.Ext(word))):
			s.addRoot(filepath.Dir(s.resolve(word)))
			s.addFile(s.resolve(word))
		}
	}
}

// addFile adds a file and what it refers to. It skips an unreadable file, which the program reports itself.
func (s *search) addFile(path string) {
	if s.digests[path] != "" || len(s.digests) >= maxFiles || !isRegular(path) {
		return
	}
	head, digest, err := readAndHash(path)
	if err != nil {
		return
	}
	s.digests[path] = digest
	firstLine, _, _ := strings.Cut(head, "\n")
	switch extension, isScript := filepath.Ext(path), strings.HasPrefix(head, "#!"); {
	case extension == ".py" || isScript && strings.Contains(firstLine, "python"):
		s.addImports(path, head)
	case extension == ".sh" || extension == ".bash" || isScript:
		s.addWords(splitShellWords(head))
	}
}

// readAndHash returns the first maxParsedBytes of a file, and the digest of all of it.
func readAndHash(path string) (head, digest string, err error) {
	f, err := os.Open(path)
	if err != nil {
		return "", "", err
	}
	defer f.Close() //nolint:errcheck // it was only read
	sum := sha256.New()
	text, err := io.ReadAll(io.TeeReader(io.LimitReader(f, maxParsedBytes), sum))
	if err == nil {
		_, err = io.Copy(sum, f)
	}
	return string(text), fmt.Sprintf("%x", sum.Sum(nil)), err
}

// isInstalled reports whether a path is in a folder of libraries, or is a program of a Python environment.
func isInstalled(path string) bool {
	return strings.Contains(path, "/site-packages") || strings.Contains(path, "/dist-packages") ||
		filepath.Base(filepath.Dir(path)) == "bin" && isEnvironment(filepath.Dir(filepath.Dir(path)))
}

func isEnvironment(dir string) bool {
	return hasEntry(dir, "pyvenv.cfg") || hasEntry(dir, "conda-meta")
}

func isRegular(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

func hasEntry(dir, name string) bool {
	_, err := os.Stat(filepath.Join(dir, name))
	return err == nil
}

const gitTimeout = 5 * time.Second

// FindCommit returns the git commit that is checked out in a folder, or "".
func FindCommit(ctx context.Context, folder string) string {
	ctx, cancel := context.WithTimeout(ctx, gitTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, "git", "-C", folder, "rev-parse", "--verify", "--quiet", "HEAD").Output()
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(out))
}
