package ssh

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"weir/cli/console"
	"weir/cli/internal/launch"
	"weir/internal/words"
)

// The files of a process ID in the folder on its machine:
//
//	ID.pid, ID.run   its process, and the folder of its last run
//	ID.log           a link to its log in that folder
//
// and in the folder of a run:
//
//	ID, ID.log       its --dir, and its log
//	ID.exit          its exit status, once it has ended
//	ID.begin         the lines that its log had before its last start
//	ID.origin        the project's folder there and here
//	ID.public        exists if the run is not private, so that the clients' states may be collected
//
// Only a POSIX shell reads them, since a machine may run the weir of an earlier release.

// The roles of processes, which are commands of weir.
const (
	nodeRole   = "coordinator"
	workerRole = "worker"
)

// Process is a node or a worker on a machine that ssh reaches.
type Process struct {
	Role, ID, Machine string
	Flags             []string
}

// hostSettings say how the processes of a run are started.
type hostSettings struct {
	Config    string // the config, relative to the machine's folder
	Trainer   string
	Source    string
	IsPrivate bool
	// DrainSeconds is the workers' --drain, or 0 if they have their default.
	DrainSeconds int
	launch.Environment
}

// Hosts runs the processes of one run on machines that ssh reaches without a password.
type Hosts struct {
	Term        console.Terminal
	Run         launch.Runner
	Processes   []Process
	Dir         string // on each machine; needs no quotes
	ClusterFile string
	Keys        string // empty without keys

	runDir, projectDir string // the folders of the run and of its project in Dir; they need no quotes
	settings           hostSettings
	// hasPackage says that Dir has weir's Python package.
	hasPackage bool
}

// input writes what a remote command reads.
type input func(io.Writer) error

func newTextInput(text string) input {
	return func(w io.Writer) error {
		_, err := io.WriteString(w, text)
		return err
	}
}

func quoteWords(list ...string) string {
	quoted := make([]string, len(list))
	for i, word := range list {
		quoted[i] = words.ShellQuote(word)
	}
	return strings.Join(quoted, " ")
}

// newArchiveInput archives the named files and folders of dir.
func newArchiveInput(dir string, names ...string) input {
	return func(w io.Writer) error {
		files := map[string]string{}
		for _, name := range names {
			files[name] = filepath.Join(dir, name)
			entries, _ := os.ReadDir(files[name]) // a file has none
			for _, e := range entries {
				files[path.Join(name, e.Name())] = filepath.Join(dir, name, e.Name())
			}
		}
		return launch.WriteArchive(w, files)
	}
}

// newRemoteInput is the output of a command in the folder of another machine.
func (h *Hosts) newRemoteInput(ctx context.Context, machine, command string) input {
	return func(w io.Writer) error { return h.runRemotely(ctx, machine, nil, w, h.inDir(command)) }
}

// inDir makes the files of a command private. A prepared script returns to the login's umask for its own.
func (h *Hosts) inDir(command string) string {
	return "cd " + h.Dir + " || exit; export WEIR_UMASK=$(umask); umask 077; " + command
}

// buildSSHArgs bounds the wait for a machine that is gone, also in the middle of a command.
func buildSSHArgs(machine, command string) []string {
	return []string{"-o", "BatchMode=yes", "-o", "ConnectTimeout=10", "-o", "ServerAliveInterval=10", machine, command}
}

// runRemotely runs a shell command on a machine. It fails unless all the command's output has arrived.
func (h *Hosts) runRemotely(ctx context.Context, machine string, in input, out io.Writer, command string) error {
	marked := newMarkedOutput(out)
	return h.callSSH(ctx, machine, in, marked, formatForLoginShell(marked.markCommand(command)))
}

func (h *Hosts) callSSH(ctx context.Context, machine string, in input, out *markedOutput, line string) (err error) {
	call := func(options ...string) error {
		args := append(options, buildSSHArgs(machine, line)...)
		if in == nil {
			return h.Run(ctx, nil, nil, out, "ssh", args...)
		}
		return launch.PipeData(in, func(r io.Reader) error { return h.Run(ctx, nil, r, out, "ssh", args...) })
	}
	// A terminal would change the bytes of an archive. OpenSSH before 7.6 refuses the option RemoteCommand, so
	// it is given only if the user's config has one. ssh says so before it connects.
	if err = call("-o", "RequestTTY=no"); strings.Contains(fmt.Sprint(err), "Cannot execute command-line and remote command") {
		err = call("-o", "RequestTTY=no", "-o", "RemoteCommand=none")
	}
	if err = cmp.Or(err, out.checkComplete()); err != nil {
		return fmt.Errorf("%s: %w", machine, err)
	}
	return nil
}

