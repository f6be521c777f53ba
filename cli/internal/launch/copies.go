package launch

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"weir/cli/console"
	"weir/internal/atomicfile"
	"weir/internal/json"
	"weir/internal/words"
	"weir/service/bundle"
)

// The files of --copy travel apart from the project, since they may have any size. Each machine keeps large data in a store
// that outlasts the launch, and gets only the files that it lacks. This file has the sender's side.

const (
	// copiesFile lists the files of --copy in a launch's folder.
	copiesFile = "copies.json"
	// maxCopiedFiles keeps that list in memory, and a machine's answer to it within a LimitedBuffer.
	maxCopiedFiles = 500_000
	// minStoredBytes is the size from which a path of --copy is worth keeping. A smaller one may be a token under any name.
	minStoredBytes = 1 << 20
	// TransientStore is the store within a launch's folder on a machine, and so is removed with that.
	TransientStore = ".copies"
)

// CopiedFile is a file of --copy, or an empty folder.
type CopiedFile struct {
	Name         string // relative to the project's folder, with slashes
	Size         int64  `json:",omitzero"`
	Digest       string `json:",omitempty"` // SHA-256; a folder has none
	IsExecutable bool   `json:",omitzero"`
	IsTransient  bool   `json:",omitzero"` // it must not outlast the launch
	// Original is the name of an earlier file to which links also lead, as in a Hugging Face cache. Both share one transfer.
	Original string `json:",omitempty"`
}

// SumSizes returns the bytes of all files.
func SumSizes(files []CopiedFile) (sum int64) {
	for _, f := range files {
		sum += f.Size
	}
	return sum
}

// ResolveCopies returns the paths of --copy relative to the current folder, without those that lie within another.
func ResolveCopies(paths []string) (names []string, err error) {
	root, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	for _, given := range paths {
		name := filepath.Clean(given)
		if filepath.IsAbs(name) {
			name, _ = filepath.Rel(root, name) // an empty name is not local
		}
		switch _, missing := os.Stat(given); {
		case missing != nil:
			return nil, console.Usagef("--copy %s: %s", given, findRootCause(missing))
		case name == ".":
			return nil, console.Usagef("--copy %s: name the files or folders within it, as in --copy data", given)
		case !filepath.IsLocal(name):
			link := words.ShellQuote(filepath.Base(given))
			return nil, console.Usagef("--copy %s: must be within the current folder: link it with ln -s %s %s, "+
				"let the script read %[3]s, and use --copy %[3]s", given, words.ShellQuote(given), link)
		}
		names = append(names, filepath.ToSlash(name))
	}
	all := slices.Compact(slices.Sorted(slices.Values(names)))
	return slices.DeleteFunc(slices.Clone(all), func(name string) bool {
		return slices.ContainsFunc(all, func(other string) bool { return strings.HasPrefix(name, other+"/") })
	}), nil
}

// copyLister finds the files of --copy. It follows links.
type copyLister struct {
	root      string
	files     []CopiedFile
	originals map[string]string // the first name of each path without links
}

func (c *copyLister) add(name string, parents []os.FileInfo) error {
	info, err := os.Stat(filepath.Join(c.root, name))
	switch {
	case err != nil:
		return fmt.Errorf("%s: %s", name, findRootCause(err))
	case len(c.files) >= maxCopiedFiles:
		return fmt.Errorf("has more than %d files: pack them into archives, or put them on the machines yourself", maxCopiedFiles)
	case !utf8.ValidString(name):
		return fmt.Errorf("%q: the name is not UTF-8: rename it", name)
	case info.Mode().IsRegular():
		f := CopiedFile{Name: name, Size: info.Size(), Digest: "unknown", IsExecutable: info.Mode()&0o100 != 0}
		target, err := filepath.EvalSymlinks(filepath.Join(c.root, name))
		f.Original = c.originals[target]
		c.files, c.originals[target] = append(c.files, f), cmp.Or(f.Original, name)
		return err
	case !info.IsDir():
		return fmt.Errorf("%s: is neither a file nor a folder: remove it", name)
	case slices.ContainsFunc(parents, func(parent os.FileInfo) bool { return os.SameFile(parent, info) }):
		return fmt.Errorf("%s: leads to a folder that contains it: remove that link", name)
	}
	entries, err := os.ReadDir(filepath.Join(c.root, name))
	if len(entries) == 0 {
		c.files = append(c.files, CopiedFile{Name: name})
	}
	for _, e := range entries {
		if err == nil && e.Name() != "__pycache__" {
			err = c.add(path.Join(name, e.Name()), append(parents, info))
		}
	}
	return err
}

