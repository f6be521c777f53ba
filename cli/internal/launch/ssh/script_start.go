package ssh

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"weir/cli/console"
	"weir/cli/internal/launch"
	"weir/config"
	"weir/internal/ending"
	"weir/internal/json"
	"weir/internal/words"
	"weir/transport"
)

// A run's folder on each machine keeps the project and the settings with which it was started, for
// the machines and processes that join it later. Beside the project's files lie:
//
//	.copied      the checksums of those that start wrote, and may therefore replace
//	.replaced/   other files that start had to replace, since the config names them
const (
	frozenProjectFile  = "project.tar"
	frozenSettingsFile = "settings.json"
)

// ScriptProject is a project as it is on this machine now.
type ScriptProject struct {
	ConfigFile string
	Config     config.Config
	Sets       []string
	Setup      []string
	Files      []string // relative to the config's folder
	NamedFiles []string // those that the config names
}

// frozenRun is the content of frozenSettingsFile.
type frozenRun struct {
	Format     int
	Settings   hostSettings
	NamedFiles []string
	Digest     string
	HasOwnData bool
}

// projectCopy is what a machine gets.
type projectCopy struct {
	frozenRun
	files, config *input
}

// reservedNamePattern matches the files of a machine's folder that are not the project's.
var reservedNamePattern = regexp.MustCompile(`^(weir|cluster\.yaml)(/|$)|^keys/|^[^/]*\.(pid|run|log)$`)

func (s *Script) copyProject(p ScriptProject) (c projectCopy, err error) {
	source, err := filepath.Abs(filepath.Dir(p.ConfigFile))
	if err != nil {
		return c, err
	}
	c.frozenRun = frozenRun{Format: 1, NamedFiles: p.NamedFiles, HasOwnData: p.Config.Clients.OwnData, Settings: hostSettings{
		Config: filepath.Base(p.ConfigFile), Trainer: launch.FindTrainer(p.Config), Source: source, IsPrivate: p.Config.Privacy.Enabled(),
		Environment: launch.Environment{Setup: p.Setup},
	}}
	for _, set := range p.Sets {
		c.Settings.Flags = append(c.Settings.Flags, "--set="+set)
	}
	var names []string
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(p.Files, p.NamedFiles)))) {
		if !reservedNamePattern.MatchString(name) {
			names = append(names, "./"+name)
		}
	}
	c.files, c.config = newArchiveInput(source, names...), newFileInput(p.ConfigFile)
	code := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return launch.IsSameFile(filepath.Join(source, name), s.HostsFile)
	})
	digest := sha256.New()
	fmt.Fprintf(digest, "%q", p.Sets)
	err = errors.Join(c.config.write(digest), newArchiveInput(source, code...).write(digest))
	c.Digest = fmt.Sprintf("%x", digest.Sum(nil))
	return c, err
}

// readOwnCopy returns the project that a machine of the run has. A run of release 0.5.0 has only the list
// of its files, and takes its settings from this command, as it did.
func (s *Script) readOwnCopy(ctx context.Context, machine string, current projectCopy) (projectCopy, error) {
	var text strings.Builder
	own := projectCopy{frozenRun: current.frozenRun}
	err := s.runRemotely(ctx, machine, nil, &text, s.inDir("cat "+s.runDir+"/"+frozenSettingsFile+" 2>/dev/null || true"))
	if err == nil && text.Len() > 0 {
		own.frozenRun = frozenRun{}
		if err = json.Unmarshal([]byte(text.String()), &own.frozenRun); own.Format > current.Format {
			err = fmt.Errorf("the run on %s has format %d: %w", machine, own.Format, launch.ErrLaterFormat)
		}
	}
	own.config = s.newRemoteInput(ctx, machine, quoteWords("cat", "./"+own.Settings.Config))
	own.files = s.newRemoteInput(ctx, machine, "cat "+s.runDir+"/"+frozenProjectFile+
		` 2>/dev/null || cut -d ' ' -f 3- .copied | sort -u | `+
		`while IFS= read -r f; do [ ! -f "$f" ] || printf '%s\n' "$f"; done | tar -chf - -T -`)
	return own, err
}

