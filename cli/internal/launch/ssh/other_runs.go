package ssh

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"weir/cli/internal/launch"
	"weir/internal/words"
)

// listRunningCommand prints, for each process of a launch that runs on a machine, that launch's folder there and its
// project's folder on the machine that has made it.
const listRunningCommand = `exec 2>/dev/null; for f in ` + launch.RemoteParent + `/*/*.pid; do ` +
	`(cd "${f%/*}" && i=${f##*/} && i=${i%.pid} && ` + isAliveCommand + ` && ` +
	`printf '%s|%s\n' "${PWD##*/}" "$(tail -n 1 ` + launch.StateFolder + `/$i.origin)"); done; true`

// warnOfOtherRuns names the launches that still run on the machines. It is the first contact with them.
func (s *backend) warnOfOtherRuns(ctx context.Context) error {
	h := s.newHosts(s.layout)
	var found strings.Builder
	err := h.visitMachines(h.Processes, &found, func(machine string, _ []Process, out io.Writer) error {
		var listing launch.LimitedBuffer
		if err := h.runRemotely(ctx, machine, nil, &listing, listRunningCommand); err != nil {
			return fmt.Errorf("%w\nweir needs this to work without a password: ssh %s true", err, machine)
		}
		for line := range strings.Lines(string(listing)) {
			fmt.Fprintf(out, "%s|%s\n", machine, strings.TrimSuffix(line, "\n"))
		}
		return nil
	})
	machines, sources := map[string][]string{}, map[string]string{}
	for line := range strings.SplitSeq(found.String(), "\n") {
		if f := strings.SplitN(line, "|", 3); len(f) == 3 && !slices.Contains(machines[f[1]], f[0]) {
			machines[f[1]], sources[f[1]] = append(machines[f[1]], f[0]), f[2]
		}
	}
	for _, folder := range launch.ListSortedKeys(machines) {
		fmt.Fprintln(s.term.Err, "weir: warning: "+describeOtherRun(folder, sources[folder], machines[folder]))
	}
	return err
}

// describeOtherRun names a command only if this machine has that launch.
func describeOtherRun(folder, source string, machines []string) string {
	name := folder[:max(0, strings.LastIndexByte(folder, '-'))]
	text := fmt.Sprintf("%s still runs on %s, and competes with this run: ", name, words.ShortList(machines))
	for _, parent := range []string{".", source} {
		if l, err := launch.Open(filepath.Join(parent, launch.DefaultParent, name)); err == nil && l.Name+"-"+l.ID == folder {
			return text + l.FormatCommand("stop") + " ends it"
		}
	}
	return text + "end it with weir launch stop where it was started, from the project " + source
}
