package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"weir/service/bundle"
	"weir/service/member"
)

// savedFilesFolder is the part of a run's folder that has what its trainer wrote into its working folder.
const savedFilesFolder = "files"

// keepSavedFiles moves the files that a trainer has written or changed out of the bundle in a run's folder,
// so that the bundle can be removed. It returns their new folder, or "" if there are none.
func keepSavedFiles(dir string, r Review) (string, error) {
	from := filepath.Join(dir, member.BundleFolder, bundle.FilesFolder)
	isBuiltIn := r.ID != "" && len(r.Code.Command) == 0 // such a model writes nothing
	if _, err := os.Lstat(from); errors.Is(err, fs.ErrNotExist) || isBuiltIn {
		return "", nil
	}
	submitted := map[string]bundle.CodeFile{}
	for _, f := range r.Code.Files {
		submitted[f.Name] = f
	}
	var folders []string
	err := fs.WalkDir(os.DirFS(from), ".", func(name string, entry fs.DirEntry, err error) error {
		path := filepath.Join(from, name)
		switch {
		case err != nil: // what cannot be read stays
		case entry.IsDir():
			folders = append(folders, path)
		case filepath.Base(filepath.Dir(name)) == "__pycache__" || name == bundle.ResumeModelPath || isUnchanged(path, submitted[name]):
			return os.Remove(path)
		}
		return nil
	})
	for _, folder := range slices.Backward(folders) {
		os.Remove(folder) //nolint:errcheck // a folder with saved files stays
	}
	if _, missing := os.Lstat(from); err != nil || errors.Is(missing, fs.ErrNotExist) {
		return "", err
	}
	to := filepath.Join(dir, savedFilesFolder)
	for n := 2; ; n++ { // the site may have had the run before
		if _, missing := os.Lstat(to); missing != nil {
			return to, os.Rename(from, to)
		}
		to = filepath.Join(dir, fmt.Sprint(savedFilesFolder, "-", n))
	}
}

func isUnchanged(path string, submitted bundle.CodeFile) bool {
	if info, err := os.Lstat(path); err != nil || !info.Mode().IsRegular() || info.Size() != submitted.Size {
		return false
	}
	digest, err := bundle.Digest(path)
	return err == nil && digest == submitted.Digest
}