// unpackCommand takes the project's files from the archive $a. A machine's own file of the same name
// stays, unless $named has it. Release 0.4.0 kept no list of what it had written: there, a file that is
// older than the last start counts as that start's. A file that may be the machine's own is never lost.
const unpackCommand = `rm -rf .incoming && mkdir .incoming && tar -C .incoming -xmof - <$a || exit; ` +
	`last=$([ -e .copied ] || ls -t ./*.run 2>/dev/null | head -n 1); touch .copied; ` +
	`(cd .incoming && find . -type d) | while IFS= read -r f; do [ -e "$f" ] || mkdir -p "$f"; done; ` +
	`(cd .incoming && find . -type f) | while IFS= read -r f; do ` +
	`if { [ -e "$f" ] || [ -L "$f" ]; } && ! grep -qxF -e "$(cksum "$f" 2>&1)" .copied; then ` +
	`case $named in *" ${f#./} "*) is_due=1 ;; *) is_due=${last:+$(find "$f" -prune -type f ! -cnewer "$last")} ;; esac; ` +
	`if [ -z "$is_due" ]; then cmp -s "$f" ".incoming/$f" || echo "keeps its own ${f#./}; remove it there to get the one from here"; ` +
	`continue; fi; if ! cmp -s "$f" ".incoming/$f"; then old=.replaced/$(date +%Y%m%d-%H%M%S)/${f#./}; ` +
	`mkdir -p "${old%/*}" && mv "$f" "$old" || exit; echo "had another ${f#./}, which is now $old"; fi; fi; ` +
	`mv -f ".incoming/$f" "$f" && cksum "$f" >>.copied || exit; done && sort -u -o .copied .copied && rm -rf .incoming`

// installProject gives a machine the project and weir.
func (s *Script) installProject(ctx context.Context, machine string, c projectCopy) error {
	var said strings.Builder
	files, store, err := s.prepareUpload(&input{c.files.command, launch.VerifyInTransit(c.files.write)})
	if err != nil {
		return err
	}
	command := fmt.Sprintf(`f=%s/%s; a=$f named=%s; %s && mv $a.new $a || exit; `,
		s.runDir, frozenProjectFile, words.ShellQuote(" "+strings.Join(c.NamedFiles, " ")+" "), store)
	err = s.runRemotely(ctx, machine, files, &said, "umask 077; mkdir -p "+s.Dir+"/"+s.runDir+"; "+s.inDir(command+unpackCommand))
	for line := range strings.Lines(said.String()) {
		fmt.Fprintf(s.Term.Err, "cluster: %s %s", machine, launch.MaskLines(line))
	}
	settings, jsonErr := json.Marshal(c.frozenRun)
	if err = cmp.Or(err, jsonErr); err != nil {
		return err
	}
	return cmp.Or(s.sendFile(ctx, machine, c.config, c.Settings.Config, "600"),
		s.sendFile(ctx, machine, newTextInput(string(settings)), s.runDir+"/"+frozenSettingsFile, "600"),
		s.sendFile(ctx, machine, newFileInput(s.Binary), launch.BinaryFile, "755"))
}

// locateRun sets the run's folder, and refuses a start that would disturb another run. A run that a
// release up to 0.3.0 began continues in its folders.
func (s *Script) locateRun(ctx context.Context, in inspection, name string) error {
	isResumed := false
	s.runDir = "runs/" + transport.Token(name)
	command := fmt.Sprintf(`r=%s; if grep -qsxF -e %s -e %s state/$i/run/config.yaml; then r=state; echo released; fi; `+
		`[ ! -f $r/$i/run/summary.json ] || { echo ended; echo "by $(`+readReasonCommand+` $r/$i/run/summary.json)"; }`,
		s.runDir, words.ShellQuote("name: "+name), words.ShellQuote(`name: "`+name+`"`))
	var found strings.Builder
	err := s.visitMachines(in.selectProcesses(isAnswering), &found, func(machine string, own []Process, out io.Writer) error {
		return s.runRemotely(ctx, machine, nil, out, "cd "+s.Dir+" 2>/dev/null || exit 0; "+loopOver(own, command))
	})
	lines := strings.Split(found.String(), "\n")
	if slices.Contains(lines, "released") {
		s.runDir = launch.StateFolder
	}
	for _, p := range in {
		if isAlive(p) && p.runDir != s.runDir {
			return fmt.Errorf("%s still runs in %s: end that run with scripts/cluster wait or stop, or use another --dir and other ports",
				p.ID, p.runDir)
		}
		isResumed = isResumed || slices.Contains(p.Flags, "--resume")
	}
	if !isResumed && slices.Contains(lines, "ended") {
		return fmt.Errorf("the run %s has ended, and keeps its results: begin another with --set name=NEW, "+
			"or continue it with --resume --set stop.versions=N", name)
	}
	// Workers get the flag only if they need it: the machines' binary may be of a release that lacks it.
	for i, p := range in {
		if p.Role == workerRole && slices.Contains(lines, "by "+ending.Error) {
			in[i].Flags = append(slices.Clip(p.Flags), "--resume")
		}
	}
	return err
}

