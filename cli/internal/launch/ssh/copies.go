package ssh

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"weir/cli/console"
	"weir/cli/internal/launch"
	"weir/internal/words"
)

// copier brings the files of --copy to the machines of a launch.
type copier struct {
	*launch.Launch
	hosts *Hosts
}

func (s *backend) newCopier() copier { return copier{s.Launch, s.newHosts(s.layout)} }

// readCopies returns the files of --copy that the machines keep, and those that end with the launch.
func (c copier) readCopies() (kept, transient []launch.CopiedFile, err error) {
	if len(c.Copies) == 0 {
		return nil, nil, nil
	}
	files, err := c.ReadCopies()
	for _, f := range files {
		if f.IsTransient {
			transient = append(transient, f)
		} else {
			kept = append(kept, f)
		}
	}
	return kept, transient, err
}

// fillCopyStores sends the large files to all machines at the same time. Machines may share their home, and so their store:
// the one that makes a folder there sends, and installCopies later gives the others what they still lack.
func (c copier) fillCopyStores(ctx context.Context, processes []Process) error {
	h := c.hosts
	kept, _, err := c.readCopies()
	if err != nil || len(kept) == 0 {
		return err
	}
	lock := c.NameCopyStore() + "/lock-" + rand.Text()
	command := fmt.Sprintf("umask 077; if [ -x %s/weir ] && mkdir -p %s && mkdir %s; then echo is-locked; fi", h.Dir, path.Dir(lock), lock)
	return h.visitMachines(processes, io.Discard, func(machine string, _ []Process, _ io.Writer) error {
		var answer strings.Builder
		if err := h.runRemotely(ctx, machine, nil, &answer, command); err != nil || !strings.Contains(answer.String(), "is-locked") {
			return err
		}
		return cmp.Or(c.sendMissingCopies(ctx, machine, launch.ProjectFolder, kept), h.removeFolder(ctx, machine, lock))
	})
}

// installCopies gives a project on a machine the files of --copy. It sends only those that the machine has not kept.
func (c copier) installCopies(ctx context.Context, machine, project string) error {
	kept, transient, err := c.readCopies()
	for _, files := range [][]launch.CopiedFile{kept, transient} {
		if err != nil || len(files) == 0 {
			continue
		}
		if err = c.sendMissingCopies(ctx, machine, project, files); err == nil {
			err = c.runCopyStep(ctx, machine, "link", project, files, nil, nil)
		}
	}
	return err
}

// locateStore returns the store of a file, relative to a machine's home. fate tells the user how long the file stays.
func (c copier) locateStore(f launch.CopiedFile) (store, fate string) {
	if f.IsTransient {
		return c.NameRemoteFolder() + "/" + launch.TransientStore, ", for this run only"
	}
	return c.NameCopyStore(), ", and kept in ~/" + c.NameCopyStore() + " for the next run"
}

// runCopyStep takes files of one store. Without in, the step reads their list.
func (c copier) runCopyStep(
	ctx context.Context, machine, verb, project string, files []launch.CopiedFile, in input, out io.Writer,
) error {
	if in == nil {
		in = func(w io.Writer) error { return launch.WriteCopyList(w, files) }
	}
	store, _ := c.locateStore(files[0])
	command := fmt.Sprintf(`./weir launch step copies %s "$home/%s" %s`, verb, store, project)
	return c.hosts.runRemotely(ctx, machine, in, out, "home=$PWD; "+c.hosts.inDir(command))
}

// sendMissingCopies takes files of one store.
func (c copier) sendMissingCopies(ctx context.Context, machine, project string, files []launch.CopiedFile) error {
	var marks launch.LimitedBuffer
	if err := c.runCopyStep(ctx, machine, "missing", project, files, nil, &marks); err != nil {
		return err
	}
	var missing []launch.CopiedFile
	for i, f := range files {
		if i < len(marks) && marks[i] == '1' {
			missing = append(missing, f)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	paths := slices.DeleteFunc(slices.Clone(c.Copies), func(path string) bool {
		return !slices.ContainsFunc(missing, func(f launch.CopiedFile) bool { return strings.HasPrefix(f.Name+"/", path+"/") })
	})
	names, size := launch.MaskLines(words.ShortList(paths)), launch.SumSizes(missing)
	meter := launch.NewByteMeter(ctx, c.hosts.Term.Err, fmt.Sprintf("copying %s to %s", names, machine), size)
	write := func(w io.Writer) error { return c.WriteCopies(w, meter, missing) }
	if err := c.runCopyStep(ctx, machine, "receive", project, missing, write, nil); err != nil {
		return err
	}
	_, fate := c.locateStore(missing[0])
	fmt.Fprintf(c.hosts.Term.Err, "copied %s to %s: %s with %s, verified%s\n",
		names, machine, words.Count(len(missing), "file"), words.Bytes(uint64(size)), fate)
	return nil
}

// RemoveCopies removes what the machines have kept of --copy. A running launch has its own links to those files.
func RemoveCopies(ctx context.Context, term console.Terminal, run launch.Runner, machines []launch.Machine) error {
	h := &Hosts{Term: term, Run: run}
	for _, m := range machines {
		h.Processes = append(h.Processes, Process{Machine: m.Destination})
	}
	return h.visitMachines(h.Processes, term.Out, func(machine string, _ []Process, out io.Writer) error {
		err := h.removeFolder(ctx, machine, launch.CopiesParent)
		if err == nil {
			fmt.Fprintf(out, "%s has no ~/%s now\n", machine, launch.CopiesParent)
		}
		return err
	})
}
