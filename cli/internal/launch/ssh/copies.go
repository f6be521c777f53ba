package ssh

import (
	"context"
	"fmt"
	"io"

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
	h, store := s.newHosts(s.layout), s.NameCopyStore()
	runStep := func(verb string, write func(io.Writer) error, out io.Writer) error {
		command := fmt.Sprintf(`./weir launch step copies %s "$home/%s" %s`, verb, store, project)
		return h.runRemotely(ctx, machine, &input{write: write}, out, "home=$PWD; "+h.inDir(command))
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
	names, size := launch.MaskLines(words.ShortList(s.Copies)), launch.SumSizes(missing)
	if len(missing) > 0 {
		meter := launch.NewByteMeter(ctx, s.term.Err, fmt.Sprintf("copying %s to %s", names, machine), size)
		if err := runStep("receive", func(w io.Writer) error { return s.WriteCopies(w, meter, missing) }, nil); err != nil {
			return err
		}
		fmt.Fprintf(s.term.Err, "copied %s to %s: %s with %s, verified, and kept in ~/%s for the next run\n",
			names, machine, words.Count(len(missing), "file"), words.Bytes(uint64(size)), store)
	}
	return runStep("link", writeList, nil)
}
