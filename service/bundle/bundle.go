// Package bundle packs all that a submitted run needs, and unpacks it.
//
// A bundle is a tar: order.json, config.yaml, and the user's files in files/. Its SHA-256 is its
// name, and what its submitter signs. On the user's own machine, what git ignores stays where it
// is, and the run finds it through links.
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

// Bundle is a bundle that is about to be written.
type Bundle struct {
	Order  Order
	Files  []File
	config []byte
	named  []namedFile
	// LeftOut names the files and folders that Travel has removed.
	LeftOut []string
}

// namedFile is a file that the config names.
type namedFile struct{ key, name string }

// Order says how the process of a run on the user's own machine is started.
type Order struct {
	Nonce string   `json:"nonce"` // so that a bundle which comes twice is the same submission
	Sim   bool     `json:"sim,omitzero"`
	Data  string   `json:"data,omitempty"` // folder of the named data sets
	Env   []string `json:"env,omitempty"`  // of the shell that submitted the run, so that its programs are found
}

// File is a file of a bundle, or a link to one that is left out.
type File struct {
	Name string // in Folder, with slashes
	Size int64
	Link bool
	path string // here
}

// The names in a bundle, and its limits.
const (
	OrderFile = "order.json"
	Folder    = "files"

	largest   = 100e6          // bytes of the user's files
	Largest   = largest + 50e6 // bytes of the tar
	mostFiles = 10_000
)

// Write writes the bundle.
func (b *Bundle) Write(w io.Writer) error {
	text, err := json.Marshal(b.Order)
	if err != nil {
		return err
	}
	out := tar.NewWriter(w)
	if err := errors.Join(put(out, OrderFile, text), put(out, record.ConfigFile, b.config)); err != nil {
		return err
	}
	for _, f := range b.Files {
		if err := f.write(out); err != nil {
			return fmt.Errorf("%s: %w", f.path, err)
		}
	}
	return out.Close()
}

func put(out *tar.Writer, name string, content []byte) error {
	err := out.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(content))})
	if err == nil {
		_, err = out.Write(content)
	}
	return err
}

func (f File) write(out *tar.Writer) error {
	name := path.Join(Folder, f.Name)
	if f.Link {
		return out.WriteHeader(&tar.Header{Typeflag: tar.TypeSymlink, Name: name, Linkname: f.path})
	}
	in, err := os.Open(f.path)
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

// Take says what Unpack takes from a tar.
type Take int

// From the least to the most.
const (
	Config  Take = iota // the order and the config, for nodes
	Program             // also the user's files, for a site
	Links               // also links, for the user's own machine
	Record              // any files, of any size
)

// Unpack writes the files of a tar into a folder, and to disk.
func Unpack(from io.Reader, to string, take Take) error {
	root, err := os.OpenRoot(to) // no name leads out of it
	if err != nil {
		return err
	}
	defer root.Close()
	in := tar.NewReader(from)
	for files, size := 0, int64(0); take != Config || files < 2; files++ {
		h, err := in.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err == nil {
			if size += min(h.Size, Largest+1); take != Record && (size > Largest || files > mostFiles+2) {
				err = errors.New("they are more than a run may have")
			} else {
				err = extract(root, h, in, take)
			}
		}
		if err != nil {
			return fmt.Errorf("unpacking the run's files: %w", err)
		}
	}
	var group errgroup.Group
	group.SetLimit(32) // disks sync many at once as fast as one
	err = filepath.WalkDir(to, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type()&fs.ModeSymlink == 0 {
			group.Go(func() error { return atomicfile.SyncDir(path) }) // does the same for files
		}
		return err
	})
	return errors.Join(err, group.Wait())
}

func extract(root *os.Root, h *tar.Header, in io.Reader, take Take) error {
	name := filepath.FromSlash(h.Name)
	inside, _ := filepath.Rel(Folder, name) //nolint:errcheck // then it is not local
	link := h.Typeflag == tar.TypeSymlink && take == Links
	switch {
	case h.Typeflag == tar.TypeDir:
		return nil
	case h.Typeflag != tar.TypeReg && !link, take != Record && name != OrderFile && name != record.ConfigFile && !filepath.IsLocal(inside):
		return fmt.Errorf("%q has no place among them", h.Name)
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

// Open unpacks the bundle in a file into a new folder, whole or not at all.
func Open(file, to string, take Take) error {
	in, err := os.Open(file)
	if err != nil {
		return err
	}
	defer in.Close()
	part := to + ".part"
	err = errors.Join(os.RemoveAll(part), os.MkdirAll(filepath.Join(part, Folder), 0o700))
	if err == nil {
		err = Unpack(in, part, take)
	}
	if err == nil {
		err = os.Rename(part, to)
	}
	return errors.Join(err, os.RemoveAll(part), atomicfile.SyncDir(filepath.Dir(to)))
}

// ReadOrder reads the order of an unpacked bundle.
func ReadOrder(folder string) (o Order, err error) {
	text, err := os.ReadFile(filepath.Join(folder, OrderFile))
	if err == nil {
		err = json.Unmarshal(text, &o)
	}
	return o, err
}
