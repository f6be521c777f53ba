package ssh

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"weir/cli/console"
	"weir/cli/internal/launch"
	"weir/config"
)

// maxSlots is the limit of problem.processes.
const maxSlots = 4096

// HostEntry is a machine of a host file.
type HostEntry struct {
	Destination string // may end in =ADDRESS
	Slots       int    // 0 if the file states none
	MayMeanPort bool   // the slots were written as MACHINE:N, with an N that is usual for a port
}

// sshPort and the numbers from minHighPort on are usual for ports, and unusual for the processes of a machine.
const sshPort, minHighPort = 22, 200

var spacedEqualsPattern = regexp.MustCompile(`(slots)\s*=\s*`)

// ParseHostFile reads the host file of Open MPI, MPICH or DeepSpeed. A line has a machine, and may have slots=N.
// As in Open MPI, the slots of a repeated machine add up, and a line without any then counts as one.
func ParseHostFile(text string) (entries []HostEntry, err error) {
	if !strings.Contains(text, "\n") { // as old Macs end their lines
		text = strings.ReplaceAll(text, "\r", "\n")
	}
	indices := map[string]int{}
	for i, line := range strings.Split(strings.TrimPrefix(text, "\ufeff"), "\n") {
		line, _, _ = strings.Cut(line, "#")
		words := strings.Fields(spacedEqualsPattern.ReplaceAllString(line, "$1="))
		if len(words) == 0 {
			continue
		}
		entry, err := parseHostLine(words)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
		if at, isRepeated := indices[entry.Destination]; isRepeated {
			entries[at].Slots = min(max(entries[at].Slots, 1)+max(entry.Slots, 1), maxSlots)
		} else {
			indices[entry.Destination] = len(entries)
			entries = append(entries, entry)
		}
	}
	if len(entries) == 0 {
		return nil, fmt.Errorf("names no machine: write a line such as %q for each", "gpu1 slots=2")
	}
	return entries, nil
}

func parseHostLine(words []string) (e HostEntry, err error) {
	if len(words) > 2 && (words[0] == nodeRole || words[0] == workerRole) && !strings.Contains(words[1], "=") {
		return e, fmt.Errorf("gives %s a role, which needs weir launch ssh --cluster FILE", words[1])
	}
	machine, address, hasAddress := strings.Cut(words[0], ":ifhn=") // MPICH's name for the address
	e.Destination = machine
	if host, slots, isFound := strings.Cut(machine, ":"); isFound && !strings.Contains(slots, ":") { // an IPv6 address has more colons
		n, _ := strconv.Atoi(slots) // the loop below refuses what is no number
		e.Destination, e.MayMeanPort, words = host, n == sshPort || n >= minHighPort, append(words, "slots="+slots)
	}
	if hasAddress {
		e.Destination += "=" + address
	}
	if destination, _, _ := strings.Cut(e.Destination, "="); !destinationPattern.MatchString(destination) || destination == "slots" {
		return e, fmt.Errorf("%q: must be an ssh destination, such as ada@10.0.0.1, and one machine a line", e.Destination)
	}
	for _, word := range words[1:] {
		key, value, _ := strings.Cut(word, "=")
		n, err := strconv.Atoi(value)
		switch {
		case !slices.Contains([]string{"slots", "max_slots", "max-slots"}, key):
			return e, fmt.Errorf("%q: only slots=N and max_slots=N may follow a machine; ports and users belong in ~/.ssh/config", word)
		case err != nil || n < 1 || n > maxSlots:
			return e, fmt.Errorf("%q: must be a number from 1 to %d; a port belongs in ~/.ssh/config", word, maxSlots)
		case key == "slots" || e.Slots == 0:
			e.Slots = n
		}
	}
	return e, nil
}

// CheckAddresses returns a warning if a node has an address that the other machines cannot reach, and otherwise "".
func CheckAddresses(machines []launch.Machine, nodes int) string {
	isRemote := func(m launch.Machine) bool { return !config.IsLoopback(m.Address) }
	for _, m := range machines[:max(0, nodes)] {
		if !isRemote(m) && slices.ContainsFunc(machines, isRemote) {
			return fmt.Sprintf("%s runs a node at %s, which the other machines cannot reach, so the run lacks that node: write %[1]s=ADDRESS",
				m.Destination, m.Address)
		}
	}
	return ""
}

// CheckDistinctNodes refuses two nodes with one address. They would need the same ports.
func CheckDistinctNodes(machines []launch.Machine, nodes int) error {
	for i, m := range machines[:max(0, nodes)] {
		if first := slices.IndexFunc(machines, func(o launch.Machine) bool { return o.Address == m.Address }); first < i {
			return console.Usagef("%s and %s both have the address %s, but each node needs its own: write DESTINATION=ADDRESS, or use --nodes 1",
				machines[first].Destination, m.Destination, m.Address)
		}
	}
	return nil
}
