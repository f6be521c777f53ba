package trainer

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"weir/internal/atomicfile"
)

const logSuffix = ".log"

// BeginSuffix ends the name of a file beside a prepared script's log, with the size of that log when its worker last started.
const BeginSuffix = ".begin"

// processLog is the file that captures a trainer process's output.
type processLog struct {
	file        *os.File
	path        string // empty for an anonymous temporary file
	startOffset int64  // where this process's output begins; earlier processes wrote to the same file
}

// openLog opens the log of the process with the given number. Without a folder it uses an unlinked
// temporary file, which disappears with the process.
func openLog(folder string, number int) (*processLog, error) {
	if folder == "" {
		f, err := os.CreateTemp("", "weir-trainer-*.log")
		if err != nil {
			return nil, err
		}
		return &processLog{file: f}, os.Remove(f.Name())
	}
	if err := os.MkdirAll(folder, 0o777); err != nil {
		return nil, err
	}
	name := filepath.Join(folder, fmt.Sprint(number, logSuffix))
	f, err := os.OpenFile(name, os.O_CREATE|os.O_APPEND|os.O_RDWR, 0o666)
	if err != nil {
		return nil, err
	}
	begin, err := finishLastLine(f)
	return &processLog{f, name, begin}, err
}

// IsOwnEntry reports whether a name is one that a pool gives to a file or a folder in Config.Logs.
func IsOwnEntry(name string) bool {
	suffix := strings.TrimLeft(name, "0123456789")
	return suffix != name &&
		slices.Contains([]string{logSuffix, BeginSuffix, exitSuffix, StuckSuffix, phasesSuffix, keptFolderSuffix, OwnFolderSuffix}, suffix)
}

// markLogBeginnings runs before the first process. If it fails, a follower of the logs repeats their earlier lines.
func (p *pool) markLogBeginnings() {
	if !p.isPreparedWorker() {
		return
	}
	entries, _ := os.ReadDir(p.config.Logs) // the first start has no such folder
	for _, e := range entries {
		if number, isLog := strings.CutSuffix(e.Name(), logSuffix); isLog {
			if info, err := e.Info(); err == nil {
				_ = atomicfile.WriteBytesNoSync(filepath.Join(p.config.Logs, number+BeginSuffix), fmt.Appendln(nil, info.Size()))
			}
		}
	}
}

// finishLastLine ends a line that a killed process left incomplete, so that the next process begins on
// a new line. It returns the size of the file.
func finishLastLine(f *os.File) (size int64, err error) {
	if size, err = f.Seek(0, io.SeekEnd); err != nil || size == 0 {
		return size, err
	}
	var last [1]byte
	if _, err := f.ReadAt(last[:], size-1); err != nil || last[0] == '\n' {
		return size, err
	}
	written, _ := f.WriteString("\n") // a log error, such as a full disk, must not stop the program
	return size + int64(written), nil
}

// Size limits of a log. A log longer than maxLogBytes loses its middle. Tests lower these values.
var (
	maxLogBytes              int64 = 64 << 20
	logBytesKeptOnTruncation int64 = 4 << 20 // kept at both the beginning and the end
	logCheckInterval               = 5 * time.Second
)

// limitSize periodically truncates an oversized log until the program has exited.
func (l *processLog) limitSize(ended <-chan struct{}) {
	for {
		select {
		case <-ended:
			return
		case <-time.After(logCheckInterval):
			_ = l.truncateMiddle() // retried at the next check
		}
	}
}

// truncateMiddle removes the middle of a log that is too long. The program appends to the same
// file, so whatever it writes meanwhile is lost too.
func (l *processLog) truncateMiddle() error {
	end, err := l.file.Seek(0, io.SeekEnd)
	if err != nil || end <= maxLogBytes {
		return err
	}
	last := make([]byte, logBytesKeptOnTruncation)
	if _, err := l.file.ReadAt(last, end-logBytesKeptOnTruncation); err != nil {
		return err
	}
	if err := l.file.Truncate(logBytesKeptOnTruncation); err != nil {
		return err
	}
	l.startOffset = min(l.startOffset, logBytesKeptOnTruncation)
	_, err = fmt.Fprintf(l.file, "\n[weir has removed %d bytes here]\n%s", end-2*logBytesKeptOnTruncation, last)
	return err
}

