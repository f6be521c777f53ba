package alone

import (
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// allowance bounds what a Folder copies. The rest is mostly data, and becomes links.
type allowance struct {
	entries int
	bytes   int64
}

var (
	projectAllowance = allowance{10_000, 1 << 30}
	// siblingAllowance is for the folders beside the project, such as ../results. They may be all of a home folder.
	siblingAllowance = allowance{200, 16 << 20}
)

// foreignMarkers are in folders that are no part of a script's files: git's, a Python environment, a run and a launch.
var foreignMarkers = []string{"HEAD", "pyvenv.cfg", "conda-meta", "versions.csv", "weir-launch.json"}

// Folder stands for the current folder during one start of a script, which must leave nothing there for the next start.
// The script finds all files by their relative paths, also those that git ignores, and those beyond "..".
type Folder struct {
	Dir string

	root, source string
	linked       map[string]bool // by their names in Dir
}

// trialPrefix begins the name of a Folder's root.
const trialPrefix = ".weir-trial-"

// NewFolder makes a Folder for source below parent, which should have room for a script's checkpoints.
func NewFolder(source, parent string) (f *Folder, err error) {
	f = &Folder{linked: map[string]bool{}}
	if f.source, err = filepath.EvalSymlinks(source); err != nil {
		return nil, err
	}
	if f.root, err = os.MkdirTemp(parent, trialPrefix); err == nil {
		f.root, err = filepath.Abs(f.root)
	}
	if err != nil {
		return nil, err
	}
	f.Dir = filepath.Join(f.root, f.source)
	left := projectAllowance
	if err = errors.Join(f.fill(".", &left), f.addAncestors()); err != nil {
		return nil, errors.Join(err, f.Remove())
	}
	return f, nil
}

// Remove removes the folder, with all that the script has written.
func (f *Folder) Remove() error { return os.RemoveAll(f.root) }

// RestorePaths returns a script's message with the paths that its user knows.
func (f *Folder) RestorePaths(text string) string { return strings.ReplaceAll(text, f.Dir, f.source) }

// fill copies the entries of a folder, the smallest first, and links those that exceed what is left.
func (f *Folder) fill(name string, left *allowance) error {
	if err := os.MkdirAll(filepath.Join(f.Dir, name), 0o777); err != nil {
		return err
	}
	entries, err := os.ReadDir(filepath.Join(f.source, name))
	sizes := map[string]allowance{}
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), trialPrefix) {
			sizes[filepath.Join(name, e.Name())] = measureTree(filepath.Join(f.source, name, e.Name()), *left)
		}
	}
	bySize := func(a, b string) int { return int(max(-1, min(1, sizes[a].weigh()-sizes[b].weigh()))) }
	for _, child := range slices.SortedStableFunc(slices.Values(slices.Sorted(maps.Keys(sizes))), bySize) {
		err = errors.Join(err, f.add(child, sizes[child], left))
	}
	return err
}

// weigh returns a size in bytes, in which each entry counts with its share of the project's allowance.
func (a allowance) weigh() int64 {
	return a.bytes + int64(a.entries)*(projectAllowance.bytes/int64(projectAllowance.entries))
}

func (a allowance) covers(size allowance) bool {
	return size.entries <= a.entries && size.bytes <= a.bytes
}

func (f *Folder) add(name string, size allowance, left *allowance) error {
	from, to := filepath.Join(f.source, name), filepath.Join(f.Dir, name)
	info, err := os.Lstat(from)
	switch {
	case err != nil:
		return nil //nolint:nilerr // it has been removed meanwhile
	case info.Mode()&fs.ModeSymlink != 0:
		target, err := os.Readlink(from)
		if err != nil {
			return err
		}
		return os.Symlink(target, to)
	case info.IsDir() && !isForeign(from):
		// A folder with too many files is a data set. One with too many bytes may have a script's checkpoints.
		if size.entries > left.entries {
			f.linked[name] = true
			return linkFiles(from, to)
		}
		if _, unreadable := os.ReadDir(from); unreadable == nil {
			left.entries--
			return f.fill(name, left)
		}
	case info.Mode().IsRegular() && left.covers(size):
		left.entries, left.bytes = left.entries-1, left.bytes-size.bytes
		if copyFile(from, to, info) == nil {
			return nil
		}
		_ = os.Remove(to) // the file is unreadable, or the disk is full
	}
	f.linked[name] = true
	return os.Symlink(from, to)
}

// linkFiles repeats the folders of a tree, with links in place of its files. A link to the whole tree would be quicker, but
// os.walk and Path.rglob do not follow it.
func linkFiles(from, to string) error {
	entries, unreadable := os.ReadDir(from)
	if unreadable != nil || isForeign(from) {
		return os.Symlink(from, to)
	}
	if err := os.Mkdir(to, 0o777); err != nil {
		return err
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), trialPrefix) {
			continue
		}
		link := os.Symlink
		if e.IsDir() {
			link = linkFiles
		}
		if err := link(filepath.Join(from, e.Name()), filepath.Join(to, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// addAncestors gives each folder above Dir its other entries, as links. Small folders beside Dir are copied.
func (f *Folder) addAncestors() (err error) {
	left := siblingAllowance
	for dir := f.source; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		parent := filepath.Dir(dir)
		entries, _ := os.ReadDir(parent) // the script cannot list it either
		for _, e := range entries {
			from := filepath.Join(parent, e.Name())
			if from == dir || strings.HasPrefix(e.Name(), trialPrefix) {
				continue
			}
			if dir == f.source && e.IsDir() && e.Name()[0] != '.' {
				if size := measureTree(from, left); left.covers(size) {
					err = errors.Join(err, f.add(filepath.Join("..", e.Name()), size, &left))
					continue
				}
			}
			err = errors.Join(err, os.Symlink(from, filepath.Join(f.root, from)))
		}
	}
	return err
}

func isForeign(dir string) bool {
	return slices.ContainsFunc(foreignMarkers, func(name string) bool {
		_, err := os.Lstat(filepath.Join(dir, name))
		return err == nil
	})
}

// measureTree returns the size of a file or a folder. It stops counting beyond the limit's entries.
func measureTree(root string, limit allowance) (size allowance) {
	_ = filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error { // what is unreadable becomes a link
		if size.entries++; size.entries > limit.entries {
			return fs.SkipAll
		}
		if err == nil && entry.IsDir() && (isForeign(path) || strings.HasPrefix(entry.Name(), trialPrefix)) {
			return fs.SkipDir
		}
		if err == nil && entry.Type().IsRegular() {
			if info, err := entry.Info(); err == nil {
				size.bytes += info.Size()
			}
		}
		return nil
	})
	return size
}

// copyFile keeps the time of the last change, by which a script may choose its newest checkpoint.
func copyFile(from, to string, info fs.FileInfo) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, info.Mode().Perm())
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close(), os.Chtimes(to, info.ModTime(), info.ModTime()))
}
