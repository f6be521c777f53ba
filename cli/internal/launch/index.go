package launch

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"weir/internal/atomicfile"
	"weir/internal/json"
)

const (
	indexFile     = ".index.json"
	stagingFolder = ".incoming"
)

// projectIndex lists the files that a launch has put into a project's folder. All others are the trainer's own.
type projectIndex map[string]indexEntry

type indexEntry struct {
	Digest string // of the content that was sent
	Stamp  string // changes when a trainer writes the file
	IsCopy bool   `json:",omitzero"` // the file is of --copy, and so in no archive
}

// formatIndexKey joins the parts of a file's name. JSON cannot hold a name that is not UTF-8.
func formatIndexKey(parts ...string) string { return strings.ToValidUTF8(path.Join(parts...), "?") }

func stampFile(info fs.FileInfo) string { return fmt.Sprint(info.Size(), info.ModTime().UnixNano()) }

// HashFile returns the SHA-256 of a file.
func HashFile(path string) (string, error) {
	digest := sha256.New()
	err := CopyFile(path)(digest)
	return fmt.Sprintf("%x", digest.Sum(nil)), err
}

// readIndex returns nil if the folder has no index.
func readIndex(dir string) (index projectIndex) {
	if text, err := os.ReadFile(filepath.Join(dir, indexFile)); err != nil || json.Unmarshal(text, &index) != nil {
		return nil
	}
	return index
}

// installFiles extracts a project into dir. Over an earlier copy it applies only the user's edits, so that the
// trainer keeps what it has written. It can be repeated after an interruption.
func installFiles(archive io.Reader, dir string, allowsLinks bool) error {
	staging := filepath.Join(dir, stagingFolder)
	if err := errors.Join(os.RemoveAll(staging), os.MkdirAll(staging, 0o700), extractEntries(archive, staging, allowsLinks)); err != nil {
		return err
	}
	old, next := readIndex(dir), projectIndex{}
	err := filepath.WalkDir(staging, func(from string, entry fs.DirEntry, err error) error {
		name, _ := filepath.Rel(staging, from) // from is below staging
		to, key := filepath.Join(dir, name), formatIndexKey(filepath.ToSlash(name))
		switch _, missing := os.Lstat(to); {
		case err != nil:
		case entry.IsDir():
			err = os.MkdirAll(to, 0o777)
		case entry.Type().IsRegular():
			next[key], err = moveIfEdited(from, to, old[key])
		case missing != nil:
			err = os.Rename(from, to)
		case old[key].Digest != "": // the file has become a link, and keeps its copy
			next[key] = old[key]
		}
		return err
	})
	if err != nil {
		return err
	}
	for name, entry := range old {
		if entry.IsCopy {
			next[name] = entry
		}
	}
	return errors.Join(old.removeDeleted(dir, next), next.write(dir), os.RemoveAll(staging))
}

func (index projectIndex) write(dir string) error {
	text, err := json.Marshal(index)
	if err != nil {
		return err
	}
	return atomicfile.WriteBytes(filepath.Join(dir, indexFile), text)
}

func moveIfEdited(from, to string, old indexEntry) (indexEntry, error) {
	digest, err := HashFile(from)
	info, statErr := os.Stat(from)
	if err = errors.Join(err, statErr); err != nil || digest == old.Digest {
		return old, err
	}
	return indexEntry{Digest: digest, Stamp: stampFile(info)}, os.Rename(from, to)
}

// removeDeleted removes the Python modules that the project no longer has, since they could hide others.
func (index projectIndex) removeDeleted(dir string, next projectIndex) (err error) {
	for name, entry := range index {
		if _, isKept := next[name]; isKept || !filepath.IsLocal(name) || filepath.Ext(name) != ".py" {
			continue
		}
		if info, missing := os.Lstat(filepath.Join(dir, name)); missing == nil && stampFile(info) == entry.Stamp {
			err = errors.Join(err, os.Remove(filepath.Join(dir, name)))
		}
	}
	return err
}
