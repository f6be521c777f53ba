package ssh

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"weir/cli/console"
	"weir/cli/internal/launch"
	"weir/internal/words"
)

// installCopies gives a project on a machine the files of --copy. It sends only those that the machine has not kept.
func (s *backend) installCopies(ctx context.Context, machine, project string) error {
	if len(s.Copies) == 0 {
		return nil
	}
	files, err := s.ReadCopies()
	if err != nil {
		return err
	}
	var kept, transient []launch.CopiedFile
	for _, f := range files {
		if f.IsTransient {
			transient = append(transient, f)
		} else {
			kept = append(kept, f)
		}
	}
	store := s.NameCopyStore()
	if err := s.installThroughStore(ctx, machine, project, kept, store, ", and kept in ~/"+store+" for the next run"); err != nil {
		return err
	}
	return s.installThroughStore(ctx, machine, project, transient, s.NameRemoteFolder()+"/"+launch.TransientStore, ", for this run only")
}

// installThroughStore takes a store relative to the machine's home. fate tells the user how long the files stay.
func (s *backend) installThroughStore(ctx context.Context, machine, project string, files []launch.CopiedFile, store, fate string) error {
	if len(files) == 0 {
		return nil
	}
	h := s.newHosts(s.layout)
	runStep := func(verb string, write func(io.Writer) error, out io.Writer) error {
		command := fmt.Sprintf(`./weir launch step copies %s "$home/%s" %s`, verb, store, project)
		return h.runRemotely(ctx, machine, write, out, "home=$PWD; "+h.inDir(command))
	}
	writeList := func(w io.Writer) error { return launch.WriteCopyList(w, files) }
	var marks launch.LimitedBuffer
	if err := runStep("missing", writeList, &marks); err != nil {
		return err
	}
	var missing []launch.CopiedFile
	for i, f := range files {
		if i < len(marks) && marks[i] == '1' {
			missing = append(missing, f)
		}
	}
	paths := slices.DeleteFunc(slices.Clone(s.Copies), func(path string) bool {
		return !slices.ContainsFunc(missing, func(f launch.CopiedFile) bool { return strings.HasPrefix(f.Name+"/", path+"/") })
	})
	names, size := launch.MaskLines(words.ShortList(paths)), launch.SumSizes(missing)
	if len(missing) > 0 {
		meter := launch.NewByteMeter(ctx, s.term.Err, fmt.Sprintf("copying %s to %s", names, machine), size)
		if err := runStep("receive", func(w io.Writer) error { return s.WriteCopies(w, meter, missing) }, nil); err != nil {
			return err
		}
		fmt.Fprintf(s.term.Err, "copied %s to %s: %s with %s, verified%s\n",
			names, machine, words.Count(len(missing), "file"), words.Bytes(uint64(size)), fate)
	}
	return runStep("link", writeList, nil)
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