const keptProjectNote = "cluster: the run keeps the project and the settings that it has; to change them, stop it, and start it again"

// chooseProject returns the project for a run that the machines have already. A run whose workers train
// keeps its own. One that has not begun is replaced, for which all its processes must restart.
func (s *Script) chooseProject(ctx context.Context, members inspection, current projectCopy) (c projectCopy, mustRestart bool, err error) {
	donor := append(members.selectProcesses(isAlive), members[0].Process)[0]
	own, err := s.readOwnCopy(ctx, donor.Machine, current)
	if current.Settings.Setup == nil {
		current.Settings.Setup = own.Settings.Setup
	}
	isChanged := own.Digest != current.Digest
	isBroken := members.findInPhases(phaseFailed, phaseKilled) != nil
	switch {
	case err != nil:
	case members[0].Role == nodeRole && !members.hasVersion() && (isBroken || members.countAlive(workerRole) == 0):
		return current, isChanged, nil
	case members.countAlive(workerRole) > 0:
		if own.Settings.Setup = current.Settings.Setup; isChanged {
			fmt.Fprintln(s.Term.Err, keptProjectNote)
		}
		return own, false, nil
	case isChanged:
		fmt.Fprintln(s.Term.Err, "cluster: warning: the project or its settings have changed, and the run continues with the new ones")
	}
	return current, false, err
}

// Start starts every process that does not run. If a new run fails to start, nothing of it keeps running.
// It fails if a machine does not answer, but starts the others if they suffice.
func (s *Script) Start(ctx context.Context, p ScriptProject, isResumed bool) error {
	project, err := s.copyProject(p)
	if err != nil {
		return err
	}
	for i := range s.Processes {
		if isResumed && s.Processes[i].Role == nodeRole {
			s.Processes[i].Flags = append(s.Processes[i].Flags, "--resume")
		}
	}
	in := s.inspectProcesses(ctx, s.Processes)
	if err := s.locateRun(ctx, in, p.Config.Name); err != nil {
		return err
	}
	processes, mustRestart := in.selectProcesses(isAnswering), false
	members := slices.DeleteFunc(slices.Clone(in), func(p processState) bool { return p.runDir != s.runDir })
	if len(members) > 0 {
		project, mustRestart, err = s.chooseProject(ctx, members, project)
	} else if lost := in.findInPhases(phaseUnreachable); lost != nil && !s.canStartWithout(in, p.Config) {
		err = fmt.Errorf("%w\nnothing is started: the others lack a majority of the nodes, or clients.minimum clients", lost)
	}
	if s.settings = project.Settings; err == nil {
		err = s.checkEnvironment(ctx, processes)
	}
	if err == nil && mustRestart {
		err = s.stopProcesses(ctx, in.selectProcesses(isAlive), s.Term.Out)
	}
	// Copying takes long, and nodes wait only briefly for each other: so all processes start afterwards.
	for _, own := range groupByMachine(processes) {
		if err == nil {
			err = s.installProject(ctx, own[0].Machine, project)
		}
	}
	if err == nil {
		err = s.sendCluster(ctx, processes)
	}
	if err != nil {
		return err
	}
	// A process that fails to start has exited after a second.
	hasFailed := true
	if err = cmp.Or(s.startProcesses(ctx, processes), launch.AwaitDelay(ctx, time.Second)); err == nil {
		in = s.inspectProcesses(ctx, s.Processes)
		err = s.printStates(in)
		hasFailed = in.findInPhases(phaseStopped, phaseKilled, phaseFailed) != nil || !s.canStartWithout(in, p.Config)
	}
	if err != nil && hasFailed && len(members) == 0 {
		err = cmp.Or(s.stopProcesses(context.WithoutCancel(ctx), processes, io.Discard), err)
	}
	return err
}

// canStartWithout reports whether a new run can begin without the machines that do not answer.
func (s *Script) canStartWithout(in inspection, cfg config.Config) bool {
	cluster, err := config.LoadCluster(s.ClusterFile)
	lost := in.selectProcesses(func(p processState) bool { return !isAnswering(p) })
	clients := cfg.Clients.Count
	for _, w := range cluster.Workers {
		if slices.Contains(listIDs(lost), w.ID) {
			for id := range w.Clients.All() {
				if int(id) < cfg.Clients.Count { // the others arrive later
					clients--
				}
			}
		}
	}
	return err == nil && 2*len(selectRole(lost, nodeRole)) < len(cluster.Nodes) && clients >= cmp.Or(cfg.Clients.Minimum, cfg.Clients.Count)
}

