package ssh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"weir/cli/console"
	"weir/cli/internal/launch"
	"weir/config"
	"weir/internal/words"
	"weir/transport"
)

// This file has what is particular to a launch with launch.Roles.

var idPattern = regexp.MustCompile(`^[\w-]+$`)

// CheckFolder returns an error unless a shell needs no quotes for the folder on the machines.
func CheckFolder(dir string) error {
	if !plainPathPattern.MatchString(dir) || strings.HasPrefix(dir, "-") {
		return console.Usagef("--dir %s: must be a path of letters, digits, and _ . / -", dir)
	}
	return nil
}

// NameRunFolder returns the folder in which the machines keep a run.
func NameRunFolder(run string) string { return "runs/" + transport.Token(run) }

func splitRoleLine(line string) []string {
	line, _, _ = strings.Cut(line, "#")
	return strings.Fields(line)
}

// parseRoles reads a host file with a line for each process: its role, its id, its machine and its flags.
func parseRoles(text string) (all []launch.Role, err error) {
	for i, line := range strings.Split(text, "\n") {
		switch f := splitRoleLine(line); {
		case len(f) == 0:
		case f[0] != nodeRole && f[0] != workerRole:
			return nil, fmt.Errorf("line %d: %q: must be coordinator or worker", i+1, f[0])
		case len(f) < 3 || !idPattern.MatchString(f[1]):
			return nil, fmt.Errorf("line %d: must have a role, an id of letters, digits, - and _, and an ssh destination", i+1)
		case !destinationPattern.MatchString(f[2]):
			return nil, fmt.Errorf("line %d: %q: must be an ssh destination, such as ada@10.0.0.1", i+1, f[2])
		case slices.ContainsFunc(all, func(r launch.Role) bool { return r.ID == f[1] }):
			return nil, fmt.Errorf("line %d: %s: duplicate id", i+1, f[1])
		default:
			all = append(all, launch.Role{Role: f[0], ID: f[1], Machine: f[2], Flags: f[3:]})
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("names no process: write a line such as %q for each", "worker worker-1 ada@10.0.0.1")
	}
	return all, nil
}

// ReadRoles sets the processes of r from its host file. The plan has all workers of the cluster file, also those
// that somebody else starts.
func ReadRoles(r *launch.Roles) (plan launch.Plan, cluster config.Cluster, err error) {
	text, err := config.ReadFile(r.HostFile)
	if err == nil {
		r.Processes, err = parseRoles(string(text))
	}
	if err != nil {
		return plan, cluster, console.Usagef("--hostfile %s: %v", r.HostFile, err)
	}
	if cluster, err = config.LoadCluster(r.ClusterFile); err != nil {
		return plan, cluster, err
	}
	for _, p := range r.Processes {
		if _, missing := os.Stat(filepath.Join(r.Keys, p.ID)); r.Keys != "" && missing != nil {
			return plan, cluster, console.Usagef("--keys %s: has no folder %s: make it with weir keys make, or weir keys add", r.Keys, p.ID)
		}
		if p.Role == nodeRole {
			plan.Nodes = append(plan.Nodes, p.ID)
		}
	}
	plan.Workers = cluster.Workers
	return plan, cluster, nil
}

// reloadRoles gives a launch with roles the present content of its user's files.
func (l layout) reloadRoles() error {
	if l.Roles == nil {
		return nil
	}
	plan, _, err := ReadRoles(l.Roles)
	if err != nil {
		return err
	}
	l.Plan = plan
	return l.Save()
}

func (l layout) listRoleProcesses() (all []Process) {
	for _, r := range l.Roles.Processes {
		all = append(all, Process{r.Role, r.ID, r.Machine, launch.AddResumeFlag(l.Launch, r.Flags...)})
	}
	return all
}

// locateStoredRun finds a run that a release up to 0.3.0 began. Those had one folder for any run.
func (s *backend) locateStoredRun(ctx context.Context) error {
	if s.Roles == nil {
		return nil
	}
	h, name := s.newHosts(s.layout), s.Roles.RunName
	command := fmt.Sprintf(`if grep -qsxF -e %s -e %s %s/%s/$i/run/config.yaml; then echo is-stored; fi`,
		words.ShellQuote("name: "+name), words.ShellQuote(`name: "`+name+`"`), h.Dir, launch.StateFolder)
	var found strings.Builder
	// The start itself decides what a machine without an answer means.
	_ = h.visitMachines(selectRole(h.Processes, nodeRole), &found, func(machine string, own []Process, out io.Writer) error {
		return h.runRemotely(ctx, machine, nil, out, loopOver(own, command))
	})
	if found.Len() == 0 {
		return nil
	}
	s.Roles.RunFolder = launch.StateFolder
	return s.Save()
}

// checkNoOtherRun refuses a change that would disturb another run in the same folder.
func (in inspection) checkNoOtherRun() error {
	for _, s := range in {
		if s.otherRunDir != "" {
			return console.Usagef("%s still runs in %s on %s: end that run, or use another --dir and other ports", s.ID, s.otherRunDir, s.Machine)
		}
	}
	return nil
}

// planRoles returns a copy of the launch with other workers. A new worker has the flags of the last one.
func (s *backend) planRoles(r launch.Resize) (*launch.Launch, []launch.Move, error) {
	if r.Workers != 0 {
		return nil, nil, console.Usagef("--workers: %s names the workers: use --add or --remove", s.Roles.HostFile)
	}
	resized, roles, before := *s.Launch, *s.Roles, selectRole(s.listRoleProcesses(), workerRole)
	resized.Roles, roles.Processes = &roles, slices.Clone(roles.Processes)
	var flags []string
	for _, p := range roles.Processes {
		if p.Role == workerRole {
			flags = p.Flags
		}
	}
	for _, name := range r.Remove {
		isMeant := func(p launch.Role) bool { return p.Role == workerRole && (p.ID == name || p.Machine == name) }
		i := slices.IndexFunc(roles.Processes, isMeant)
		if i < 0 {
			return nil, nil, console.Usagef("--remove %s: %s has no such worker", name, roles.HostFile)
		}
		roles.Processes = slices.Delete(roles.Processes, i, i+1)
	}
	for _, machine := range r.Add {
		id := layout{&resized}.chooseWorkerID(len(before))
		roles.Processes = append(roles.Processes, launch.Role{Role: workerRole, ID: id, Machine: machine, Flags: flags})
	}
	// The workers that somebody else starts keep their clients.
	isStartedHere := func(w config.Worker) bool { return slices.Contains(listIDs(before), w.ID) }
	own := slices.DeleteFunc(slices.Clone(s.Plan.Workers), func(w config.Worker) bool { return !isStartedHere(w) })
	next, moves, err := launch.Reassign(own, listIDs(selectRole(layout{&resized}.listRoleProcesses(), workerRole)))
	resized.Plan.Workers = append(next, slices.DeleteFunc(slices.Clone(s.Plan.Workers), isStartedHere)...)
	return &resized, moves, err
}

// chooseWorkerID returns a name that neither the keys nor a process have.
func (l layout) chooseWorkerID(first int) string {
	for n := first; ; n++ {
		id := l.Plan.NameWorker(n)
		_, missing := os.Stat(filepath.Join(l.Roles.Keys, id))
		if missing != nil && !slices.Contains(append(l.listWorkerIDs(), listIDs(l.listRoleProcesses())...), id) {
			return id
		}
	}
}

// writeRoles puts the launch's workers into its user's files, and leaves the rest of those as it is.
func (l layout) writeRoles() error {
	old, err := config.ReadFile(l.Roles.HostFile)
	cluster, clusterErr := launch.ReplaceWorkers(l.Roles.ClusterFile, l.Plan.Workers)
	if err = cmp.Or(err, clusterErr); err != nil {
		return err
	}
	var hosts []byte
	unwritten := slices.Clone(l.Roles.Processes)
	for line := range strings.Lines(string(old)) {
		if f := splitRoleLine(line); len(f) > 1 {
			i := slices.IndexFunc(unwritten, func(r launch.Role) bool { return r.ID == f[1] })
			if i < 0 {
				continue
			}
			unwritten = slices.Delete(unwritten, i, i+1)
		}
		hosts = fmt.Appendln(hosts, strings.TrimSuffix(line, "\n"))
	}
	for _, r := range unwritten {
		hosts = fmt.Appendln(hosts, strings.Join(append([]string{r.Role, r.ID, r.Machine}, r.Flags...), " "))
	}
	err = errors.Join(os.WriteFile(l.Roles.ClusterFile, cluster, 0o666), os.WriteFile(l.Roles.HostFile, hosts, 0o666))
	if err != nil || l.Roles.Keys == "" {
		return err
	}
	return launch.UpdateKeys(l.Roles.ClusterFile, l.Roles.Keys)
}
