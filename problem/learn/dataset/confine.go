package dataset

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
)

// ErrOutside is returned for a path that lies in none of the permitted folders.
var ErrOutside = errors.New("is outside the permitted folders")

// CheckWithin returns an error unless path lies in one of the folders, also after following links. A
// path that does not exist is judged by its name. The error reaches a run's submitter, so it does
// not say where a link leads.
func CheckWithin(folders []string, path string) error {
	if !slices.ContainsFunc(folders, func(folder string) bool { return isBelow(folder, path) }) {
		return fmt.Errorf("%s %w", path, ErrOutside)
	}
	target, err := resolveLinks(path)
	if err != nil {
		return nil //nolint:nilerr // the file cannot be opened either
	}
	for _, folder := range folders {
		if root, err := resolveLinks(folder); err == nil && isBelow(root, target) {
			return nil
		}
	}
	return fmt.Errorf("%s is a link that leads out of the data folder: "+
		"add the folder that it leads to under datasets in site.yaml, as in [data, /mnt/disk], or copy the file", path)
}

func isBelow(folder, path string) bool {
	name, err := filepath.Rel(folder, path)
	return err == nil && filepath.IsLocal(name)
}

func resolveLinks(path string) (string, error) {
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return "", err
	}
	return filepath.Abs(target)
}
