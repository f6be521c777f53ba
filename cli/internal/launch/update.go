package launch

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"

	"weir/cli/console"
	"weir/config"
	"weir/record"
)

// An update is the only way in which edited code reaches a launch. Each back end saves the launch before it
// clears the signs of the run's end, so an interrupted update can be repeated, or completed by a start.

// LoadSourceConfig returns the config with which the launch was made, whatever its file says now.
func (l *Launch) LoadSourceConfig() (config.Config, error) {
	if l.Nodes == 0 || l.Format == 1 {
		return config.Config{}, console.Usagef("%s is a sweep, a site or a launch of weir 0.5.0, and keeps its code: make a new launch", l.Name)
	}
	return config.LoadRun(l.joinPath(sourceConfigFile), nil)
}

// recordUpdate saves a launch whose folder has received a new project.
func recordUpdate(l *Launch, p Project) (err error) {
	if l.Project, l.IsUpdated = p.digest, true; l.Kind != SlurmRun {
		if l.UpdateDigest, err = hashFile(l.joinPath(projectFile)); err != nil {
			return err
		}
	}
	return cmp.Or(l.saveLaunch(), l.reopenResults())
}

// addResumeFlag completes the arguments of a node or worker. The flag stays for good, since a restart
// replays the error.
func addResumeFlag(l *Launch, args ...string) []string {
	if l.IsUpdated {
		return append(args[:len(args):len(args)], "--resume")
	}
	return args
}

// Update implements Backend. A machine that does not answer would return with the old code and the old record.
func (s *sshBackend) Update(ctx context.Context, p Project) error {
	if _, err := s.formatSecrets(); err != nil {
		return err
	}
	h, in, err := s.inspectLaunch(ctx)
	if err = cmp.Or(err, in.findInPhases(phaseUnreachable)); err != nil {
		return fmt.Errorf("%w\nnothing is changed: an update needs all machines; a new launch can take the model as problem.start", err)
	}
	if err := h.stopProcesses(ctx, in.selectProcesses(isAlive), io.Discard); err != nil {
		return err
	}
	if _, err := s.saveProject(p); err != nil {
		return err
	}
	if err := recordUpdate(s.Launch, p); err != nil {
		return err
	}
	return h.visitMachines(h.Processes, io.Discard, func(machine string, own []Process, _ io.Writer) error {
		summary := stateFolder + "/$i/run/" + record.ResultFiles[1] // a node writes it again from its log
		return h.runRemotely(ctx, machine, nil, nil, h.inDir(loopOver(own, "rm -f "+summary)))
	})
}

// Update implements Backend.
func (s *slurm) Update(ctx context.Context, p Project) error {
	if _, err := s.formatSecrets(); err != nil {
		return err
	}
	if err := s.installProject(p); err != nil {
		return err
	}
	err := recordUpdate(s.Launch, p)
	for _, w := range s.Plan.Workers {
		err = cmp.Or(err, os.RemoveAll(s.joinPath(signalsFolder, w.ID+doneSuffix)))
	}
	return err
}

// Update implements Backend. The claims outlast the pods.
func (k *kubernetes) Update(ctx context.Context, p Project) error {
	size, err := k.saveProject(p)
	if err != nil {
		return err
	}
	k.IsUploaded = size > maxProjectBytes
	if err := recordUpdate(k.Launch, p); err != nil {
		return err
	}
	if _, err := k.writeManifests(); err != nil {
		return err
	}
	return k.runKubectl(ctx, nil, nil, "delete", "jobs,statefulsets", k.buildSelector(""), "--cascade=foreground", podEndTimeoutFlag)
}
