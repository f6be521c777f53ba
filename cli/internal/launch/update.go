package launch

import (
	"cmp"

	"weir/cli/console"
	"weir/config"
	"weir/internal/atomicfile"
)

// An update is the only way in which edited code reaches a launch. Each back end saves the launch before it
// clears the signs of the run's end, so an interrupted update can be repeated, or completed by a start.

// LoadSourceConfig returns the config with which the launch was made, whatever its file says now.
func (l *Launch) LoadSourceConfig(sets ...string) (config.Config, error) {
	if l.Nodes == 0 || l.Format == 1 {
		return config.Config{}, console.Usagef("%s is a sweep, a site or a launch of weir 0.5.0, and keeps its code: make a new launch", l.Name)
	}
	return config.LoadRun(l.JoinPath(SourceConfigFile), sets)
}

// RecordUpdate saves a launch whose folder has received a new project.
func RecordUpdate(l *Launch, p Project) (err error) {
	if l.Project, l.IsUpdated = p.digest, true; !l.Traits().SharesFiles {
		if l.UpdateDigest, err = HashFile(l.JoinPath(ProjectFile)); err != nil {
			return err
		}
	}
	return cmp.Or(atomicfile.WriteBytes(l.JoinPath(SourceConfigFile), p.sourceConfig), l.Save(), l.ReopenResults())
}

// AddResumeFlag completes the arguments of a node or worker. The flag stays for good, since a restart
// replays the error.
func AddResumeFlag(l *Launch, args ...string) []string {
	if l.IsUpdated {
		return append(args[:len(args):len(args)], "--resume")
	}
	return args
}
