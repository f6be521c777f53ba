package supervise

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"time"

	"weir/internal/finding"
	"weir/internal/json"
)

// A child reports events as lines of JSON on an inherited pipe. A file would not do, since the most
// important event is a full disk. Supervisor and child may be of different releases: a child that
// knows no events ignores the pipe, and a supervisor ignores kinds and fields that it does not
// know.
const (
	// supervisorEnvVar holds the supervisor's PID. A process uses eventFD only if that is its
	// parent, since a child of an older release passes the variable on to its own children.
	supervisorEnvVar = "WEIR_SUPERVISOR_PID"
	eventFD          = 3

	maxEventBytes = 1 << 20 // enough for two texts of maxMessageBytes, even if every byte is escaped
	// pipeTimeout limits how long either side waits for the other on the pipe.
	pipeTimeout = time.Second
)

// EventKind says what an Event is about. The values are a protocol between releases.
type EventKind string

const (
	// DiskFull says that a write has failed on a full disk, and that the process continues.
	DiskFull EventKind = "disk_full"
	// DiskFullExit says that the process is about to exit because of a full disk.
	DiskFullExit EventKind = "disk_full_exit"
	// TrainerError says that a worker's trainer has failed or misbehaved.
	TrainerError EventKind = "trainer_error"
	// Capacity says how much memory and disk space a large run needs, or that the machine may lack them.
	Capacity EventKind = "capacity"
	// Found passes on the finding of a user's program, with its quoted text, and before any leader has it.
	Found EventKind = "finding"
	// Crashed comes from the supervisor itself. It is about to restart a process that a signal or a panic has ended.
	Crashed EventKind = "crashed"

	// The Go runtime ends a process that panics with status 2, which is also ExitPermanent. These
	// two events tell the cases apart. The Monitor consumes them.
	eventConnected     EventKind = "connected"      // the process will send eventPermanentExit if it means that status
	eventPermanentExit EventKind = "permanent_exit" // the process is about to exit with ExitPermanent
)

// Event is a structured report from a child to its supervisor.
type Event struct {
	Kind    EventKind `json:"kind"`
	Message string    `json:"message,omitempty"` // what happened, for the user
	Error   string    `json:"error,omitempty"`   // the cause, which may include a traceback

	Finding *finding.Finding `json:"finding,omitempty"` // with Found
}

// Monitor receives the events of one child process, and describes its exit.
type Monitor struct {
	reader, writer *os.File
	startTime      time.Time
	done           chan struct{} // closed when readEvents returns

	// These say whether the child has sent the event of that name. They are valid once done is closed.
	sawDiskFullExit, sawConnected, sawPermanentExit bool
}

// NewMonitor gives cmd an event pipe. Call it when cmd's environment is set, just before cmd is
// started. onEvent may be nil. The caller must call Exit or Close.
func NewMonitor(cmd *exec.Cmd, onEvent func(Event)) (*Monitor, error) {
	reader, writer, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	if canInheritPipe {
		cmd.Env = append(cmd.Environ(), supervisorEnvVar+"="+strconv.Itoa(os.Getpid()))
		cmd.ExtraFiles = []*os.File{writer} // becomes eventFD
	}
	m := &Monitor{reader: reader, writer: writer, startTime: time.Now(), done: make(chan struct{})}
	go m.readEvents(onEvent)
	return m, nil
}

func (m *Monitor) readEvents(onEvent func(Event)) {
	defer close(m.done)
	lines := bufio.NewScanner(m.reader)
	lines.Buffer(nil, maxEventBytes)
	for lines.Scan() {
		var e Event
		if json.Unmarshal(lines.Bytes(), &e) != nil {
			continue
		}
		m.sawDiskFullExit = m.sawDiskFullExit || e.Kind == DiskFullExit
		switch {
		case e.Kind == eventConnected:
			m.sawConnected = true
		case e.Kind == eventPermanentExit:
			m.sawPermanentExit = true
		case onEvent != nil:
			onEvent(e)
		}
	}
	io.Copy(io.Discard, m.reader) //nolint:errcheck // after an overlong line, keeps the child from blocking
}

// Close delivers the remaining events of a child that has exited, and releases the pipe.
func (m *Monitor) Close() {
	m.writer.Close()
	// A grandchild may have inherited the pipe from an older release, so EOF may never come.
	m.reader.SetReadDeadline(time.Now().Add(pipeTimeout)) //nolint:errcheck // unsupported only where no child has the pipe
	<-m.done
	m.reader.Close()
}

// Exit closes the Monitor, and describes how its child ended. If the child failed without blaming a
// full disk, Exit probes the disk of dir itself: the child may be of an older release, or a library
// may have dropped the type of the error.
func (m *Monitor) Exit(state *os.ProcessState, dir string) Exit {
	exit := Exit{Code: state.ExitCode(), Status: state.String(), Uptime: time.Since(m.startTime)}
	m.Close()
	exit.Panicked = exit.Code == ExitPermanent && m.sawConnected && !m.sawPermanentExit
	exit.DiskFull = m.sawDiskFullExit || exit.Failed() && !exit.isPermanent() && ProbeDiskFull(dir)
	return exit
}

// supervisorPipe is this process's end of the pipe to its supervisor.
var supervisorPipe struct {
	mu   sync.Mutex
	pipe *os.File // nil without a supervisor, or after a failed write
}

// Connect takes over the event pipe if this process has a supervisor. Call it at start-up, after
// any re-exec and before any child is started, so that no child inherits the pipe.
// A process that has connected must end with ExitWith.
func Connect() {
	recordOwnPID()
	pid := os.Getenv(supervisorEnvVar)
	os.Unsetenv(supervisorEnvVar) //nolint:errcheck // the name is valid
	if pid == strconv.Itoa(os.Getppid()) {
		supervisorPipe.mu.Lock()
		supervisorPipe.pipe = openEventPipe()
		supervisorPipe.mu.Unlock()
		Report(Event{Kind: eventConnected})
	}
}

// ExitWith ends this process with an exit status, and tells its supervisor that it has not panicked.
func ExitWith(status int) {
	if status == ExitPermanent {
		Report(Event{Kind: eventPermanentExit})
	}
	os.Exit(status)
}

// Report sends an event to this process's supervisor, if it has one. A detached process outlives
// its supervisor, so Report gives up for good once the pipe is broken or has stalled.
func Report(e Event) {
	supervisorPipe.mu.Lock()
	defer supervisorPipe.mu.Unlock()
	if supervisorPipe.pipe == nil {
		return
	}
	e.Message, e.Error = truncateText(e.Message), truncateText(e.Error)
	line, err := json.Marshal(e)
	if err == nil {
		err = supervisorPipe.pipe.SetWriteDeadline(time.Now().Add(pipeTimeout))
	}
	if err == nil {
		_, err = supervisorPipe.pipe.Write(append(line, '\n'))
	}
	if err != nil {
		supervisorPipe.pipe.Close()
		supervisorPipe.pipe = nil
	}
}

// truncateText limits text to maxMessageBytes of valid UTF-8, which JSON requires.
func truncateText(text string) string {
	return strings.ToValidUTF8(text[:min(len(text), maxMessageBytes)], "?")
}