// Resize adds a worker on a machine, or removes the named one. The run keeps its project and its settings.
func (s *Script) Resize(ctx context.Context, p ScriptProject, r launch.Resize) error {
	change, err := s.planChange(r)
	if err != nil {
		return err
	}
	current, err := s.copyProject(p)
	if err != nil {
		return err
	}
	in := s.inspectProcesses(ctx, s.Processes)
	i := slices.IndexFunc(in, isAlive)
	if i < 0 {
		i = slices.IndexFunc(in, func(p processState) bool { return p.runDir != "" })
	}
	if i < 0 {
		return cmp.Or(in.findInPhases(phaseUnreachable), errors.New("the machines have no run: begin one with scripts/cluster start"))
	}
	s.runDir = in[i].runDir
	own, err := s.readOwnCopy(ctx, in[i].Machine, current)
	switch {
	case err != nil:
		return err
	case own.HasOwnData:
		return console.Usagef("with clients.own_data, a client cannot leave the machine of its data: edit %s instead", s.ClusterFile)
	case own.Digest != current.Digest:
		fmt.Fprintln(s.Term.Err, keptProjectNote)
	}
	s.settings = own.Settings
	change.install = func(ctx context.Context, machine string) error { return s.installProject(ctx, machine, own) }
	if err := s.changeWorkers(ctx, in, change); err != nil {
		return err
	}
	_ = s.printStates(s.inspectProcesses(ctx, change.next)) // the change has succeeded, even if a node's machine is lost
	return nil
}

// planChange returns the change of the hosts file and the cluster file. A new worker has the flags of the last.
func (s *Script) planChange(r launch.Resize) (workerChange, error) {
	c := workerChange{isForced: r.IsForced}
	oldHosts, err := os.ReadFile(s.HostsFile)
	oldCluster, clusterErr := os.ReadFile(s.ClusterFile)
	if err = cmp.Or(err, clusterErr); err != nil {
		return c, err
	}
	workers := selectRole(s.Processes, workerRole)
	for _, id := range r.Remove {
		if !slices.Contains(listIDs(workers), id) {
			return c, console.Usagef("%s: %s has no such worker", id, s.HostsFile)
		}
	}
	c.next = slices.DeleteFunc(slices.Clone(s.Processes), func(p Process) bool { return slices.Contains(r.Remove, p.ID) })
	var hosts []byte
	for line := range strings.Lines(string(oldHosts)) {
		if f := strings.Fields(line); len(f) < 2 || !slices.Contains(r.Remove, f[1]) {
			hosts = fmt.Appendln(hosts, strings.TrimSuffix(line, "\n"))
		}
	}
	for _, machine := range r.Add {
		added := Process{Role: workerRole, ID: s.chooseWorkerID(len(workers), slices.Concat(hosts, oldCluster)), Machine: machine}
		if len(workers) > 0 {
			added.Flags = workers[len(workers)-1].Flags
		}
		c.next, hosts = append(c.next, added), fmt.Appendln(hosts, workerRole, added.ID, machine, strings.Join(added.Flags, " "))
	}
	cluster, moves, err := launch.ReassignInFile(s.ClusterFile, listIDs(workers), listIDs(selectRole(c.next, workerRole)))
	write := func(hosts, cluster []byte) error {
		if err := errors.Join(os.WriteFile(s.ClusterFile, cluster, 0o666), os.WriteFile(s.HostsFile, hosts, 0o666)); err != nil ||
			s.Keys == "" {
			return err
		}
		return launch.UpdateKeys(s.ClusterFile, s.Keys)
	}
	c.moves, c.save, c.restore = moves, func() error { return write(hosts, cluster) }, func() error { return write(oldHosts, oldCluster) }
	return c, err
}

// chooseWorkerID returns a name that neither the keys nor the text have.
func (s *Script) chooseWorkerID(first int, text []byte) string {
	for n := first; ; n++ {
		id := launch.Plan{}.NameWorker(n)
		if _, err := os.Stat(filepath.Join(s.Keys, id)); err != nil && !regexp.MustCompile(`\b`+id+`\b`).Match(text) {
			return id
		}
	}
}
