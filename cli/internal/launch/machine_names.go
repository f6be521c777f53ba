package launch

import (
	"io"
	"regexp"
	"strings"
)

// Nodes and workers know neither the names that the user has typed nor where their folders are. The commands of a
// prepared script's launch add both to what those processes have said.

// RemoteParent holds the folders of launches in a machine's home folder.
const RemoteParent = "weir-launches"

// NameRemoteFolder returns the launch's folder in a machine's home folder. It needs no quotes.
func (l *Launch) NameRemoteFolder() string { return RemoteParent + "/" + l.Name + "-" + l.ID }

var statePathPattern = regexp.MustCompile(`(^| )(` + StateFolder + `/(worker-\d+)/)`)

// AddMachineNames returns a message with machines in place of workers and clients, and with the paths of a worker's
// files as scp takes them. Indented lines are quoted from logs, and change only in those paths.
func (l *Launch) AddMachineNames(text string) string {
	if !l.HasClientPerSlot() {
		return text
	}
	names, machines := l.NameMachines(), l.NameMachines().Processes
	for _, machine := range machines { // a machine may be called node-1 too
		delete(names.Processes, machine)
	}
	var named strings.Builder
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, "  ") {
			line = names.Replace(line)
		}
		named.WriteString(statePathPattern.ReplaceAllStringFunc(line, func(found string) string {
			parts := statePathPattern.FindStringSubmatch(found)
			return parts[1] + machines[parts[3]] + ":" + l.NameRemoteFolder() + "/" + parts[2]
		}))
	}
	return named.String()
}

// NameMachinesIn returns a writer of whole messages that applies AddMachineNames.
func (l *Launch) NameMachinesIn(out io.Writer) io.Writer { return namingWriter{l, out} }

type namingWriter struct {
	launch *Launch
	out    io.Writer
}

func (w namingWriter) Write(p []byte) (int, error) {
	_, err := io.WriteString(w.out, w.launch.AddMachineNames(string(p)))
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