// runAfterSetup runs a command in the run's environment, which travels on stdin: other users can read
// a command line.
func (h *Hosts) runAfterSetup(ctx context.Context, machine string, out io.Writer, command string) error {
	secrets, err := h.settings.FormatSecrets()
	if err != nil {
		return err
	}
	if h.hasPackage { // it precedes an installed weir, which may be of another release, and follows what the user has set
		command = fmt.Sprintf(`export PYTHONPATH="${PYTHONPATH:+$PYTHONPATH:}$PWD/%s/%s" WEIR_BINARY="${WEIR_BINARY:-$PWD/%[1]s/%[3]s}"; %s`,
			h.Dir, launch.PackageFolder, launch.BinaryFile, command)
	}
	setup, marked := secrets+h.settings.FormatSetup(), newMarkedOutput(out)
	if setup == "" {
		return h.runRemotely(ctx, machine, nil, out, command)
	}
	return h.callSSH(ctx, machine, newTextInput(formatSetupScript(setup, marked.markCommand(command))), marked, runStdinCommand)
}

func selectRole(processes []Process, role string) []Process {
	return slices.DeleteFunc(slices.Clone(processes), func(p Process) bool { return p.Role != role })
}

func listIDs(processes []Process) (ids []string) {
	for _, p := range processes {
		ids = append(ids, p.ID)
	}
	return ids
}

// groupByMachine keeps the order in which the machines first appear.
func groupByMachine(processes []Process) (groups [][]Process) {
	for _, p := range processes {
		if i := slices.IndexFunc(groups, func(g []Process) bool { return g[0].Machine == p.Machine }); i >= 0 {
			groups[i] = append(groups[i], p)
		} else {
			groups = append(groups, []Process{p})
		}
	}
	return groups
}

// maxConnections stays below the ten logins at a time that a jump host accepts by default.
const maxConnections = 8

// visitMachines calls visit for the processes of all machines at the same time. Their output reaches out
// in order.
func (h *Hosts) visitMachines(processes []Process, out io.Writer, visit func(machine string, own []Process, out io.Writer) error) error {
	groups := groupByMachine(processes)
	errs, outputs := make([]error, len(groups)), make([]bytes.Buffer, len(groups))
	var visits errgroup.Group
	visits.SetLimit(maxConnections)
	for i, own := range groups {
		visits.Go(func() error {
			errs[i] = visit(own[0].Machine, own, &outputs[i])
			return nil
		})
	}
	err := visits.Wait()
	for i := range outputs {
		fmt.Fprint(out, launch.MaskLines(outputs[i].String()))
	}
	return errors.Join(append(errs, err)...)
}

// prepareUpload returns content as the input of a command that stores it in the file $f.new, and fails unless
// all of it has arrived.
func prepareUpload(content input) (in input, command string, err error) {
	var whole strings.Builder
	if err := content(&whole); err != nil {
		return nil, "", err
	}
	const store = `cat >"$f.new" && { [ $(wc -c <"$f.new") -eq %d ] || { echo "only a part of $f has arrived" >&2; false; }; }`
	return newTextInput(whole.String()), fmt.Sprintf(store, whole.Len()), nil
}

// sendFile replaces a file atomically, since it may be in use.
func (h *Hosts) sendFile(ctx context.Context, machine string, content input, name, mode string) error {
	in, store, err := prepareUpload(content)
	if err != nil {
		return err
	}
	command := "f=" + words.ShellQuote("./"+name) + "; " + store + " && chmod " + mode + ` "$f.new" && mv "$f.new" "$f"`
	return h.runRemotely(ctx, machine, in, nil, h.inDir(command))
}

// sendCluster gives each machine the cluster file, and only the keys of its own processes. It goes from
// one to the next, since machines may share their home folder.
func (h *Hosts) sendCluster(ctx context.Context, processes []Process) error {
	for _, own := range groupByMachine(processes) {
		err := h.sendFile(ctx, own[0].Machine, launch.CopyFile(h.ClusterFile), launch.ClusterFile, "600")
		if err == nil && h.Keys != "" {
			err = h.sendKeys(ctx, own[0].Machine, listIDs(own)...)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (h *Hosts) sendKeys(ctx context.Context, machine string, owners ...string) error {
	in, store, err := prepareUpload(newArchiveInput(h.Keys, owners...))
	if err != nil {
		return err
	}
	return h.runRemotely(ctx, machine, in, nil,
		h.inDir(`f=keys.tar; trap 'rm -f "$f.new"' EXIT; `+store+` && mkdir -p keys && tar -xmof - -C keys <"$f.new"`))
}

// copyLogs appends the new part of each log to its copy in dir.
func (h *Hosts) copyLogs(ctx context.Context, processes []Process, dir string) error {
	return h.visitMachines(processes, io.Discard, func(machine string, own []Process, _ io.Writer) error {
		for _, p := range own {
			err := launch.AppendLog(dir, p.ID, func(w io.Writer, offset int64) error {
				return h.runRemotely(ctx, machine, nil, w,
					fmt.Sprintf("l=%s/%s/%s.log; [ ! -e $l ] || tail -c +%d $l", h.Dir, h.runDir, p.ID, offset+1))
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}
