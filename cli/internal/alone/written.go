package alone

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// maxListedEntries bounds a Listing. A script that unpacks a data set writes more.
const maxListedEntries = 100_000

// Listing has the files below a folder, by their names in it.
type Listing map[string]fs.FileInfo

// List returns the files below dir, without those that the Folder has only linked. dir is Dir, or the folder that it stands for.
func (f *Folder) List(dir string) Listing {
	files, entries := Listing{}, 0
	_ = fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error { // it skips what it cannot read
		if entries++; entries > maxListedEntries {
			return fs.SkipAll
		}
		switch {
		case err != nil || name == ".":
		case entry.IsDir():
			isTemporary := entry.Name() == "__pycache__" || strings.HasPrefix(entry.Name(), trialPrefix)
			if isTemporary || f.linked[name] || isForeign(filepath.Join(dir, name)) {
				return fs.SkipDir
			}
		default:
			if info, err := entry.Info(); err == nil && !isOwnOutput(info) {
				files[name] = info
			}
		}
		return nil
	})
	return files
}

// ListLinked returns the files and folders that the Folder shares with the one that it stands for.
func (f *Folder) ListLinked() Listing {
	files := Listing{}
	for name := range f.linked {
		path := filepath.Join(f.source, name)
		if info, err := os.Stat(path); err == nil && !isForeign(path) && !isOwnOutput(info) {
			files[name] = info
		}
	}
	return files
}

// isOwnOutput reports whether the shell has sent this command's output to a file.
func isOwnOutput(file fs.FileInfo) bool {
	return slices.ContainsFunc([]*os.File{os.Stdout, os.Stderr}, func(stream *os.File) bool {
		info, err := stream.Stat()
		return err == nil && os.SameFile(info, file)
	})
}

// FindWritten returns the sizes of the files that are new or have changed since an earlier listing.
func (l Listing) FindWritten(earlier Listing) map[string]int64 {
	sizes := map[string]int64{}
	for name, info := range l {
		if old := earlier[name]; old == nil || old.Size() != info.Size() || !old.ModTime().Equal(info.ModTime()) {
			sizes[name] = info.Size()
		}
	}
	return sizes
}

// ListNames returns the sorted names of written files.
func ListNames(sizes map[string]int64) []string { return slices.Sorted(maps.Keys(sizes)) }
