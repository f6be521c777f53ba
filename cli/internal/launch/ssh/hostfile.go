package ssh

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// maxSlots is the limit of problem.processes.
const maxSlots = 4096

// HostEntry is a machine of a host file.
type HostEntry struct {
	Destination string // may end in =ADDRESS
	Slots       int    // 0 if the file states none
}

// ParseHostFile reads the host file of Open MPI, MPICH or DeepSpeed. A line has a machine, and may have slots=N.
// As in Open MPI, the slots of a repeated machine add up, and a line without any then counts as one.
func ParseHostFile(text string) (entries []HostEntry, err error) {
	for i, line := range strings.Split(strings.TrimPrefix(text, "\ufeff"), "\n") {
		line, _, _ = strings.Cut(line, "#")
		words := strings.Fields(line)
		if len(words) == 0 {
			continue
		}
		entry, err := parseHostLine(words)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
		if at := slices.IndexFunc(entries, func(e HostEntry) bool { return e.Destination == entry.Destination }); at >= 0 {
			entries[at].Slots = min(max(entries[at].Slots, 1)+max(entry.Slots, 1), maxSlots)
		} else {
			entries = append(entries, entry)
		}
	}
	if len(entries) == 0 {
		return nil, fmt.Errorf("names no machine: write a line such as %q for each", "gpu1 slots=2")
	}
	return entries, nil
}

func parseHostLine(words []string) (e HostEntry, err error) {
	e.Destination = words[0]
	if host, slots, isFound := strings.Cut(words[0], ":"); isFound && !strings.Contains(slots, ":") { // an IPv6 address has more colons
		e.Destination, words = host, append(words, "slots="+slots)
	}
	if destination, _, _ := strings.Cut(e.Destination, "="); !destinationPattern.MatchString(destination) || destination == "slots" {
		return e, fmt.Errorf("%q: must be an ssh destination, such as ada@10.0.0.1", e.Destination)
	}
	for _, word := range words[1:] {
		key, value, _ := strings.Cut(word, "=")
		n, err := strconv.Atoi(value)
		switch {
		case !slices.Contains([]string{"slots", "max_slots", "max-slots"}, key):
			return e, fmt.Errorf("%q: only slots=N and max_slots=N may follow a machine; ports and users belong in ~/.ssh/config", word)
		case err != nil || n < 1 || n > maxSlots:
			return e, fmt.Errorf("%q: must be a number from 1 to %d", word, maxSlots)
		case key == "slots" || e.Slots == 0:
			e.Slots = n
		}
	}
	return e, nil
}
