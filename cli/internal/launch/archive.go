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

	"weir/internal/atomicfile"
)

// WriteArchive writes a tar archive of files, which maps each name to its path. Equal files give
// equal bytes.
func WriteArchive(w io.Writer, files map[string]string) error {
	archive := tar.NewWriter(w)
	for _, name := range ListSortedKeys(files) {
		if err := addFile(archive, name, files[name]); err != nil {
			return err
		}
	}
	return archive.Close()
}

func addFile(archive *tar.Writer, name, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err == nil && info.IsDir() {
		return archive.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: name, Mode: 0o755})
	}
	if err == nil {
		err = archive.WriteHeader(&tar.Header{Name: name, Mode: int64(info.Mode().Perm()), Size: info.Size()})
	}
	if err == nil {
		_, err = io.CopyN(archive, f, info.Size()) // a record may grow meanwhile
	}
	return err
}

// addTree adds the regular files below dir to files, under a prefix. Dir may be missing. If isWanted is
// not nil, it selects the files.
func addTree(files map[string]string, prefix, dir string, isWanted func(name string, info fs.FileInfo) bool) error {
	return fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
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
	return readArchive(r, func(h *tar.Header, content io.Reader) error {
		if h.Typeflag != tar.TypeReg && h.Typeflag != tar.TypeDir && (h.Typeflag != tar.TypeSymlink || !allowsLinks) ||
			!filepath.IsLocal(h.Name) {
			return fmt.Errorf("archive entry %q has a path or file type that is not allowed", h.Name)
		}
		return extractEntry(content, h, filepath.Join(dir, h.Name))
	})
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
