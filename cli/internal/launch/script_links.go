package launch

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"
	"unicode/utf8"

	"weir/internal/atomicfile"
	"weir/internal/json"
)

// An archive from another machine has no links, since a later entry could be written through one. So a script's links
// travel as a list, and are made when all archives have arrived.

const (
	linkListSuffix = ".links.json"
	// minSharedFileBytes is the size from which a file with several names travels once.
	minSharedFileBytes = 4 << 10
)

// linkList has links by their names in a transfer.
type linkList struct {
	Symbolic map[string]string // their targets
	Hard     map[string]string // the names under which their content travels
	// RawSymbolic has the names and targets that are not UTF-8, which a string of JSON would change.
	RawSymbolic [][2][]byte `json:",omitempty"`

	sent map[string][]sentFile // by stampFile
}

type sentFile struct {
	name string
	info fs.FileInfo
}

func newLinkList() *linkList {
	return &linkList{Symbolic: map[string]string{}, Hard: map[string]string{}, sent: map[string][]sentFile{}}
}

func (l *linkList) addSymbolic(name, target string) {
	if utf8.ValidString(name) && utf8.ValidString(target) {
		l.Symbolic[name] = target
	} else {
		l.RawSymbolic = append(l.RawSymbolic, [2][]byte{[]byte(name), []byte(target)})
	}
}

// addIfKnown lists a file as a hard link if an earlier call has had another of its names.
func (l *linkList) addIfKnown(name string, info fs.FileInfo) bool {
	if info.Size() < minSharedFileBytes || !utf8.ValidString(name) {
		return false
	}
	stamp := stampFile(info)
	for _, earlier := range l.sent[stamp] {
		if os.SameFile(earlier.info, info) {
			l.Hard[name] = earlier.name
			return true
		}
	}
	l.sent[stamp] = append(l.sent[stamp], sentFile{name, info})
	return false
}

func (l *linkList) send(s *sender, worker string) error {
	text, err := json.Marshal(l)
	if err != nil {
		return err
	}
	return s.addBytes(path.Join(savedFilesFolder, worker+linkListSuffix), text)
}

// MakeLinks makes the links that have arrived in dir as lists.
func MakeLinks(dir string) (err error) {
	lists, _ := fs.Glob(os.DirFS(dir), savedFilesFolder+"/*"+linkListSuffix) // the pattern is valid
	for _, name := range lists {
		var l linkList
		text, listErr := os.ReadFile(filepath.Join(dir, name))
		if listErr == nil {
			listErr = json.Unmarshal(text, &l)
		}
		for _, link := range ListSortedKeys(l.Hard) {
			listErr = errors.Join(listErr, makeLink(dir, link, func(file string) error { return makeHardLink(dir, file, l.Hard[link]) }))
		}
		for _, link := range ListSortedKeys(l.Symbolic) {
			listErr = errors.Join(listErr, makeLink(dir, link, func(file string) error { return os.Symlink(l.Symbolic[link], file) }))
		}
		for _, raw := range l.RawSymbolic {
			create := func(file string) error { return os.Symlink(string(raw[1]), file) }
			listErr = errors.Join(listErr, makeLink(dir, string(raw[0]), create))
		}
		err = errors.Join(err, listErr, os.Remove(filepath.Join(dir, name)))
	}
	return err
}

// makeLink calls create with the path of a link. The link's folder keeps its time.
func makeLink(dir, name string, create func(file string) error) error {
	file, err := locateLink(dir, name)
	if err != nil {
		return err
	}
	if folder, err := os.Stat(filepath.Dir(file)); err == nil {
		defer os.Chtimes(filepath.Dir(file), time.Time{}, folder.ModTime()) //nolint:errcheck // as in copyAttributes
	}
	return create(file)
}

func makeHardLink(dir, to, first string) error {
	from, err := locateLink(dir, first)
	if err != nil {
		return err
	}
	info, err := os.Lstat(from)
	if err != nil || !info.Mode().IsRegular() {
		return fmt.Errorf("%w: %q has not arrived", ErrIncomplete, first)
	}
	if os.Link(from, to) == nil {
		return nil
	}
	defer copyAttributes(info, to)
	return atomicfile.Write(to, CopyFile(from)) // the file system has no hard links
}

// locateLink makes the folder of a link, and returns its path. It refuses a name that leads elsewhere than to the scripts' files.
func locateLink(dir, name string) (string, error) {
	refusal := fmt.Errorf("the link %q has a path that is not allowed", name)
	if path.Clean(name) != name || !strings.HasPrefix(name, savedFilesFolder+"/") || strings.Count(name, "/") < 2 {
		return "", refusal
	}
	for parent := path.Dir(name); parent != "."; parent = path.Dir(parent) {
		if info, missing := os.Lstat(filepath.Join(dir, parent)); missing == nil && !info.IsDir() {
			return "", refusal
		}
	}
	file := filepath.Join(dir, name)
	return file, os.MkdirAll(filepath.Dir(file), 0o777)
}
