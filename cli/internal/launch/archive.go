package launch

import (
	"archive/tar"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"time"

	"weir/internal/atomicfile"
)

// WriteArchive writes a tar archive of files, which maps each name to its path. Equal files give
// equal bytes.
func WriteArchive(w io.Writer, files map[string]string) error {
	archive := tar.NewWriter(w)
	for _, name := range ListSortedKeys(files) {
		if err := addFile(archive, name, files[name], false); err != nil {
			return err
		}
	}
	return archive.Close()
}

// addFile adds a file or a folder. With hasTime, its receiver also gives it its time and its exact mode.
func addFile(archive *tar.Writer, name, path string, hasTime bool) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	h := &tar.Header{Name: name, Mode: int64(info.Mode().Perm()), Size: info.Size()}
	if info.IsDir() {
		h = &tar.Header{Typeflag: tar.TypeDir, Name: name, Mode: 0o755}
	}
	if hasTime {
		h.Mode, h.ModTime, h.Format = int64(info.Mode().Perm()), info.ModTime(), tar.FormatPAX // the other formats round to seconds
	}
	if err = archive.WriteHeader(h); err == nil {
		_, err = io.CopyN(archive, f, h.Size) // a record may grow meanwhile
	}
	return err
}

// walkFolder is fs.WalkDir of os.DirFS(dir), but also for names that are not UTF-8.
func walkFolder(dir string, visit fs.WalkDirFunc) error {
	return filepath.WalkDir(dir+string(filepath.Separator), func(file string, entry fs.DirEntry, err error) error { // dir may be a link
		name, _ := filepath.Rel(dir, file) // file is below dir
		return visit(filepath.ToSlash(name), entry, err)
	})
}

// addTree adds the regular files below dir to files, under a prefix. Dir may be missing. If isWanted is
// not nil, it selects the files.
func addTree(files map[string]string, prefix, dir string, isWanted func(name string, info fs.FileInfo) bool) error {
	return walkFolder(dir, func(name string, entry fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = entry.Info()
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil && info.Mode().IsRegular() && (isWanted == nil || isWanted(name, info)) {
			files[path.Join(prefix, name)] = filepath.Join(dir, name)
		}
		return err
	})
}

// extractEntries allows links only in an archive that this process has written.
func extractEntries(r io.Reader, dir string, allowsLinks bool) error {
	var timed []*tar.Header
	err := readArchive(r, func(h *tar.Header, content io.Reader) error {
		if h.Typeflag != tar.TypeReg && h.Typeflag != tar.TypeDir && (h.Typeflag != tar.TypeSymlink || !allowsLinks) ||
			!filepath.IsLocal(h.Name) {
			return fmt.Errorf("archive entry %q has a path or file type that is not allowed", h.Name)
		}
		if h.ModTime.Unix() > 0 && !allowsLinks {
			timed = append(timed, h)
		}
		return extractEntry(content, h, filepath.Join(dir, h.Name))
	})
	for _, h := range timed { // only now, since each new entry changes the time of its folder
		copyAttributes(h.FileInfo(), filepath.Join(dir, h.Name))
	}
	return err
}

// copyAttributes gives a file the time and the permissions of info. A folder stays open to its owner, who must move
// its entries. Errors are ignored, since a file system without modes must still take the file.
func copyAttributes(info fs.FileInfo, to string) {
	mode := info.Mode().Perm()
	if info.IsDir() {
		mode |= 0o700
	}
	_ = os.Chmod(to, mode)
	_ = os.Chtimes(to, time.Time{}, info.ModTime())
}

// MoveTree moves a file or a folder. It merges two folders, and replaces a file of the same name. All that it
// moves keeps its time and its mode.
func MoveTree(from, to string) error {
	source, err := os.Lstat(from)
	if err != nil {
		return err
	}
	err = os.Rename(from, to) // first, since a parallel transfer may make the same folder at any moment
	if target, missing := os.Lstat(to); err == nil || missing != nil || !source.IsDir() || !target.IsDir() {
		return err
	}
	err = moveEntries(from, to)
	_ = os.Chtimes(to, time.Time{}, source.ModTime()) // as in copyAttributes
	return cmp.Or(err, os.Remove(from))
}

func moveEntries(from, to string) error {
	entries, err := os.ReadDir(from)
	for _, e := range entries {
		if err == nil {
			err = MoveTree(filepath.Join(from, e.Name()), filepath.Join(to, e.Name()))
		}
	}
	return cmp.Or(err, atomicfile.SyncDir(to))
}

func extractEntry(content io.Reader, h *tar.Header, to string) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o777); err != nil {
		return err
	}
	switch h.Typeflag {
	case tar.TypeDir:
		return os.MkdirAll(to, 0o777)
	case tar.TypeSymlink:
		return os.Symlink(h.Linkname, to)
	}
	err := atomicfile.Write(to, func(w io.Writer) error {
		_, err := io.Copy(w, content)
		return err
	})
	if err == nil && h.Mode&0o100 != 0 {
		err = os.Chmod(to, 0o755)
	}
	return err
}

// IsSameFile reports whether two paths lead to one file or folder.
func IsSameFile(a, b string) bool {
	first, err := os.Stat(a)
	second, secondErr := os.Stat(b)
	return err == nil && secondErr == nil && os.SameFile(first, second)
}

// PipeData passes what write writes to read, and returns the error that came first.
func PipeData(write func(io.Writer) error, read func(io.Reader) error) error {
	r, w := io.Pipe()
	written := make(chan error, 1)
	go func() {
		err := write(w)
		written <- err
		w.CloseWithError(err)
	}()
	err := read(r)
	select {
	case writeErr := <-written:
		return cmp.Or(writeErr, err)
	default:
	}
	r.CloseWithError(err)
	if writeErr := <-written; err == nil && !errors.Is(writeErr, io.ErrClosedPipe) { // a reader may need no more
		return writeErr
	}
	return err
}

// CopyFile returns a function that writes the content of a file.
func CopyFile(path string) func(io.Writer) error {
	return func(w io.Writer) error {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		_, err = io.Copy(w, f)
		return err
	}
}