// RecordCopies notes the present content of the files of --copy. All machines get that content, also those that join later.
func (l *Launch) RecordCopies(ctx context.Context, progress io.Writer) error {
	if len(l.Copies) == 0 {
		return nil
	}
	list := copyLister{root: l.Source, originals: map[string]string{}}
	for _, name := range l.Copies {
		first := len(list.files)
		if err := list.add(name, nil); err != nil {
			return console.Usagef("--copy: %s", MaskLines(err.Error()))
		}
		isSmall := SumSizes(list.files[first:]) < minStoredBytes
		for i, f := range list.files[first:] {
			list.files[first+i].IsTransient = isSmall || bundle.HoldsSecrets(l.Source, f.Name, f.Size)
		}
	}
	originals := slices.DeleteFunc(slices.Clone(list.files), func(f CopiedFile) bool { return f.Original != "" })
	meter, digests := NewByteMeter(ctx, progress, "reading "+words.ShortList(l.Copies), SumSizes(originals)), map[string]string{}
	for i, f := range list.files {
		if f.Digest == "" || f.Original != "" {
			list.files[i].Digest = digests[f.Original]
			continue
		}
		digest := sha256.New()
		if err := l.writeCopy(io.MultiWriter(digest, meter), f); err != nil {
			return err
		}
		list.files[i].Digest = fmt.Sprintf("%x", digest.Sum(nil))
		digests[f.Name] = list.files[i].Digest
	}
	text, err := json.Marshal(list.files)
	if err != nil {
		return err
	}
	return atomicfile.WriteBytes(l.JoinPath(copiesFile), text)
}

// ReadCopies returns what RecordCopies has noted.
func (l *Launch) ReadCopies() (files []CopiedFile, err error) {
	text, err := os.ReadFile(l.JoinPath(copiesFile))
	if err == nil {
		err = json.Unmarshal(text, &files)
	}
	return files, err
}

// CopiesParent has the stores of all projects, in a machine's home.
const CopiesParent = "weir-copies"

// NameCopyStore returns the folder in a machine's home that keeps the project's files of --copy. It needs no quotes.
func (l *Launch) NameCopyStore() string {
	name, err := ConvertName(filepath.Base(l.Source))
	if err != nil {
		name = "project"
	}
	return fmt.Sprintf("%s/%s-%.4x", CopiesParent, name, sha256.Sum256([]byte(l.Source)))
}

// WriteCopyList writes the line with which the input of each step for --copy begins.
func WriteCopyList(w io.Writer, files []CopiedFile) error {
	text, err := json.Marshal(files)
	if err == nil {
		_, err = w.Write(append(text, '\n'))
	}
	return err
}

// WriteCopies writes the input of CopyStore.Receive. The meter gets the files' content too.
func (l *Launch) WriteCopies(w, meter io.Writer, files []CopiedFile) error {
	err := WriteCopyList(w, files)
	for _, f := range files {
		if err != nil {
			return err
		}
		digest := sha256.New()
		err = l.writeCopy(io.MultiWriter(w, digest, meter), f)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, io.EOF) || err == nil && fmt.Sprintf("%x", digest.Sum(nil)) != f.Digest {
			return fmt.Errorf("--copy: %s has changed here since the run has read it: restore it, or start a new run", f.Name)
		}
	}
	return err
}

func (l *Launch) writeCopy(w io.Writer, f CopiedFile) error {
	file, err := os.Open(filepath.Join(l.Source, f.Name))
	if err != nil {
		return err
	}
	defer file.Close()
	if _, err = io.CopyN(w, file, f.Size); err != nil {
		return fmt.Errorf("%s: %w", f.Name, err)
	}
	return nil
}

// meterInterval is the time between two lines of a ByteMeter.
const meterInterval = 3 * time.Second

// ByteMeter is a writer that shows the progress of a long transfer, and fails once that is cancelled.
type ByteMeter struct {
	out             io.Writer
	checkCancelled  func() error
	what            string
	done, total     int64
	began, lastLine time.Time
}

// NewByteMeter returns the meter of a transfer that begins now.
func NewByteMeter(ctx context.Context, out io.Writer, what string, total int64) *ByteMeter {
	return &ByteMeter{out: out, checkCancelled: ctx.Err, what: what, total: total, began: time.Now(), lastLine: time.Now()}
}

func (m *ByteMeter) Write(p []byte) (int, error) {
	if m.done += int64(len(p)); m.done > 0 && time.Since(m.lastLine) >= meterInterval {
		m.lastLine = time.Now()
		left := time.Since(m.began).Seconds() * float64(m.total-m.done) / float64(m.done)
		fmt.Fprintf(m.out, "%s: %s of %s, %s left\n", MaskLines(m.what), words.Bytes(uint64(m.done)), words.Bytes(uint64(m.total)),
			console.FormatSeconds(left))
	}
	return len(p), m.checkCancelled()
}
