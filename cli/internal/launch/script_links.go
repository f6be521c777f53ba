package launch

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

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

	sent map[string][]sentFile // by stampFile
}

type sentFile struct {
	name string
	info fs.FileInfo
}

func newLinkList() *linkList {
	return &linkList{Symbolic: map[string]string{}, Hard: map[string]string{}, sent: map[string][]sentFile{}}
}

// addIfKnown lists a file as a hard link if an earlier call has had another of its names.
func (l *linkList) addIfKnown(name string, info fs.FileInfo) bool {
	if info.Size() < minSharedFileBytes {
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
			listErr = errors.Join(listErr, makeHardLink(dir, link, l.Hard[link]))
		}
		for _, link := range ListSortedKeys(l.Symbolic) {
			file, linkErr := locateLink(dir, link)
			if linkErr == nil {
				linkErr = os.Symlink(l.Symbolic[link], file)
			}
			listErr = errors.Join(listErr, linkErr)
		}
		err = errors.Join(err, listErr, os.Remove(filepath.Join(dir, name)))
	}
	return err
}

func makeHardLink(dir, name, first string) error {
	to, err := locateLink(dir, name)
	from, firstErr := locateLink(dir, first)
	if err = errors.Join(err, firstErr); err != nil {
		return err
	}
	if info, err := os.Lstat(from); err != nil || !info.Mode().IsRegular() {
		return fmt.Errorf("%w: %q has not arrived", ErrIncomplete, first)
	}
	if os.Link(from, to) == nil {
		return nil
	}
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