// tail returns the last lines of the program's output.
func (l *processLog) tail() string {
	const lines = 20
	all := l.readLines(8 << 10)
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}

// startupFailurePrefix marks a log line in which a process without the socket, such as a launcher's
// child, explains why the trainer cannot run.
const startupFailurePrefix = "weir cannot run this trainer: "

// rankFailurePrefix marks a log line in which one of a job's processes gives its rank and its error.
// Unlike after startupFailurePrefix, a new job may succeed.
const rankFailurePrefix = "weir trainer failed in rank "

// loggedWarningPrefix marks a line of the standard error whose warning the program also sends to weir, which shows it.
const loggedWarningPrefix = "warning: "

// maxFailureReasonBytes is the length to which a program's reason or warning is truncated.
const maxFailureReasonBytes = 400

// findReason returns the text after the first prefix in the end of the output, or an empty string.
func (l *processLog) findReason(prefix string) string {
	for _, line := range l.readLines(64 << 10) {
		if _, reason, found := strings.Cut(line, prefix); found {
			reason, _, _ = strings.Cut(reason, prefix) // several children may write to the same line
			return sanitiseLine([]byte(reason[:min(len(reason), maxFailureReasonBytes)]))
		}
	}
	return ""
}

// readLines returns the lines in the last bytes of the program's output.
func (l *processLog) readLines(bytes int64) []string {
	end, err := l.file.Seek(0, io.SeekEnd)
	if err != nil {
		return nil
	}
	from := max(l.startOffset, end-bytes)
	b := make([]byte, max(0, end-from))
	if _, err := l.file.ReadAt(b, from); err != nil && !errors.Is(err, io.EOF) {
		return nil
	}
	return strings.Split(strings.TrimSpace(strings.ToValidUTF8(string(b), "?")), "\n")
}

// teeOutput returns a pipe whose content goes to the log, and line by line to print. After the
// program exits, done waits for the rest, with a timeout since another process may hold the pipe.
func (l *processLog) teeOutput(print func(string)) (pipe *os.File, done func(), err error) {
	in, pipe, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		defer in.Close()
		_, _ = io.Copy(&lineWriter{dest: l.file, print: print}, in) // a log error must not stop the program
	}()
	return pipe, func() {
		_ = in.SetReadDeadline(time.Now().Add(processExitGracePeriod)) // fails only if the pipe is already closed
		<-ended
	}, nil
}

// lineWriter writes a program's output to its log, and passes each line to print.
type lineWriter struct {
	dest        io.Writer
	print       func(string)
	partialLine []byte // the last line, while it is incomplete
}

// maxLineBytes is the length above which a line is passed on in pieces.
const maxLineBytes = 8 << 10

func (l *lineWriter) Write(b []byte) (int, error) {
	l.partialLine = append(l.partialLine, b...)
	for {
		end := bytes.IndexByte(l.partialLine, '\n')
		switch {
		case end >= 0:
			l.print(sanitiseLine(dropRedrawnText(l.partialLine[:end])))
			l.partialLine = l.partialLine[end+1:]
		case len(l.partialLine) > maxLineBytes && len(dropRedrawnText(l.partialLine)) < maxLineBytes/2:
			l.partialLine = l.partialLine[len(l.partialLine)-maxLineBytes/2:]
		case len(l.partialLine) > maxLineBytes:
			l.print(sanitiseLine(l.partialLine))
			l.partialLine = nil
		default:
			return l.dest.Write(b)
		}
	}
}

// dropRedrawnText returns what a terminal finally shows of a line that a progress bar has redrawn.
func dropRedrawnText(line []byte) []byte {
	line = bytes.TrimRight(line, "\r")
	return line[bytes.LastIndexByte(line, '\r')+1:]
}

// sanitiseLine removes control characters and invalid UTF-8, which could disturb a terminal.
func sanitiseLine(line []byte) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\t' {
			return -1
		}
		return r
	}, strings.ToValidUTF8(string(line), "?"))
}
