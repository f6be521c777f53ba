package cli

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"weir/internal/dirlock"
)

type logsCmd struct {
	Dir     string   `arg:"" name:"run" help:"Folder of a run that weir up has made, or the address of one of a service, such as team:17."`
	Members []string `arg:"" optional:"" name:"member" help:"Show only these nodes and workers, such as node-1 worker-2."`
	Follow  bool     `short:"f" help:"Go on with new lines until the run ends."`

	queued bool // the run is one of a service, whose logs may still come
}

func (logsCmd) Help() string {
	return `Merges the logs of the nodes and workers by time. Each line begins with the name of its process.

Examples:

  weir logs runs/quickstart-1
  weir logs runs/quickstart-1 node-1 node-2 --follow`
}

// followEvery is the time between two looks for new lines.
const followEvery = 200 * time.Millisecond

// Run prints the logs.
func (c *logsCmd) Run(ctx context.Context, term terminal) error {
	works := func() (bool, error) {
		free, err := dirlock.Free(c.Dir)
		return !free, err
	}
	if isAddress(c.Dir) {
		f, err := find(ctx, c.Dir)
		if err != nil {
			return err
		}
		if f.Began == 0 && (!c.Follow || f.State.Over()) {
			return usage("%s", f.says())
		}
		if c.Dir, err = os.MkdirTemp("", "weir-logs-"); err != nil {
			return err
		}
		defer os.RemoveAll(c.Dir) //nolint:errcheck // in the system's temporary folder
		m := newMirror(f, c.Dir)
		c.queued, works = true, func() (bool, error) { return m.update(ctx) }
	}
	var logs []*memberLog
	defer func() {
		for _, l := range logs {
			l.file.Close() //nolint:errcheck // nothing was written
		}
	}()
	out := bufio.NewWriter(term.out)
	for {
		working, err := works() // before the last look, which then sees everything
		if err == nil {
			logs, err = c.open(logs)
		}
		if err != nil {
			return unlessLeaving(err)
		}
		width := 0
		for _, l := range logs {
			width = max(width, len(l.name))
		}
		last := !c.Follow || !working
		for l := earliest(logs, last); l != nil; l = earliest(logs, last) {
			fmt.Fprintf(out, "%-*s  %s\n", width, l.name, strings.Map(harmless, strings.TrimRight(l.line, "\r\n")))
			l.line = ""
		}
		if err := out.Flush(); err != nil || last {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(followEvery):
		}
	}
}

// open opens the logs of the members that have come since the others were opened.
func (c *logsCmd) open(logs []*memberLog) ([]*memberLog, error) {
	paths, err := filepath.Glob(filepath.Join(c.Dir, "logs", "*.log"))
	if err != nil {
		return logs, err
	}
	var names []string
	for _, path := range paths {
		names = append(names, strings.TrimSuffix(filepath.Base(path), ".log"))
	}
	if len(paths) == 0 && !c.queued {
		return logs, usage("%s: has no logs: only runs of weir up have", c.Dir)
	}
	for _, m := range c.Members {
		if !slices.Contains(names, m) && !(c.queued && c.Follow) {
			return logs, usage("%s: must be one of %s", m, strings.Join(names, ", "))
		}
	}
	for i, path := range paths {
		if len(c.Members) > 0 && !slices.Contains(c.Members, names[i]) ||
			slices.ContainsFunc(logs, func(l *memberLog) bool { return l.name == names[i] }) {
			continue
		}
		f, err := os.Open(path)
		if err != nil {
			return logs, err
		}
		logs = append(logs, &memberLog{name: names[i], file: f, reader: bufio.NewReader(f)})
	}
	return logs, nil
}

// memberLog is the log of one process.
type memberLog struct {
	name   string
	file   *os.File
	reader *bufio.Reader
	line   string // the next one, perhaps incomplete
	time   time.Time
}

// next reads a line unless there is one. It reports whether there is a complete one or, at the end
// of a log that is not written any more, any.
func (l *memberLog) next(last bool) bool {
	if !strings.HasSuffix(l.line, "\n") {
		more, _ := l.reader.ReadString('\n') //nolint:errcheck // the end of what is written so far
		l.line += more
		stamp, _, _ := strings.Cut(l.line, "\t")
		if at, err := time.Parse(time.RFC3339Nano, stamp); err == nil {
			l.time = at // else it belongs to the line before, such as a stack trace
		}
	}
	return strings.HasSuffix(l.line, "\n") || last && l.line != ""
}

// earliest returns the log with the earliest next line, or nil.
func earliest(logs []*memberLog, last bool) *memberLog {
	var first *memberLog
	for _, l := range logs {
		if l.next(last) && (first == nil || l.time.Before(first.time)) {
			first = l
		}
	}
	return first
}

// harmless replaces control characters but for tabs: the log of a site must not move the cursor.
func harmless(r rune) rune {
	if unicode.IsControl(r) && r != '\t' {
		return '?'
	}
	return r
}
