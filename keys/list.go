package keys

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// UserStatus describes a user and the state of its key folder.
type UserStatus struct {
	User
	Folder  string    `json:"folder,omitempty"` // empty if the folder has been moved away
	Expires time.Time `json:"expires,omitzero"`
	Fault   string    `json:"fault,omitempty"` // why the folder cannot be used
}

// List returns the users of the authority in dir, with the state of their key folders.
func List(dir string) ([]UserStatus, error) {
	m, err := openIssuer(dir, 0)
	if err != nil {
		return nil, err
	}
	if _, err := os.Lstat(pendingUpdatePath(dir)); err == nil {
		return nil, fmt.Errorf("%s: `weir keys add` was interrupted: run it again to complete the change", dir)
	}
	var all []UserStatus
	for _, u := range m.users {
		l := UserStatus{User: u, Folder: filepath.Join(dir, u.Name)}
		if _, err := readFile(filepath.Join(l.Folder, identityFile)); errors.Is(err, fs.ErrNotExist) {
			l.Folder = ""
		} else if f, err := Load(l.Folder); err != nil {
			l.Fault = err.Error()
		} else {
			l.Expires = f.Expires
		}
		all = append(all, l)
	}
	return all, nil
}
