package launch

import (
	"bufio"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"strings"

	"weir/internal/atomicfile"
	"weir/internal/json"
	"weir/service/bundle"
)

// CopyStore is the folder in which a machine keeps one project's files of --copy, each in its newest version. It has the
// layout and the index of a project. A launch gets hard links, so a file that a script changes loses its stamp, and is sent again.
type CopyStore string

// maxCopyListBytes allows for maxCopiedFiles with long names.
const maxCopyListBytes = 512 << 20

// ReadCopyList reads what WriteCopyList has written, and returns the rest of the input too.
func ReadCopyList(in io.Reader) (files []CopiedFile, rest io.Reader, err error) {
	list := bufio.NewReader(io.LimitReader(in, maxCopyListBytes))
	line, err := list.ReadBytes('\n')
	if err != nil {
		return nil, nil, fmt.Errorf("%w: the list of files lacks its end", ErrIncomplete)
	}
	err = json.Unmarshal(line, &files)
	for _, f := range files {
		if !filepath.IsLocal(f.Name) {
			return nil, nil, fmt.Errorf("the path %q is not allowed", f.Name)
		}
	}
	return files, io.MultiReader(list, in), err
}

func (f CopiedFile) nameInIndex() string { return path.Join(bundle.FilesFolder, f.Name) }
func (f CopiedFile) nameInStore() string {
	return path.Join(bundle.FilesFolder, cmp.Or(f.Original, f.Name))
}

// isNeededIn reports whether a project lacks the file. One that has had it keeps what its script has made of it.
func (f CopiedFile) isNeededIn(project projectIndex) bool {
	return project[f.nameInIndex()].Digest != f.Digest
}

func (s CopyStore) has(index projectIndex, f CopiedFile) bool {
	info, err := os.Lstat(filepath.Join(string(s), f.nameInStore()))
	return err == nil && index[f.nameInStore()] == indexEntry{f.Digest, stampFile(info), true} && (info.Mode()&0o100 != 0) == f.IsExecutable
}

// MarkMissing returns a character for each file: 1 if the machine needs its transfer for the project, and otherwise 0.
func (s CopyStore) MarkMissing(files []CopiedFile, projectDir string) string {
	stored, project := readIndex(string(s)), readIndex(projectDir)
	isMarked := map[string]bool{}
	var marks strings.Builder
	for _, f := range files {
		if f.Digest != "" && f.isNeededIn(project) && !isMarked[f.nameInStore()] && !s.has(stored, f) {
			isMarked[f.nameInStore()] = true
			marks.WriteByte('1')
		} else {
			marks.WriteByte('0')
		}
	}
	return marks.String()
}

// Receive stores the files, whose contents follow each other. After an error it keeps those that have arrived whole.
func (s CopyStore) Receive(files []CopiedFile, contents io.Reader) (err error) {
	index := projectIndex{}
	maps.Copy(index, readIndex(string(s)))
	for _, f := range files {
		var info os.FileInfo
		if info, err = s.receiveFile(f, contents); err != nil {
			err = fmt.Errorf("storing %s: %w", f.Name, err)
			break
		}
		index[f.nameInStore()] = indexEntry{f.Digest, stampFile(info), true}
	}
	return errors.Join(err, index.write(string(s)))
}

func (s CopyStore) receiveFile(f CopiedFile, contents io.Reader) (os.FileInfo, error) {
	if err := makeRoom(string(s), f.nameInStore()); err != nil {
		return nil, err
	}
	to := filepath.Join(string(s), f.nameInStore())
	err := atomicfile.WriteNoSync(to, func(w io.Writer) error { // a sync for each of many small files would take minutes
		digest := sha256.New()
		if _, err := io.Copy(io.MultiWriter(w, digest), io.LimitReader(contents, f.Size)); err != nil {
			return err
		}
		if fmt.Sprintf("%x", digest.Sum(nil)) != f.Digest {
			return fmt.Errorf("%w: its checksum differs from the sender's", ErrIncomplete)
		}
		return nil
	})
	if err == nil && f.IsExecutable {
		err = os.Chmod(to, 0o700)
	}
	if err != nil {
		return nil, err
	}
	return os.Stat(to)
}

// makeRoom makes the folders of a name below dir, and removes what has that name. A file may have become a folder, or the reverse.
func makeRoom(dir, name string) error {
	for parent := path.Dir(name); parent != "."; parent = path.Dir(parent) {
		if info, missing := os.Lstat(filepath.Join(dir, parent)); missing == nil && info.Mode().IsRegular() {
			_ = os.Remove(filepath.Join(dir, parent)) // MkdirAll reports it
		}
	}
	to := filepath.Join(dir, name)
	return errors.Join(os.MkdirAll(filepath.Dir(to), 0o777), os.RemoveAll(to))
}

// LinkInto gives a project the files that it lacks. They do not count as written by its script.
func (s CopyStore) LinkInto(files []CopiedFile, projectDir string) error {
	stored, project, isChanged := readIndex(string(s)), readIndex(projectDir), false
	if project == nil {
		return fmt.Errorf("%s has no project", projectDir)
	}
	for _, f := range files {
		var err error
		switch to := filepath.Join(projectDir, f.nameInIndex()); {
		case f.Digest == "":
			err = os.MkdirAll(to, 0o777)
		case !f.isNeededIn(project):
		case !s.has(stored, f):
			err = fmt.Errorf("another run has just changed %s in %s: repeat the command", f.Name, s)
		default:
			project[f.nameInIndex()], err = s.linkFile(f, projectDir)
			isChanged = true
		}
		if err != nil {
			return err
		}
	}
	if !isChanged {
		return nil
	}
	return project.write(projectDir)
}

func (s CopyStore) linkFile(f CopiedFile, projectDir string) (indexEntry, error) {
	from, to := filepath.Join(string(s), f.nameInStore()), filepath.Join(projectDir, f.nameInIndex())
	err := makeRoom(projectDir, f.nameInIndex())
	if err == nil && os.Link(from, to) != nil { // the store may be on another disk
		if err = atomicfile.WriteNoSync(to, CopyFile(from)); err == nil && f.IsExecutable {
			err = os.Chmod(to, 0o700)
		}
	}
	if err != nil {
		return indexEntry{}, err
	}
	info, err := os.Stat(to)
	if err != nil {
		return indexEntry{}, err
	}
	return indexEntry{f.Digest, stampFile(info), true}, nil
}
