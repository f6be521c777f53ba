package launch

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
)

// Roles are the processes of a launch over ssh whose user has written the cluster file, the host file and the keys. Other
// commands use those files too, so the launch refers to them, and a start or a resize reads them again.
//
// The machines keep such a run under its name, in a folder that its user has chosen. So the launch's folder has no
// state of the run: a new one continues what the machines have.
type Roles struct {
	HostFile, ClusterFile string // absolute
	Keys                  string // absolute, or empty for a run without keys
	Dir                   string // on each machine; needs no quotes
	RunName               string
	RunFolder             string // in Dir; needs no quotes
	Processes             []Role
}

// Role is a line of the host file: a node or a worker, its machine, and its own flags.
type Role struct {
	Role, ID, Machine string
	Flags             []string
}

// inheritFrom keeps what later commands have added to the launch that l replaces, if both have the same run.
func (l *Launch) inheritFrom(old *Launch) error {
	if old.Roles == nil || l.Roles == nil || old.Roles.RunName != l.Roles.RunName {
		return os.RemoveAll(l.JoinPath(resultsFile))
	}
	l.IsUpdated, l.DrainSeconds, l.Roles.RunFolder = old.IsUpdated, old.DrainSeconds, old.Roles.RunFolder
	if len(l.Setup) == 0 {
		l.Setup = old.Setup
	}
	return nil
}

// HasProject reports whether the launch has the same config and files.
func (l *Launch) HasProject(p Project) bool { return l.Project == p.digest }

// reservedNamePattern matches what weir itself keeps in the folder of Roles.
var reservedNamePattern = regexp.MustCompile(`^(weir|cluster\.yaml|keys|runs|state|upgrading|.*\.(pid|run|log))$`)

// LinkOwnFiles shows a project the files of the machine's folder own that it lacks, such as a site's data.
func LinkOwnFiles(own, project string) error {
	return linkMissing(own, project, reservedNamePattern.MatchString)
}

func linkMissing(own, project string, isReserved func(name string) bool) error {
	entries, err := os.ReadDir(own)
	for _, e := range entries {
		from, to := filepath.Join(own, e.Name()), filepath.Join(project, e.Name())
		ownInfo, isBroken := os.Stat(from) // a site may link its data from elsewhere
		switch info, missing := os.Lstat(to); {
		case isBroken != nil || isReserved(e.Name()):
		case missing != nil:
			err = errors.Join(err, os.MkdirAll(project, 0o777), os.Symlink(from, to))
		case info.IsDir() && ownInfo.IsDir():
			err = errors.Join(err, linkMissing(from, to, func(string) bool { return false }))
		}
	}
	return err
}

// UnlinkOwnFiles undoes LinkOwnFiles, so that a new copy of the project replaces nothing through a link.
func UnlinkOwnFiles(own, project string) error {
	return walkFolder(project, func(name string, _ os.DirEntry, err error) error {
		link := filepath.Join(project, name)
		if target, noLink := os.Readlink(link); noLink == nil && target == filepath.Join(own, name) {
			return os.Remove(link)
		} else if errors.Is(err, os.ErrNotExist) {
			return nil
		}
		return err
	})
}
