package keys

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// Add changes several folders, so it uses a redo log. It stages the new key folders in pendingFolder,
// and commits by writing a pendingUpdate there. An interruption before the commit changes no key
// folder. After the commit, every step can be repeated, and the next Add installs what is left.
//
//	.pending/update.json  the pendingUpdate
//	.pending/new/NAME/    a key folder that is not installed yet
//	.pending/old/NAME/    a key folder that was replaced
const pendingFolder = ".pending"

// pendingUpdate is a committed change of the key folders.
type pendingUpdate struct {
	Users   []User         `json:"users"` // the new users.json
	Changes []FolderChange `json:"changes"`
}

func pendingUpdatePath(dir string) string { return filepath.Join(dir, pendingFolder, "update.json") }

func stagedFolderPath(dir, name string) string { return filepath.Join(dir, pendingFolder, "new", name) }

// installPendingUpdate installs the committed update in dir, if there is one, and returns its
// changes. It discards folders that were staged without a commit.
func installPendingUpdate(dir string) ([]FolderChange, error) {
	var u pendingUpdate
	switch err := readJSON(pendingUpdatePath(dir), &u); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, err
	default:
		if err := u.applyToFolders(dir); err != nil {
			return nil, fmt.Errorf("installing the new keys: %w; remove the cause, and run `weir keys add` again", err)
		}
	}
	return u.Changes, os.RemoveAll(filepath.Join(dir, pendingFolder))
}

// applyToFolders applies the update to the key folders in dir, and then marks the update as done.
func (u *pendingUpdate) applyToFolders(dir string) error {
	users := mustEncodeJSON(u.Users)
	for i := range u.Changes {
		c := &u.Changes[i]
		c.Folder = filepath.Join(dir, c.Name) // dir may have moved since the commit
		var err error
		switch {
		case c.Changed:
			err = replaceFile(filepath.Join(c.Folder, usersFile), users)
		case !c.Removed:
			err = installStagedFolder(dir, c, users)
		}
		if err != nil {
			return err
		}
	}
	if err := replaceFile(filepath.Join(dir, authorityFolder, usersFile), users); err != nil {
		return err
	}
	return os.Remove(pendingUpdatePath(dir))
}

// installStagedFolder moves a staged key folder into place, unless that has been done. A node's
// folder gets its users.json first, so that the folder is never incomplete.
func installStagedFolder(dir string, c *FolderChange, users []byte) error {
	staged, replaced := stagedFolderPath(dir, c.Name), filepath.Join(dir, pendingFolder, "old", c.Name)
	if _, err := os.Lstat(staged); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if c.Role == Node {
		if err := replaceFile(filepath.Join(staged, usersFile), users); err != nil {
			return err
		}
	}
	if err := errors.Join(os.RemoveAll(replaced), os.MkdirAll(filepath.Dir(replaced), 0o700)); err != nil {
		return err
	}
	if err := os.Rename(c.Folder, replaced); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.Rename(staged, c.Folder)
}

// mergeChanges returns the changes of two successive updates, one for each user. A new folder must
// still be copied whole if the later update only replaces its users.json.
func mergeChanges(earlier, later []FolderChange) []FolderChange {
	for _, c := range later {
		switch i := slices.IndexFunc(earlier, func(e FolderChange) bool { return e.Name == c.Name && e.Role == c.Role }); {
		case i < 0:
			earlier = append(earlier, c)
		case !c.Changed:
			earlier[i] = c
		}
	}
	return earlier
}
