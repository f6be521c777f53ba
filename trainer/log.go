package trainer

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"
	"unicode"
)

// log has the output of a program.
type log struct {
	file  *os.File
	name  string // empty for a log that nobody can open
	begin int64  // of the program's own part: the one before it wrote into the same file
}

// openLog opens the log of process number. Without a folder the log has no name, and goes with the
// process.
func openLog(folder string, number int) (*log, error) {
	if folder == "" {
		f, err := os.CreateTemp("", "weir-trainer-*.log")
		if err != nil {
			return nil, err
		}
		return &log{file: f}, os.Remove(f.Name())
	}
	if err := os.MkdirAll(folder, 0o777); err != nil {
		return nil, err
	}
	name := filepath.Join(folder, fmt.Sprint(number, ".log"))
	f, err := os.OpenFile(name, os.O_CREATE|os.O_APPEND|os.O_RDWR, 0o666)
	if err != nil {
		return nil, err
	}
	begin, err := f.Seek(0, io.SeekEnd)
	return &log{f, name, begin}, err
}

// Bounds of a log. A program that writes more than mostLog loses the middle of it. Tests shorten
// them.
var (
	mostLog  int64 = 64 << 20
	partLog  int64 = 4 << 20 // that is kept of the beginning, and of the end
	watchLog       = 5 * time.Second
)

// bound keeps the log short until the program has ended.
func (l *log) bound(ended <-chan struct{}) {
	for {
		select {
		case <-ended:
			return
		case <-time.After(watchLog):
			_ = l.cut() // it is tried again
		}
	}
}

// cut removes the middle of a log that is too long. The program appends to the same file: what it
// writes during the cut is lost too.
func (l *log) cut() error {
	end, err := l.file.Seek(0, io.SeekEnd)
	if err != nil || end <= mostLog {
		return err
	}
	last := make([]byte, partLog)
	if _, err := l.file.ReadAt(last, end-partLog); err != nil {
		return err
	}
	if err := l.file.Truncate(partLog); err != nil {
		return err
	}
	l.begin = min(l.begin, partLog)
	_, err = fmt.Fprintf(l.file, "\n[weir has removed %d bytes here]\n%s", end-2*partLog, last)
	return err
}

// tail returns the last lines of the program's output.
func (l *log) tail() string {
	const lines = 20
	all := l.readLines(8 << 10)
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}

// reasonPrefix begins a line in which a process that has no socket, such as a launcher's child,
// says why the trainer cannot run.
const reasonPrefix = "weir cannot run this trainer: "

// maxLine is the length in bytes up to which a program's reason or warning is shown.
const maxLine = 400

// findReason returns the text after reasonPrefix in the end of the output, or an empty string.
func (l *log) findReason() string {
	for _, line := range l.readLines(64 << 10) {
		if _, reason, found := strings.Cut(line, reasonPrefix); found {
			reason, _, _ = strings.Cut(reason, reasonPrefix) // several children write at once
			return clean([]byte(reason[:min(len(reason), maxLine)]))
		}
	}
	return ""
}

// readLines returns the lines in the last bytes of the program's output.
func (l *log) readLines(bytes int64) []string {
	end, err := l.file.Seek(0, io.SeekEnd)
	if err != nil {
		return nil
	}
	from := max(l.begin, end-bytes)
	b := make([]byte, max(0, end-from))
	if _, err := l.file.ReadAt(b, from); err != nil && !errors.Is(err, io.EOF) {
		return nil
	}
	return strings.Split(strings.TrimSpace(strings.ToValidUTF8(string(b), "?")), "\n")
}

// echo returns a pipe whose content goes into the log, and line by line to print. Once the program
// has ended, done waits for the rest: not for ever, since a stranger may hold the pipe.
func (l *log) echo(print func(string)) (pipe *os.File, done func(), err error) {
	in, pipe, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		defer in.Close()
		_, _ = io.Copy(&lines{to: l.file, print: print}, in) // the program does without its log
	}()
	return pipe, func() {
		_ = in.SetReadDeadline(time.Now().Add(graceTime)) // it may be closed
		<-ended
	}, nil
}

// lines writes a program's output to its log, and hands on each line.
type lines struct {
	to    io.Writer
	print func(string)
	begun []byte // a line without its end
}

// longestLine is the length from which a line is handed on in parts.
const longestLine = 8 << 10

func (l *lines) Write(b []byte) (int, error) {
	l.begun = append(l.begun, b...)
	for {
		end := bytes.IndexByte(l.begun, '\n')
		switch {
		case end >= 0:
			l.print(clean(l.begun[:end]))
			l.begun = l.begun[end+1:]
		case len(l.begun) > longestLine:
			l.print(clean(l.begun))
			l.begun = nil
		default:
			return l.to.Write(b)
		}
	}
}

// clean removes what could change more of a terminal than a line.
func clean(line []byte) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\t' {
			return -1
		}
		return r
	}, strings.ToValidUTF8(string(line), "?"))
}
