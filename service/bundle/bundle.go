// Package bundle packs and unpacks the archive with everything that a submitted run needs.
//
// A bundle is a tar archive of order.json, config.yaml, and the user's files under files/. Its
// SHA-256 is its name, and is what the submitter signs. For a run on the user's own machine, files
// that git ignores are not copied: the run reaches them through symbolic links.
package bundle

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"golang.org/x/sync/errgroup"

	"weir/internal/atomicfile"
	"weir/internal/json"
	"weir/record"
)

// Bundle lists the contents of an archive that has not been written yet.
type Bundle struct {
	Order           LaunchOptions
	Files           []File
	config          []byte
	referencedFiles []referencedFile
	// LeftOut names the files and folders that are not copied for other machines.
	LeftOut []string
	// Withheld names those of them that PrepareForSites has left out because they hold secrets.
	Withheld []string
}

// referencedFile is a file that a config key refers to.
type referencedFile struct{ key, name string }

// LaunchOptions holds the options for starting a run's process on the user's own machine.
type LaunchOptions struct {
	Nonce string   `json:"nonce"` // makes each submission's digest unique, so a repeated digest is a retry
	Sim   bool     `json:"sim,omitzero"`
	Data  string   `json:"data,omitempty"` // folder of the named data sets
	Env   []string `json:"env,omitempty"`  // environment of the submitting shell, so that the run finds its programs
}

// File is a file in a bundle, or a symbolic link to a file that is not copied.
type File struct {
	Name       string // slash-separated path relative to FilesFolder
	Size       int64
	Link       bool
	isFolder   bool   // an empty folder
	sourcePath string // path on the submitting machine
}

// File names in a bundle, and size limits.
const (
	LaunchOptionsFile = "order.json"
	FilesFolder       = "files"

	maxContentBytes = 100e6                  // total size of the user's files
	MaxArchiveBytes = maxContentBytes + 50e6 // size of the whole tar archive
	maxFiles        = 10_000
)

// Config returns the text of the bundle's config.
func (b *Bundle) Config() []byte { return b.config }

// WithConfig returns the bundle with another text as its config.
func (b Bundle) WithConfig(text []byte) Bundle {
	b.config = text
	return b
}

// Write writes the bundle as a tar archive.
func (b *Bundle) Write(w io.Writer) error {
	text, err := json.Marshal(b.Order)
	if err != nil {
		return err
	}
	out := tar.NewWriter(w)
	if err := errors.Join(writeTarEntry(out, LaunchOptionsFile, text), writeTarEntry(out, record.ConfigFile, b.config)); err != nil {
		return err
	}
	for _, f := range b.Files {
		if err := f.write(out); err != nil {
			return fmt.Errorf("%s: %w", f.sourcePath, err)
		}
	}
	return out.Close()
}

func writeTarEntry(out *tar.Writer, name string, content []byte) error {
	err := out.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(content))})
	if err == nil {
		_, err = out.Write(content)
	}
	return err
}

func (f File) write(out *tar.Writer) error {
	name := path.Join(FilesFolder, f.Name)
	if f.Link {
		return out.WriteHeader(&tar.Header{Typeflag: tar.TypeSymlink, Name: name, Linkname: f.sourcePath})
	}
	if f.isFolder {
		return out.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: name, Mode: 0o755})
	}
	in, err := os.Open(f.sourcePath)
	if err != nil {
		return err
	}
	defer in.Close()
	info, err := in.Stat()
	if err == nil {
		err = out.WriteHeader(&tar.Header{Name: name, Mode: int64(info.Mode().Perm()), Size: f.Size})
	}
	if err == nil {
		_, err = io.CopyN(out, in, f.Size)
	}
	return err
}

// UnpackMode selects which entries Unpack extracts from an archive.
type UnpackMode int

// The modes, from the most to the least restrictive.
const (
	UnpackConfig  UnpackMode = iota // only order.json and the config, for nodes
	UnpackProgram                   // also the user's files, for a site
	UnpackLinks                     // also symbolic links, for the user's own machine
	UnpackRecord                    // any regular files of any size, for a run's record
)

// Unpack extracts a tar archive into a folder, and syncs the files to disk.
func Unpack(from io.Reader, to string, mode UnpackMode) error {
	root, err := os.OpenRoot(to) // prevents path traversal out of the folder
	if err != nil {
		return err
	}
	defer root.Close()
	in := tar.NewReader(from)
	for files, size := 0, int64(0); mode != UnpackConfig || files < 2; files++ {
		h, err := in.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err == nil {
			if size += min(h.Size, MaxArchiveBytes+1); mode != UnpackRecord && (size > MaxArchiveBytes || files > maxFiles+2) {
				err = fmt.Errorf("the bundle exceeds the limit of %d files or %d bytes", maxFiles, int64(MaxArchiveBytes))
			} else {
				err = extractEntry(root, h, in, mode)
			}
		}
		if err != nil {
			return fmt.Errorf("unpacking the run's files: %w", err)
		}
	}
	var group errgroup.Group
	group.SetLimit(32) // a disk syncs many files concurrently as fast as one
	err = filepath.WalkDir(to, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type()&fs.ModeSymlink == 0 {
			group.Go(func() error { return atomicfile.SyncDir(path) }) // SyncDir also syncs regular files
		}
		return err
	})
	return errors.Join(err, group.Wait())
}

func extractEntry(root *os.Root, h *tar.Header, in io.Reader, mode UnpackMode) error {
	name := filepath.FromSlash(h.Name)
	inside, _ := filepath.Rel(FilesFolder, name) //nolint:errcheck // on error the result is empty, which IsLocal rejects
	link := h.Typeflag == tar.TypeSymlink && mode == UnpackLinks
	switch {
	case h.Typeflag == tar.TypeDir:
		return nil
	case h.Typeflag != tar.TypeReg && !link,
		mode != UnpackRecord && name != LaunchOptionsFile && name != record.ConfigFile && !filepath.IsLocal(inside):
		return fmt.Errorf("archive entry %q has a path or file type that is not allowed", h.Name)
	}
	if err := root.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}
	if link {
		return root.Symlink(h.Linkname, name)
	}
	f, err := root.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, h.FileInfo().Mode().Perm()|0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, in)
	return errors.Join(err, f.Close())
}

// UnpackFile unpacks a bundle file into a new folder, atomically.
func UnpackFile(file, to string, mode UnpackMode) error {
	in, err := os.Open(file)
	if err != nil {
		return err
	}
	defer in.Close()
	part := to + ".part"
	err = errors.Join(os.RemoveAll(part), os.MkdirAll(filepath.Join(part, FilesFolder), 0o700))
	if err == nil {
		err = Unpack(in, part, mode)
	}
	if err == nil {
		err = os.Rename(part, to)
	}
	return errors.Join(err, os.RemoveAll(part), atomicfile.SyncDir(filepath.Dir(to)))
}

// ReadLaunchOptions reads order.json from an unpacked bundle.
func ReadLaunchOptions(folder string) (o LaunchOptions, err error) {
	text, err := os.ReadFile(filepath.Join(folder, LaunchOptionsFile))
	if err == nil {
		err = json.Unmarshal(text, &o)
	}
	return o, err
}
