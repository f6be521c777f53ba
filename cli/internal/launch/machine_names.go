package launch

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
)

// Nodes and workers know neither the names that the user has typed nor where their folders are. The commands of a
// prepared script's launch add both to what those processes have said.

// RemoteParent holds the folders of launches in a machine's home folder.
const RemoteParent = "weir-launches"

// NameRemoteFolder returns the launch's folder in a machine's home folder. It needs no quotes.
func (l *Launch) NameRemoteFolder() string { return RemoteParent + "/" + l.Name + "-" + l.ID }

var (
	// processPattern matches the text before a process or a client, that subject, and its machine or worker if that follows.
	processPattern   = regexp.MustCompile(`(^| )((?:worker-|node-|client )\d+)(?: on (\S*[^\s:;,]))?([ :;,]|$)`)
	statePathPattern = regexp.MustCompile(`(^| )(` + StateFolder + `/(worker-\d+)/)`)
	// openCommandPattern matches text that ends within a command, whose arguments must stay as they are.
	openCommandPattern = regexp.MustCompile(`\bweir (launch|nodes|logs) [^:;,]*$`)
)

// findMachine returns the machine of worker-N, node-N or client N, or "".
func (l *Launch) findMachine(subject string) string {
	if m, hasMoved := l.MovedNodes[subject]; hasMoved {
		return m.Destination
	}
	machines := slices.Concat(l.Machines, l.AddedMachines)
	var client int
	_, isNoClient := fmt.Sscanf(subject, "client %d", &client)
	for i, m := range machines {
		isItsNode := i < l.Nodes && subject == fmt.Sprint("node-", i)
		if isItsNode || subject == l.Plan.NameWorker(i) || isNoClient == nil && client < CountSlots(machines[:i+1]) {
			return m.Destination
		}
	}
	return ""
}

// NameMachines writes "gpu4 (worker-3)" for "worker-3", and the paths of a worker's files as scp takes them. Indented
// lines are quoted from logs, and keep their subjects.
func (l *Launch) NameMachines(text string) string {
	if !l.HasClientPerSlot() {
		return text
	}
	var named strings.Builder
	for line := range strings.Lines(text) {
		content := strings.TrimSuffix(line, "\n")
		ending := line[len(content):]
		if !strings.HasPrefix(content, "  ") {
			content = l.nameSubjects(content)
		}
		named.WriteString(statePathPattern.ReplaceAllStringFunc(content, func(found string) string {
			parts := statePathPattern.FindStringSubmatch(found)
			return parts[1] + l.findMachine(parts[3]) + ":" + l.NameRemoteFolder() + "/" + parts[2]
		}) + ending)
	}
	return named.String()
}

func (l *Launch) nameSubjects(line string) (named string) {
	for {
		at := processPattern.FindStringSubmatchIndex(line)
		if at == nil {
			return named + line
		}
		subject, end := line[at[4]:at[5]], at[5]
		named += line[:at[4]]
		isTyped := slices.ContainsFunc(slices.Concat(l.Machines, l.AddedMachines), func(m Machine) bool { return m.Destination == subject })
		if machine := l.findMachine(subject); machine != "" && !isTyped && !openCommandPattern.MatchString(named) {
			if at[6] >= 0 && (line[at[6]:at[7]] == machine || l.findMachine(line[at[6]:at[7]]) == machine) {
				end = at[7]
			}
			subject = machine + " (" + subject + ")"
		}
		named, line = named+subject, line[end:]
	}
}

// NameMachinesIn returns a writer of whole messages that applies NameMachines.
func (l *Launch) NameMachinesIn(out io.Writer) io.Writer { return namingWriter{l, out} }

type namingWriter struct {
	launch *Launch
	out    io.Writer
}

func (w namingWriter) Write(p []byte) (int, error) {
	_, err := io.WriteString(w.out, w.launch.NameMachines(string(p)))
	return len(p), err
}

// Reword returns an error with another text, and the cause that decides the exit status.
func Reword(err error, change func(string) string) error {
	if err == nil || change(err.Error()) == err.Error() {
		return err
	}
	return rewordedError{change(err.Error()), err}
}

type rewordedError struct {
	text  string
	cause error
}

func (e rewordedError) Error() string { return e.text }
func (e rewordedError) Unwrap() error { return e.cause }
